// Goal: a new leader's clock starts above every time that an earlier leader used, and no higher.
// Method: the key changes that a follower sees.

import { expect, test } from "vitest";
import { systemClock } from "../../../../platform/process/clock.ts";
import { GroupKeys } from "../format/keys.ts";
import { encodeLiveness } from "../format/liveness.ts";
import { GroupView } from "./view.ts";

const keys = new GroupKeys("/test");
const a = "a".repeat(32);
const b = "b".repeat(32);
const validMs = 2000;

/**
 * Liveness record `a` leads with the clock 10,000. Liveness record `b` follows with the clock
 * 11,000.
 */
function watch() {
  const view = new GroupView(systemClock, { incarnation: "c".repeat(32) }, null);
  const at = (modRevision: number) => ({ createRevision: 1, modRevision });
  const renew = (incarnation: string, clockMs: number, revision: number): void => {
    const key = keys.liveness(incarnation);
    const liveness = { nodeId: "n", peerAddress: "h:1", clientAddress: "h:2", validMs, clockMs };
    view.livenessChanged({ key, value: encodeLiveness(key, liveness, null), ...at(revision) });
  };
  const name = (value: string, revision: number): void =>
    view.leaderChanged({ key: keys.leader, value: Buffer.from(value), ...at(revision) });
  renew(a, 10_000, 1);
  name(a, 1);
  renew(b, 11_000, 2);
  return { view, renew, name };
}

test("view: only the leader may have used times after its last renewal", () => {
  expect(watch().view.newestClockMs).toBe(10_000 + validMs);
});

test("view: the clock of a leader that resigns ends at its last renewal", () => {
  const { view, renew, name } = watch();
  renew(a, 11_200, 3);
  name("", 3);
  expect(view.newestClockMs).toBe(11_200);
});

test("view: a leader that goes without a last renewal keeps its whole period", () => {
  const { view, name } = watch();
  view.livenessRecords.delete(a);
  name("", 3);
  expect(view.newestClockMs).toBe(10_000 + validMs);
});
