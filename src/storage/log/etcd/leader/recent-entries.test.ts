// Goal: a node that was briefly offline finds the entries that it missed.
// Method: samples of a log that grows by one 10-byte entry per second.
import { expect, test } from "vitest";
import { RecentEntries } from "./recent-entries.ts";

const sample = (second: number) => ({ index: second, bytes: second * 10, atMs: second * 1000 });

test("recent entries: the limits in time and in size both end", () => {
  const byTime = new RecentEntries(5000, 1_000_000);
  const bySize = new RecentEntries(1_000_000, 30);
  for (let second = 1; second <= 20; second++) {
    expect(byTime.note(sample(second))).toBe(Math.max(0, second - 5));
    expect(bySize.note(sample(second))).toBe(Math.max(0, second - 3));
  }
  byTime.reset();
  expect(byTime.note(sample(21))).toBe(0);
});

test("recent entries: without limits no entry is recent", () => {
  const none = new RecentEntries(0, 0);
  expect(none.note(sample(7))).toBe(7);
});
