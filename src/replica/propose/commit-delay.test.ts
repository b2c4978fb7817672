// Goal: clients that wait for their replies share an entry, and other writes are not delayed.
// Method: a model of the proposer with two entries in flight, in simulated time.
// @module-tag slow

import { expect, test } from "vitest";
import { CommitDelay } from "./commit-delay.ts";

const stepMs = 0.125;
const appendMs = 4;

interface Traffic {
  /** Clients that send their next write within 2 ms of a reply. */
  readonly clients?: number;
  /** Writes that arrive regardless of the replies. */
  readonly writesPerMs?: number;
  readonly writeBytes?: number;
}

/** @returns the mean number of writes in an entry, and the 99th percentile of their latency. */
function simulate({ clients = 0, writesPerMs = 0, writeBytes = 100 }: Traffic, isOn: boolean) {
  let nowMs = 0;
  const now = (): number => nowMs;
  const never = (): Promise<void> => new Promise(() => {});
  const clock = { nowMs: now, monotonicMs: now, sinceBootMs: now };
  const delay = new CommitDelay(clock, { delay: never, yieldNow: never });
  const sent: { atMs: number; writes: number[] }[] = [];
  const latencies: number[] = [];
  const open: number[] = [];
  const due = Array.from({ length: clients }, (_, n) => n / 10);
  let entries = 0;
  for (let arrivalMs = 1 / writesPerMs; nowMs < 20_000; nowMs += stepMs) {
    for (; arrivalMs <= nowMs; arrivalMs += 1 / writesPerMs) open.push(arrivalMs);
    while (due.length > 0 && due[0] <= nowMs) open.push(due.shift() as number);
    if (sent.length > 0 && sent[0].atMs + appendMs <= nowMs) {
      const pending = sent.reduce((sum, { writes }) => sum + writes.length, open.length);
      const [{ atMs, writes }] = sent.splice(0, 1);
      latencies.push(...writes.map((ms) => nowMs - ms));
      if (clients > 0) due.push(...writes.map((_, n) => nowMs + stepMs + n / 30));
      if (isOn) delay.answered(writes.length, writes.length * writeBytes, pending, atMs);
      entries++;
    }
    const isHeld = delay.holdOpen(open.length, open.length * writeBytes, sent.length > 0, () => {});
    if (!isHeld && open.length > 0 && sent.length < 2)
      sent.push({ atMs: nowMs, writes: open.splice(0) });
  }
  const p99Ms = Float64Array.from(latencies).sort()[Math.floor(latencies.length * 0.99)];
  return { writesPerEntry: latencies.length / entries, p99Ms };
}

test("commit delay: clients that wait for their replies share an entry", () => {
  expect(simulate({ clients: 50 }, false).writesPerEntry).toBeLessThan(25);
  expect(simulate({ clients: 50 }, true).writesPerEntry).toBeGreaterThan(40);
});

test("commit delay: writes that would not fit into one small entry are never delayed", () => {
  const traffic = { clients: 50, writeBytes: 8000 };
  expect(simulate(traffic, true)).toEqual(simulate(traffic, false));
});

test.each<Traffic>([
  { clients: 1 },
  { clients: 7 },
  { writesPerMs: 0.5 },
  { writesPerMs: 2 },
  { writesPerMs: 8 },
])("commit delay: the latency of %j stays the same", (traffic) => {
  expect(simulate(traffic, true).p99Ms).toBeLessThan(1.05 * simulate(traffic, false).p99Ms);
});

test("commit delay: a timer ends it if the clients do not return", async () => {
  let nowMs = appendMs;
  const now = (): number => nowMs;
  const delay = new CommitDelay(
    { nowMs: now, monotonicMs: now, sinceBootMs: now },
    {
      delay: async (ms) => {
        nowMs += ms;
      },
      yieldNow: async () => {},
    },
  );
  for (let n = 0; n < 100; n++) delay.answered(50, 5000, 50, 0);
  await new Promise<void>((wake) => expect(delay.holdOpen(1, 100, false, wake)).toBe(true));
  expect(nowMs).toBe(2 * appendMs);
  expect(delay.holdOpen(1, 100, false, () => {})).toBe(false);
});
