// Goal: a time series is a value like any other, and a bad request for one fails alone.
// Method: nodes in memory, with series in the key's record and in pages.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { erase, untilState } from "../key-management/testing/erasing.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { readLocally } from "../replica/api/call.ts";
import { fieldsOf, SearchClient } from "../replica/search/testing/client.ts";
import { SearchCluster } from "../replica/search/testing/groups.ts";
import { openSearchNode } from "../replica/search/testing/rig.ts";
import { sealPayload } from "../state/commands/rdb/payload.ts";
import { encodeChunk, encodeHeader, seriesEnd } from "../state/commands/rdb/series.ts";
import { slotOf } from "../state/commands/slot.ts";
import { Head } from "../state/commands/timeseries/head.ts";
import { Rule } from "../state/commands/timeseries/rule.ts";
import { Series } from "../state/commands/timeseries/series.ts";
import { fresh, openTestNode } from "./testing/harness.ts";

const samples = (key: string, from: number, count: number): (string | number)[] => [
  "TS.MADD",
  ...Array.from({ length: count }, (_, n) => [key, from + n, 1]).flat(),
];
const rule = (from: string, to: string, duration = 100): string[] => [
  `TS.CREATE ${to}`,
  `TS.CREATERULE ${from} ${to} AGGREGATION sum ${duration}`,
];
const infoOf = async (client: SearchClient, key: string) =>
  fieldsOf(await client.send("TS.INFO", key));
/** The stored head, which also has the links that no longer count. */
const headOf = ({ node }: SearchClient, key: string): Promise<Head> =>
  readLocally(node.node.engine, (all) => Series.require(all.database(0), Buffer.from(key)).head);

test("time series: a cold one is copied, renamed, restored and expired", async () => {
  const { client, pass } = await openSearchNode();
  const cold = async (...lines: Parameters<SearchClient["setUp"]>) => {
    await client.node.node.engine.evictAll();
    await client.setUp(...lines);
  };
  await cold("TS.CREATE t", ...rule("t", "c", 1000), samples("t", 0, 2500));
  await cold("COPY t copy");
  await cold("RENAME t u");
  await cold("RENAMENX c d");
  await cold(samples("u", 2500, 600));
  await cold([
    "RESTORE",
    "restored",
    0,
    Buffer.from((await client.send("DUMP u")) as string, "latin1"),
  ]);
  await cold("TS.DEL u 10 19", "PEXPIRE copy 1000");
  const counts = ["u", "restored", "copy"].map(
    async (key) => (await infoOf(client, key)).totalSamples,
  );
  expect(await Promise.all(counts)).toEqual([3090, 3100, 2500]);
  expect(`${await client.send("TS.RANGE d - + LATEST")}`).toBe(
    "0,990,1000,1000,2000,1000,3000,100",
  );
  expect(await infoOf(client, "restored")).toMatchObject({ rules: [], chunkType: "compressed" });
  pass(2000);
  await client.setUp("TS.ADD u 4000 1");
  expect(await client.send("TS.GET copy")).toMatch(/does not exist/);
  expect(client.node.alarms).toEqual([]);
});

test("time series: retention deletes samples, except those of a changing bucket", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "TS.CREATE t RETENTION 100",
    "TS.CREATE u RETENTION 100",
    ...rule("u", "c", 1000),
  );
  await client.setUp(
    samples("t", 0, 4900),
    samples("u", 0, 4900),
    "TS.ADD u 4850 5 ON_DUPLICATE SUM",
  );
  expect((await headOf(client, "t")).count).toBeLessThan(200);
  expect((await headOf(client, "u")).count).toBeLessThan(1000);
  expect(await client.send("TS.GET c LATEST")).toEqual([4000, "905"]);
});

test("time series: an absurd range fails at once, unless it has a COUNT", async () => {
  const { client } = await openSearchNode();
  await client.setUp("TS.ADD t 0 1 LABELS a b", "TS.ADD t 9223372036854775807 3");
  for (const line of ["TS.RANGE t - + $", "TS.REVRANGE t - + $", "TS.MRANGE - + $ FILTER a=b"]) {
    const options = "AGGREGATION twa 1 EMPTY";
    expect(await client.send(line.replace("$", options))).toMatch(/REQUEST_TOO_LARGE/);
    expect(await client.send(line.replace("$", `${options} COUNT 2`))).toBeInstanceOf(Array);
  }
  expect(await client.send("TS.RANGE t - + AGGREGATION count 1")).toHaveLength(2);
});

test("time series: rules form no cycle, and a forged one writes only one step", async () => {
  const { client } = await openSearchNode();
  await client.setUp("TS.CREATE a", ...rule("a", "b"), "TS.CREATE c");
  expect(await client.send("TS.CREATERULE b a AGGREGATION sum 1")).toMatch(/already has a source/);
  expect(await client.send("TS.CREATERULE c a AGGREGATION sum 1")).toMatch(/already has a dst/);
  for (const [key, other] of ["xy", "yx", "zz"]) {
    const head = new Head();
    head.source = Buffer.from(other);
    head.rules = [new Rule(head.source, "sum", { duration: 10, alignment: 0 })];
    const header = encodeHeader(head.source, head, { chunks: 1, count: 0, newest: null });
    const payload = sealPayload(7, [header, encodeChunk(Buffer.alloc(0), head), seriesEnd]);
    await client.setUp(["RESTORE", key, 0, payload]);
  }
  await client.setUp(samples("x", 0, 25), samples("z", 0, 25), "RENAME x w", "TS.DEL w 0 4");
  expect(`${await client.send("TS.RANGE y - +")}`).toBe("0,5,10,10");
  expect(await infoOf(client, "z")).toMatchObject({ totalSamples: 25, rules: [] });
});

test("time series: a renamed one does not inherit the rule of a replaced key", async () => {
  const { client } = await openSearchNode();
  await client.setUp("TS.CREATE t", ...rule("t", "old"), "DEL t", "TS.CREATE t", ...rule("t", "c"));
  await client.setUp("RENAME old c", samples("t", 0, 150));
  expect(await client.send("TS.RANGE c - +")).toEqual([]);
  await client.setUp(...rule("t", "d"), "DEL d", "TS.CREATE u", ...rule("u", "d"));
  await client.setUp("RENAME t u", samples("u", 150, 200));
  expect(await client.send("TS.RANGE d - +")).toEqual([]);
});

test("time series: late samples pay for the bucket that they recompute", async () => {
  const { client } = await openSearchNode({ workBudget: 4_000_000 });
  await client.setUp("TS.CREATE t", ...rule("t", "c", 1e6), samples("t", 1000, 3000));
  expect(await client.send("", ...samples("t", 0, 80))).toMatch(/REQUEST_TOO_LONG/);
  expect(await client.send("TS.GET c LATEST")).toEqual([0, "3000"]);
  await client.setUp(samples("t", 0, 10));
});

test("time series: a payload that repeats its rules is refused", async () => {
  const { client } = await openSearchNode();
  const head = new Head();
  const name = Buffer.from("c");
  head.rules = Array(2000).fill(new Rule(name, "sum", { duration: 10, alignment: 0 }));
  const header = encodeHeader(name, head, { chunks: 0, count: 0, newest: null });
  const payload = sealPayload(7, [header, seriesEnd]);
  expect(await client.send("RESTORE", "t", 0, payload)).toMatch(/labels and rules/);
});

test("time series: an erasure removes a name from the series that remain", async () => {
  const client = new SearchClient(await openTestNode(new MemoryDisk()));
  onTestFinished(() => client.node.node.close());
  await client.setUp(
    "TS.CREATE ann:1",
    "TS.CREATE ann:2",
    "TS.CREATE all",
    ...rule("all", "ann:3"),
  );
  await client.setUp(...rule("ann:1", "c1"), ...rule("ann:2", "c2"), ...rule("all", "c3"));
  await client.setUp(samples("ann:1", 0, 150), "DEL ann:2");
  await client.node.node.engine.evictAll();
  await untilState(client.node, await erase(client.node, "ann:"), "erased");
  const links = ["c1", "c2", "all"].map(async (key) => `${(await headOf(client, key)).links}`);
  expect(await Promise.all(links)).toEqual(["", "", "c3"]);
  expect(await client.send("TS.GET c1")).toEqual([0, "100"]);
});

test("time series: a migration keeps a rule's state, and refuses to part its series", async () => {
  const cluster = await SearchCluster.open();
  const owner = cluster.ownerOf("{a}");
  const other = (owner + 1) % 2;
  const slots = Array.from({ length: 99 }, (_, n) => `k${n}`).filter(
    (k) => cluster.ownerOf(k) === owner,
  );
  // The engine does not check slots, so this is like a rule from before the slots were divided.
  await cluster.at(owner).setUp(`TS.CREATE ${slots[0]}`, ...rule(slots[0], slots[1]));
  await cluster.at(owner).setUp("TS.CREATE {a}t", ...rule("{a}t", "{a}c", 30_000));
  await cluster.at(owner).setUp(samples("{a}t", 0, 20_000), samples("{a}t", 20_000, 20_000));
  const slotsOf = (...keys: string[]) => keys.map((key) => slotOf(Buffer.from(key))).join();
  await expect(cluster.migrate(owner, other, slotsOf(slots[0]))).rejects.toThrow(/a rule links/);
  await cluster.migrate(owner, other, slotsOf("{a}", slots[0], slots[1]));
  await cluster.at(other).setUp("TS.ADD {a}t 60000 1");
  expect(`${await cluster.at(other).send("TS.RANGE {a}c - +")}`).toBe("0,30000,30000,10000");
  expect((await infoOf(cluster.at(other), "{a}t")).totalSamples).toBe(40_001);
  expect((await infoOf(cluster.at(other), slots[1])).sourceKey).toBe(slots[0]);
});

test("time series: no command creates one below level 6", async () => {
  const { client: source } = await openSearchNode();
  const build = { ...thisBuild, initialLevel: 5 };
  const old = await openTestNode(new MemoryDisk(), {}, { build });
  onTestFinished(() => old.node.close());
  await source.setUp("TS.ADD t 1 1");
  const payload = Buffer.from((await source.send("DUMP t")) as string, "latin1");
  const create = async (): Promise<string> =>
    [
      await old.run("ts.add", "a", "1", "1", "labels", "k", "v"),
      await old.run("eval", "return redis.call('ts.add', KEYS[1], 1, 1)", "1", "b"),
      await old.run("restore", "c", "0", payload),
    ]
      .map((reply) => reply[0])
      .join("");
  expect([await create(), await old.run("dbsize")]).toEqual(["---", ":0\r\n"]);
  await old.node.keys.raiseLevel(fresh(), 6);
  expect(await create()).toBe("::+");
  expect(await new SearchClient(old).send("TS.QUERYINDEX k=v")).toEqual(["a"]);
});
