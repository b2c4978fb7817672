// Goal: the soak test notices a slow leak, and accepts a warm-up and the cycles of compaction.
import { expect, test } from "vitest";
import { trendOf } from "./trend.ts";

const isGrowing = (name: string, at: (minute: number) => number): boolean =>
  trendOf(
    name,
    Array.from({ length: 60 }, (_, minute) => at(minute)),
  ).isGrowing;

test("soak: only a series that keeps rising counts as growing", () => {
  expect(isGrowing("Memory (MiB)", (minute) => 200 + minute)).toBe(true);
  expect(isGrowing("Live objects", (minute) => 80_000 + 300 * minute)).toBe(true);
  expect(isGrowing("Live promises", (minute) => 300 + 10 * minute)).toBe(true);
  expect(isGrowing("File descriptors", (minute) => 40 + minute)).toBe(true);
  expect(isGrowing("Memory (MiB)", (minute) => 100 + 10 * Math.min(minute, 15))).toBe(false);
  expect(isGrowing("Backup (MiB)", (minute) => 50 + 20 * (minute % 7))).toBe(false);
  expect(isGrowing("p99 (ms)", (minute) => (minute === 55 ? 5000 : 20))).toBe(false);
});
