// Goal: compactions keep up with deletions, and never pile up in etcd.
import { expect, test } from "vitest";
import { ManualTime } from "../../../../platform/testing/manual-time.ts";
import { Compaction } from "./compact.ts";

/** Appends 16 MiB per second for ten minutes, to an etcd that runs one compaction at a time. */
async function simulate({ takesMs = 1, deletes = false, pressed = false }) {
  const time = new ManualTime();
  const { clock, scheduler } = time;
  const tail = { first: 1 };
  let busyUntilMs = 0;
  let requests = 0;
  let bytes = 0;
  const compact = (_revision: number, timeoutMs: number): Promise<void> => {
    requests++;
    busyUntilMs = Math.max(busyUntilMs, clock.monotonicMs()) + takesMs;
    return scheduler.delay(Math.min(timeoutMs, busyUntilMs - clock.monotonicMs()));
  };
  const log = { tail, heartbeat: { revision: 1 }, appendedBytes: () => bytes };
  const compaction = new Compaction({ ...log, clock, channel: { compact } });
  for (let second = 0; second < 600; second++) {
    bytes += 16 << 20;
    if (deletes) tail.first++;
    void compaction.run(pressed);
    await time.advance(1000);
  }
  return { requests, queuedMs: busyUntilMs - clock.monotonicMs() };
}

test("compaction: it is frequent only while entries are being deleted", async () => {
  expect((await simulate({ deletes: true })).requests).toBe(599);
  expect((await simulate({})).requests).toBe(19);
});

test.for([false, true])("compaction: slow ones do not pile up (pressed: %s)", async (pressed) => {
  expect((await simulate({ takesMs: 60_000, pressed })).queuedMs).toBeLessThanOrEqual(60_000);
});
