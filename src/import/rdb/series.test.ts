// Goal: a time series of any length is loaded with its rules, and any other is named.
// Method: a file that Redis has written, and the DUMP payloads of long series.
import { expect, test } from "vitest";
import { fieldOf } from "../scan/source.ts";
import { Database, rdbFile } from "../testing/rdb.ts";
import {
  closeRecordedBuckets,
  fill,
  recordedFile,
  recordedResults,
  seriesView,
} from "../testing/series.ts";

const rulesOf = (database: Database, key: string) =>
  fieldOf(database.call("TS.INFO", key), "rules");
const skipping = (abilities: Partial<Database> = {}): Database =>
  Object.assign(new Database(), { skips: true }, abilities);

test.for([1, 7, 4096])("series: Redis's rules continue, in parts of %i bytes", async (bytes) => {
  const loaded = await new Database().load(recordedFile(), bytes);
  expect(loaded.call("DBSIZE")).toBe(19);
  expect(closeRecordedBuckets(loaded)).toEqual(recordedResults);
  expect(String(loaded.call("TS.RANGE", "short", "-", "+"))).toBe("7,7,8,8,9,9");
  expect(String(loaded.call("TS.GET", "short:sum", "LATEST"))).toBe("0,45");
  expect(rulesOf(loaded, "stale")).toEqual([]);
});

test.for([0, 4096, 4097, 9000])("series: %i samples are sent in bounded pieces", async (count) => {
  const source = new Database();
  source.call("TS.CREATE", "k", "LABELS", "a", "b");
  fill(source, "k", count);
  const expiry = Buffer.alloc(9, 252);
  expiry.writeBigInt64LE(5_000_000_000_000n, 1);
  const target = Object.assign(new Database(), { valueBytesMax: 65_536 });
  await target.load(rdbFile([expiry, source.row("k")]), 1000);
  const appends = Math.max(0, Math.ceil(count / 4096) - 1);
  expect(target.sent.filter((name) => name === "ts._append")).toHaveLength(appends);
  expect(seriesView(target, "k")).toEqual(seriesView(source, "k"));
  expect(target.call("PEXPIRETIME", "k")).toBe(5_000_000_000_000);
});

test("series: an invalid one is removed, and the next key is loaded", async () => {
  const source = new Database();
  source.call("TS.CREATE", "k", "ENCODING", "UNCOMPRESSED");
  fill(source, "k", 9000);
  source.call("SET", "next", "1");
  // The last chunk then has one sample, which only the end of the value follows.
  source.call("TS.DEL", "k", "8972", "+");
  const row = source.row("k");
  row.writeBigUInt64LE(1n, row.length - 17);
  const target = await skipping().load(rdbFile([row, source.row("next")]));
  expect(target.sent).toContain("ts._append");
  expect(target.listed).toEqual([expect.stringMatching(/key "k".*out of order/)]);
  expect(String(target.call("KEYS", "*"))).toBe("next");
});

test("series: a target below feature level 6 gets none", async () => {
  const target = await skipping({ storesSeries: false }).load(recordedFile());
  expect(target.call("DBSIZE")).toBe(0);
  expect(target.listed).toHaveLength(19);
  expect(target.listed[0]).toContain("the target needs feature level 6");
});

test("series: with several groups, a rule across slots is named and left out", async () => {
  const refusing = Object.assign(new Database(), { hasSeveralGroups: true });
  await expect(refusing.load(recordedFile())).rejects.toThrow("in another hash slot");
  const target = await skipping({ hasSeveralGroups: true }).load(recordedFile());
  expect(target.listed).toContainEqual(expect.stringMatching(/key "t" .*a compaction rule/));
  expect(rulesOf(target, "t")).toEqual([]);
  expect(target.call("DBSIZE")).toBe(19);
});
