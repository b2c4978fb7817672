// Goal: the text of an alarm never has the message of a bug, which may quote user data.
import { expect, test } from "vitest";
import { noAudit } from "../../audit/event.ts";
import { StrongroomError } from "../../base/errors.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { AlarmCounts } from "./alarms.ts";

test("alarms: a bug is reported by its kind and place, an expected error by its message", () => {
  const texts: string[] = [];
  const { alarm } = new AlarmCounts(systemClock, noAudit, (_event, text) => texts.push(text));
  const full = new StrongroomError("STORE_DISK_FULL");
  alarm("flush-failed", new TypeError("a secret value"));
  alarm("flush-failed", full);
  expect(texts).toEqual([expect.stringMatching(/^a bug: TypeError at [\w.]+:\d+$/), full.message]);
});
