// Goal: a restore neither repeats nor skips a log entry.
import { expect, test } from "vitest";
import { historyAfter } from "./history.ts";
import type { TimelineReader } from "./timeline.ts";

/** @param records - The indexes of the entries in each record. */
async function replayed(...records: number[][]): Promise<number[]> {
  const reader = {
    records: () =>
      records.map((indexes, number) => ({
        header: { number },
        content: { kind: "entries", count: indexes.length, lastIndex: indexes.at(-1) },
      })),
    entries: (number: number) =>
      records[number].map((index) => ({ index, entry: Buffer.alloc(100, 1) })),
  } as unknown as TimelineReader;
  const batches = await Array.fromAsync(
    historyAfter(reader, { index: 3, timeMs: 0, record: 1, writerEpoch: 1 }, records.length),
  );
  return batches.flatMap(({ entries }) => entries.map(({ index }) => index));
}

test("history: each entry after the base is replayed once", async () => {
  expect(await replayed([1], [2, 3, 4], [5, 6])).toEqual([4, 5, 6]);
});

test("history: it ends at a gap, even of a single entry", async () => {
  expect(await replayed([4], [6, 7], [8])).toEqual([4]);
});
