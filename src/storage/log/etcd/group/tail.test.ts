// Goal: the log ends before the first gap, whatever the order in which entries become known.
// Method: compare with a set of indexes, for random orders; then each kind of change separately.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type KnownEntry, LogTail } from "./tail.ts";

const entry = (index: number, revision = 100 + index): KnownEntry => {
  return { index, revision, value: Buffer.from(String(index)) };
};

test("tail: the last entry is the one before the first gap", async () => {
  const indexes = Array.from({ length: 12 }, (_, n) => n + 1);
  await fc.assert(
    fc.property(fc.shuffledSubarray(indexes), (order) => {
      const tail = new LogTail();
      const known = new Set<number>();
      for (const index of order) {
        expect(tail.added(entry(index))).toBe(true);
        known.add(index);
        const gap = indexes.find((one) => !known.has(one)) ?? 13;
        expect([tail.last, tail.hasGap]).toEqual([gap - 1, known.size > gap - 1]);
      }
      for (let index = 1; index <= tail.last; index++)
        expect(tail.take(index)?.value?.toString()).toBe(String(index));
      expect(tail.take(1)).toBe(null);
    }),
  );
});

test("tail: a new term removes older entries behind a gap, and keeps all others", () => {
  const tail = new LogTail();
  for (const index of [1, 2, 4]) tail.added(entry(index));
  tail.termBegan(200);
  tail.added(entry(4, 210));
  tail.added(entry(3, 209));
  expect([tail.last, tail.lastRevision]).toEqual([4, 210]);
  expect(tail.take(4)?.revision).toBe(210);
});

test("tail: an index that is written again tells that the log was replaced", () => {
  const tail = new LogTail();
  for (const index of [1, 2, 3]) tail.added(entry(index));
  expect(tail.added(entry(2))).toBe(true);
  expect(tail.added(entry(2, 300))).toBe(false);
});

test("tail: truncation keeps the newest entry, so its deletion tells the same", () => {
  const tail = new LogTail();
  for (const index of [1, 2, 3]) tail.added(entry(index));
  expect([tail.removed(1), tail.removed(2), tail.first]).toEqual([true, true, 3]);
  expect(tail.removed(3)).toBe(false);
});

test("tail: a read finds the end of a log that went on, was truncated or was replaced", () => {
  const tail = new LogTail();
  tail.load(0, [], false);
  expect([tail.first, tail.last]).toEqual([1, 0]);
  tail.load(1, [entry(1), entry(2), entry(4)], false);
  expect([tail.first, tail.last, tail.hasGap]).toEqual([1, 2, true]);
  const { generation } = tail;
  tail.load(2, [entry(2), entry(3)], true);
  expect([tail.first, tail.last, tail.hasGap]).toEqual([2, 3, false]);
  tail.load(50, [entry(90), entry(91)], true);
  expect([tail.first, tail.last, tail.generation]).toEqual([50, 91, generation]);
  tail.load(7, [entry(7, 300)], false);
  expect([tail.first, tail.last, tail.generation]).toEqual([7, 7, generation + 1]);
});

test("tail: while this node leads, only its own appends move the end", () => {
  const tail = new LogTail();
  tail.added(entry(1));
  tail.owned = true;
  tail.added(entry(2));
  tail.load(1, [entry(1), entry(2), entry(3)], true);
  expect(tail.last).toBe(1);
  tail.acknowledged(2, 102);
  expect([tail.last, tail.held]).toEqual([2, { index: 2, revision: 102 }]);
});
