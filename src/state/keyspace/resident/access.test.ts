// Goal: a node keeps the time of the last access, or with an LFU policy a counter that grows more
// and more slowly and shrinks without accesses.
import { expect, test } from "vitest";
import { AccessRecorder } from "./access.ts";
import { EntryTable } from "./entries.ts";

const startMs = 1_700_000_000_000;
const minuteMs = 60_000;

function recorder(policy: Partial<AccessRecorder["policy"]>) {
  const entries = new EntryTable(1);
  const id = entries.insert(1, 1, Buffer.from("key"), 0, 3, 0);
  const accesses = new AccessRecorder(entries);
  accesses.policy = { ...accesses.policy, ...policy };
  /** Each access belongs to another command. */
  const use = (times: number, nowMs = startMs): void => {
    for (let n = 0; n < times; n++) {
      accesses.beginCommand();
      accesses.note(id, nowMs);
    }
  };
  const seen = (nowMs = startMs) => accesses.of(id, nowMs);
  return { accesses, id, use, seen };
}

test("accesses: by default the idle time counts whole seconds", () => {
  const { use, seen } = recorder({});
  expect(seen()).toEqual({ idleSeconds: 0, frequency: null });
  use(3);
  expect(seen(startMs + 2999)).toEqual({ idleSeconds: 2, frequency: null });
  expect(seen(startMs - 5000)).toEqual({ idleSeconds: 0, frequency: null });
});

test("accesses: the counter begins at 5 and a command adds at most one", () => {
  const { accesses, id, use, seen } = recorder({ counts: true, logFactor: 0 });
  expect(seen().frequency).toBe(5);
  use(1);
  expect(seen().frequency).toBe(5);
  use(2);
  accesses.note(id, startMs);
  expect(seen().frequency).toBe(7);
  use(1000);
  expect(seen()).toEqual({ idleSeconds: null, frequency: 255 });
});

test("accesses: with the default factor, the counter grows like that of Redis", () => {
  const { use, seen } = recorder({ counts: true });
  use(1000);
  // redis.conf of Redis 7.0: 18 after 1000 hits, 142 after 100,000, 255 after a million.
  expect(seen().frequency).toBeGreaterThan(10);
  expect(seen().frequency).toBeLessThan(30);
  use(99_000);
  expect(seen().frequency).toBeGreaterThan(120);
  expect(seen().frequency).toBeLessThan(165);
});

test("accesses: the counter loses one for each period without access", () => {
  const { accesses, use, seen } = recorder({ counts: true, logFactor: 0, decayMinutes: 2 });
  use(96);
  expect(seen().frequency).toBe(100);
  expect(seen(startMs + 21 * minuteMs).frequency).toBe(90);
  expect(seen(startMs + 1000 * minuteMs).frequency).toBe(0);
  accesses.policy = { ...accesses.policy, decayMinutes: 0 };
  expect(seen(startMs + 1000 * minuteMs).frequency).toBe(100);
});

test("accesses: another policy does not misread the old values", () => {
  const { accesses, use, seen } = recorder({});
  use(1);
  accesses.policy = { ...accesses.policy, counts: true };
  expect(seen().frequency).toBe(5);
  use(1);
  accesses.policy = { ...accesses.policy, counts: false };
  expect(seen(startMs + 9000).idleSeconds).toBe(0);
});
