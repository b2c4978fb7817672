// Goal: a long step shows how far it is and how long it will take, and a short one stays quiet.
import { expect, test } from "vitest";
import { ManualTime } from "../../platform/testing/manual-time.ts";
import type { Logger } from "./logger.ts";
import { StartProgress } from "./progress.ts";

test("start progress: each transfer has its own estimate", async () => {
  const time = new ManualTime();
  const lines: unknown[] = [];
  const logger = { info: (fields: unknown) => lines.push(fields) } as unknown as Logger;
  const progress = new StartProgress(time.clock, logger);
  for (const done of [0, 10, 20, 30, 0, 100, 200]) {
    progress.advance("copying", done, 1000);
    await time.advance(1000);
  }
  expect(lines).toEqual([
    { progress: "20 bytes of 1000 bytes, about 1m 38s left" },
    { progress: "200 bytes of 1000 bytes, about 8s left" },
  ]);
  progress.replaying(5, 9);
  expect([progress.text, progress.ongoing]).toEqual(["replaying log entry 5 of 9", []]);
  progress.advance("copying", 7, 0);
  expect([progress.text, progress.ongoing]).toEqual(["copying: 7 bytes", ["copying: 7 bytes"]]);
  await time.advance(10_000);
  expect(progress.ongoing).toEqual([]);
});

test("start progress: a slow beginning gives no estimate", async () => {
  const time = new ManualTime();
  const progress = new StartProgress(time.clock, { info() {} } as unknown as Logger);
  progress.advance("loading", 0, 1000);
  await time.advance(3000);
  progress.advance("loading", 1, 1000);
  expect(progress.text).toBe("loading: 1 bytes of 1000 bytes");
  await time.advance(27_000);
  progress.advance("loading", 5, 1000);
  expect(progress.text).toBe("loading: 5 bytes of 1000 bytes, about 1h 39m left");
});
