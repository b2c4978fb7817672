// Goal: the tags select the kind of time. Otherwise the tests of nodes would still pass, but would
// depend on the speed of the machine.
import { setTimeout as delay } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { systemClock } from "../process/clock.ts";
import { systemScheduler } from "../process/scheduler.ts";
import { requireTimeTag } from "./time-tag.ts";
import { pause } from "./wait.ts";

describe("virtual time", { tags: "virtual-time" }, () => {
  test("every kind of timer moves every clock by exactly its delay", async () => {
    const read = () => Object.values(systemClock).map((now) => now());
    for (const wait of [pause, delay, systemScheduler.delay]) {
      const before = read();
      await wait(5000);
      expect(read()).toEqual(before.map((ms) => ms + 5000));
    }
  });

  test("the tag real-time overrides it", { tags: "real-time" }, () => {
    const beganMs = performance.now();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    expect(performance.now()).toBeGreaterThan(beganMs);
  });
});

test("virtual time: a test without either tag may not open a node", () => {
  expect(requireTimeTag).toThrow("@module-tag virtual-time");
});
