// Goal: a start takes only a process that runs for a second one with the node's id.
// Method: members and time follow a script.
import { expect, test } from "vitest";
import type { LogIndex } from "../base/brand.ts";
import { requireOwnId } from "./open-member.ts";

/** @param livenessRecordsAt - The live incarnations of the node, this process's first. */
function start(livenessRecordsAt: (ms: number) => string[], pauseMs = 0): Promise<void> {
  let nowMs = 0;
  const now = (): number => nowMs;
  const delay = async (ms: number): Promise<void> => {
    nowMs += nowMs === 0 ? ms + pauseMs : ms;
  };
  const node = { nodeId: "a", peerAddress: "", clientAddress: "", synced: 0 as LogIndex };
  const log = {
    failureTimeoutMs: 2000,
    get members() {
      return livenessRecordsAt(nowMs).map((incarnation) => ({ ...node, incarnation, alive: true }));
    },
    get self() {
      return this.members[0];
    },
  };
  const clock = { nowMs: now, monotonicMs: now, sinceBootMs: now };
  return requireOwnId({ clock, scheduler: { delay, yieldNow: () => delay(0) } }, log);
}

test("own id: a liveness record that stays alive refuses the start", async () => {
  await expect(start(() => ["own", "clone"])).rejects.toMatchObject({ code: "NODE_ID_TAKEN" });
});

test("own id: the node's next liveness record, old ones and a pause do not", async () => {
  await expect(start((ms) => (ms < 1000 ? ["own", "old"] : ["next"]))).resolves.toBeUndefined();
  const restored = (ms: number) => (ms < 8000 ? ["own", `old ${Math.floor(ms / 2000)}`] : ["own"]);
  await expect(start(restored)).resolves.toBeUndefined();
  const paused = start((ms) => (ms < 12_000 ? ["own", "old"] : ["own"]), 10_000);
  await expect(paused).resolves.toBeUndefined();
});
