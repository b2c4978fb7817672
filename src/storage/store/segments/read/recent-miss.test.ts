// Goal: a disk read counts as recent for a minute, whatever the clock showed when the store opened.
import { expect, test } from "vitest";
import { PageCacheWarmer } from "./page-cache-warmer.ts";

test("warmer: a disk read before the first tick is recent for a minute", () => {
  const warmer = new PageCacheWarmer(null as never, { bytes: 0, segments: new Map() }, () => 0);
  expect(warmer.hasRecentMiss).toBe(false);
  warmer.onDiskRead(1);
  expect(warmer.hasRecentMiss).toBe(true);
  warmer.tick(100_000);
  warmer.tick(159_000);
  expect(warmer.hasRecentMiss).toBe(true);
  warmer.tick(160_000);
  expect(warmer.hasRecentMiss).toBe(false);
});
