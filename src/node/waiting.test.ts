// Goal: writers that wait because the cache has no room for the next flush resume when the current
// flush finishes, not on a timer.
// Method: hold a flush in a full cache while clients write.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { openTestNode } from "./testing/harness.ts";

const limits = { flushBytes: 256 << 10, flushIntervalMs: 100_000, cacheBytes: 4 << 20 };
const value = "v".repeat(1000);
const small = "s".repeat(200);
const large = "w".repeat(60_000);

test("waiting: writers wait for room, and resume as soon as a flush finishes", {
  tags: "slow",
}, async () => {
  let held: (() => void)[] | null = null;
  const scheduler = {
    yieldNow: () => new Promise<void>((go) => (held === null ? setImmediate(go) : held.push(go))),
    delay: (ms: number) => systemScheduler.delay(ms),
  };
  const node = await openTestNode(new MemoryDisk(), limits, { scheduler });
  const { engine } = node.node;
  for (let n = 0; n < 4000; n++) await node.run("set", `k${n}`, value);
  await node.node.checkpoint();
  let waited = 0;
  for (let round = 0; round < 5; round++) {
    // Every eighth write overwrites a key.
    for (let n = 0; n < 1200; n++) await node.run("set", `k${n - (n >> 3)}`, small);
    const steps: (() => void)[] = [];
    held = steps;
    let flushed = false;
    const flush = node.node.checkpoint().then(() => {
      flushed = true;
    });
    await until(() => steps.length > 0 || flushed);
    const writes = Array.from({ length: 40 }, (_, n) => node.run("set", `b${n % 20}`, large));
    await Promise.all(writes);
    if (engine.busy && !flushed) waited++;
    if (engine.busy) engine.requestReady();
    let answered = false;
    engine.attach({
      ready() {
        answered = true;
      },
    });
    held = null;
    for (const go of steps) go();
    await flush;
    for (let turn = 0; turn < 3; turn++) await new Promise((done) => setImmediate(done));
    expect([answered || !engine.busy, engine.busy]).toEqual([true, false]);
    await node.node.checkpoint();
  }
  expect(waited).toBeGreaterThan(0);
  await node.node.close();
});
