// Goal: a start waits for exactly the failures that can pass without a change to its settings.
// Method: work that fails once, for each kind of error and each setting of `awaits`.
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { waitForKek } from "./kek-retry.ts";
import { UnsetCredentials } from "./secrets.ts";

const settings = ["outages", "refusals", "revocations"] as const;
const scheduler = { ...systemScheduler, delay: async () => {} };

test.each([
  [new StrongroomError("KEK_UNAVAILABLE"), settings],
  [new StrongroomError("KEK_DENIED"), settings.slice(1)],
  [new StrongroomError("KEK_CREDENTIALS"), settings.slice(1)],
  [new StrongroomError("KEK_UNTRUSTED"), settings.slice(1)],
  [new StrongroomError("KEK_MISSING"), settings.slice(2)],
  [new StrongroomError("KEK_WRONG"), []],
  [new StrongroomError("KEK_DRIVER_MISSING"), []],
  [new UnsetCredentials("no variable is set"), []],
])("%s is awaited with %j", async (error, awaiting) => {
  const found: string[] = [];
  for (const awaits of settings) {
    let calls = 0;
    const work = async () => (calls++ === 0 ? Promise.reject(error) : found.push(awaits));
    const waiting = { scheduler, alarm: () => {}, stopping: () => false, awaits };
    await waitForKek(work, waiting).catch((thrown) => expect(thrown).toBe(error));
  }
  expect(found).toEqual(awaiting);
});
