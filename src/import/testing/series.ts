/**
 * Test helper: time series, and what clients can see of them.
 * @module
 */
import { readFileSync } from "node:fs";
import { fieldOf } from "../scan/source.ts";
import { samplesIn } from "../series-info.ts";
import type { Database } from "./rdb.ts";

/**
 * An RDB file of Redis 8.8.0. `t` has a rule with buckets of 100 ms for each aggregator. `short`
 * has lost samples of its rule's open bucket to the retention. The destination of `stale` is gone.
 */
export function recordedFile(): Buffer {
  const text = readFileSync(new URL("../testdata/series.rdb.hex", import.meta.url), "latin1");
  return Buffer.from(text.replace(/\s/g, ""), "hex");
}

/** The values with which Redis closes the open buckets of `t` after `TS.ADD t 310 1`. */
export const recordedResults: Readonly<Record<string, string>> = {
  min: "3",
  max: "11",
  sum: "19",
  avg: "6.333333333333333",
  count: "3",
  first: "3",
  last: "5",
  range: "8",
  "std.p": "3.3993463423951895",
  "std.s": "4.163331998932265",
  "var.p": "11.555555555555552",
  "var.s": "17.33333333333333",
  twa: "4.964875000000001",
  countnan: "1",
  countall: "4",
};

/** Closes the open buckets of `t`. @returns the value of each aggregator for bucket 207. */
export function closeRecordedBuckets(database: Database): Record<string, string> {
  database.call("TS.ADD", "t", "310", "1");
  const resultOf = (name: string): string =>
    String(database.call("TS.RANGE", `t:${name}`, "207", "207")).replace("207,", "");
  return Object.fromEntries(Object.keys(recordedResults).map((name) => [name, resultOf(name)]));
}

/** Gives an empty series without rules samples at the times from 1 to `count`. */
export function fill(database: Database, key: string, count: number): void {
  const rows = Array.from({ length: count }, (_, n) => [n + 1, n / 7]);
  database.call("TS._APPEND", key, samplesIn(rows));
}

export function seriesView(database: Database, key: string): unknown {
  const info = database.call("TS.INFO", key);
  const names = ["retentionTime", "chunkSize", "chunkType", "duplicatePolicy", "labels"];
  names.push("sourceKey", "rules", "ignoreMaxTimeDiff", "ignoreMaxValDiff");
  return {
    info: names.map((name) => String(fieldOf(info, name))),
    samples: String(database.call("TS.RANGE", key, "-", "+", "LATEST")),
  };
}
