import { expect, test } from "vitest";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { whileLogResponds } from "./while-log-responds.ts";

test.each([
  ["its lease has expired", false, Number.POSITIVE_INFINITY, 250],
  ["an earlier step has already waited for a write", true, -5000, 250],
  ["a long lease hides the outage", true, Number.POSITIVE_INFINITY, 5250],
])("a stopping leader gives up if %s", async (_name, isRenewed, oldestMs, expectedMs) => {
  let nowMs = 0;
  const delay = async (ms: number): Promise<void> => {
    nowMs += ms;
  };
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const node = { clock, scheduler: { ...systemScheduler, delay } };
  const leader = { node, cluster: { isRenewed }, proposer: { oldestMs } };
  await whileLogResponds(leader, new Promise(() => {}));
  expect(nowMs).toBe(expectedMs);
});
