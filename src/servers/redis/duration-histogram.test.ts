// Goal: durations fall into the same buckets as in redis-server 7.0.
import { expect, test } from "vitest";
import { DurationHistogram } from "./duration-histogram.ts";

test("histogram: percentiles are the ends of Redis's buckets", () => {
  for (const [ns, end] of [
    [0, 1],
    [1, 1],
    [255, 255],
    [256, 257],
    [5000, 5023],
    [300_200_000, 301_989_887],
    [1e9, 1_002_438_655],
    [5e9, 1_002_438_655],
  ] as const) {
    const histogram = new DurationHistogram();
    histogram.add(ns, 1);
    expect(histogram.at(50), String(ns)).toBe(end);
  }
});

test("histogram: a percentile covers that part of the calls", () => {
  const histogram = new DurationHistogram();
  expect(histogram.at(50)).toBe(0);
  for (let ns = 1; ns <= 100; ns++) histogram.add(ns, 10);
  expect([0, 1, 50, 99, 99.9, 100].map((part) => histogram.at(part))).toEqual([
    1, 1, 50, 99, 100, 100,
  ]);
  expect(histogram.total).toBe(1000);
});

test("histogram: LATENCY HISTOGRAM has a step for each power of two", () => {
  const histogram = new DurationHistogram();
  for (let ns = 1000; ns < 2e9; ns *= 2) histogram.add(ns, 1);
  expect(histogram.steps().map(([usec]) => usec)).toEqual([
    1, 2, 4, 8, 16, 33, 66, 132, 264, 528, 1056, 2113, 4227, 8454, 16_908, 33_816, 67_633, 135_266,
    270_532, 541_065, 1_073_741,
  ]);
  expect(histogram.steps().at(-1)?.[1]).toBe(histogram.total);
});
