// Goal: builds, backlogs, expensive queries and a lack of memory affect only their own index, and
// never produce a partial answer.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { Budget } from "../../state/keyspace/budget.ts";
import { DocumentTable } from "../../state/search/index/document-table.ts";
import { Indexer } from "./indexer.ts";
import { float32, type Plain, SearchClient, type Word } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

const mebibyte = 1 << 20;
const times = <T>(length: number, make: (n: number) => T): T[] =>
  Array.from({ length }, (_, n) => make(n));

/** A document whose 500 words occur nowhere else. It takes about 40 KB in an index. */
const wordy = (key: string): Word[] => [
  "HSET",
  key,
  "t",
  times(500, (n) => `w${key.replace(":", "")}x${n}`).join(" "),
];

/** Stops all indexing until the returned function is called. */
function stallIndexing(): () => void {
  const spy = vi.spyOn(Indexer.prototype, "advance").mockReturnValue(0);
  return () => spy.mockRestore();
}

test("limits: a query waits for a long build, while other commands run", {
  tags: "slow",
}, async () => {
  const { client, restart } = await openSearchNode();
  await client.setUp(...times(3000, (n) => ["HSET", `k:${n}`, "g", n % 3]));
  await client.send("FT.CREATE i PREFIX 1 k: SCHEMA g TAG");
  // The build must not finish while the test is still waiting for the restart.
  const resume = stallIndexing();
  await restart().finally(resume);
  expect(client.node.node.status().rebuildsSearch).toBe(true);
  const order: string[] = [];
  const query = client.send("FT.SEARCH i @g:{1} LIMIT 0 0").finally(() => order.push("query"));
  const info = await client.info("i");
  expect(info.indexing).toBe(1);
  expect(Number(info.percent_indexed)).toBeLessThan(1);
  await client.send("EXISTS k:1").finally(() => order.push("read"));
  // An index that is created during a pass joins it halfway.
  await client.send("FT.CREATE late PREFIX 1 k: SCHEMA g NUMERIC");
  expect(await query).toEqual([1000]);
  expect(order).toEqual(["read", "query"]);
  expect(await client.send("FT.SEARCH late * LIMIT 0 0")).toEqual([3000]);
  expect(await client.info("i")).toMatchObject({ indexing: 0, percent_indexed: 1 });
  expect(client.node.node.status().rebuildsSearch).toBeUndefined();
});

test("limits: a query fails with LOADING if the index stays behind", async () => {
  const { client, replica } = await openSearchNode();
  await client.send("FT.CREATE i SCHEMA g TAG");
  await client.keys("i", "*");
  const { scheduler } = replica().node;
  const delay = scheduler.delay.bind(scheduler);
  const shortened = vi
    .spyOn(scheduler, "delay")
    .mockImplementation((ms, signal) => delay(ms === 5000 ? 1 : ms, signal));
  const resume = stallIndexing();
  try {
    await client.send("HSET k g a");
    expect(await client.keys("i", "*")).toMatch(/^-LOADING \[SEARCH_INDEX_LOADING\]/);
    expect(await client.node.exec(["FT.SEARCH", "i", "*"])).toMatch(/^\*1\r\n-LOADING/);
  } finally {
    resume();
    shortened.mockRestore();
  }
  expect(await client.keys("i", "*")).toEqual(["k"]);
});

test("limits: a query in a transaction sees exactly the writes before it", async () => {
  const { client } = await openSearchNode();
  const count = ["FT.SEARCH", "i", "@g:{a}", "LIMIT", "0", "0"];
  const create = ["FT.CREATE", "i", "SCHEMA", "g", "TAG"];
  const reply = await client.node.exec(
    create,
    count,
    ["HSET", "k", "g", "a"],
    count,
    ["DEL", "k"],
    count,
  );
  expect(reply.replaceAll("\r\n", " ")).toBe("*6 +OK *1 :0 :1 *1 :1 :1 *1 :0 ");
});

test("limits: a long backlog delays only the writes to its own prefixes", async () => {
  const { client, pass, replica } = await openSearchNode();
  await client.send("FT.CREATE i PREFIX 1 k: SCHEMA t TEXT");
  await client.keys("i", "*");
  await client.setUp(...times(100, (n) => wordy(`k:${n}`)));
  const query = client.keys("i", "*");
  pass(2000);
  void client.info("i");
  expect(replica().search.restrictsWrites).toBe(true);
  const delayed = client
    .send("HSET k:late t word")
    .then(() => replica().search.metrics().documents);
  const proposed = replica().proposer.writes;
  void client.send("HSET other t word");
  expect([proposed, replica().proposer.writes]).toEqual([0, 1]);
  expect(await delayed).toBeGreaterThanOrEqual(100);
  await query;
});

test("limits: queries end at their timeout, which TIMEOUT raises up to a cap", async () => {
  const { client } = await openSearchNode({ searchTimeout: 1, searchTimeoutMax: 5 });
  await client.setUp("FT.CREATE i SCHEMA t TEXT", ...times(20, (n) => wordy(`k:${n}`)));
  const timedOut = (ms: number) =>
    expect.stringContaining(`timeout allows (the limit was ${ms} ms)`);
  const infixes = (count: number): string => times(count, (n) => `*q${n}*`).join("|");
  expect(await client.keys("i", infixes(2))).toEqual(timedOut(1));
  expect(await client.keys("i", infixes(2), "TIMEOUT", 0)).toEqual([]);
  expect(await client.keys("i", infixes(50), "TIMEOUT", 60_000)).toEqual(timedOut(5));
  const doubling = times(40, () => ["APPLY", 'format("%s%s", @t, @t)', "AS", "t"]).flat();
  expect(await client.send("FT.AGGREGATE i *", ...doubling)).toEqual(timedOut(1));
  for (const nested of ["(".repeat(3000), "-".repeat(3000)])
    expect(await client.keys("i", nested, "TIMEOUT", 0)).toMatch(/levels of nesting/);
});

test("limits: a new index that does not fit fails alone, until there is room", async () => {
  const { client } = await openSearchNode({ searchBytesMax: mebibyte });
  await client.setUp(
    "FT.CREATE small PREFIX 1 k: SCHEMA g TAG",
    ...times(40, (n) => wordy(`k:${n}`)),
  );
  await client.keys("small", "*");
  await client.send("FT.CREATE large PREFIX 1 k: SCHEMA t TEXT");
  expect(await client.keys("large", "*")).toMatch(/^-ERR \[SEARCH_INDEX_DISCARDED\]/);
  expect(client.node.alarms).toEqual([expect.stringMatching(/^search-index-discarded/)]);
  expect(await client.send("HSET k:new g a")).toBe(1);
  expect(await client.keys("small", "@g:{a}")).toEqual(["k:new"]);
  client.node.node.engine.settings.set("search-bytes-max", String(16 * mebibyte));
  expect(await client.keys("large", "*")).toHaveLength(41);
});

test("limits: near the memory limit, only writes that add to an index are refused", async () => {
  const { client, replica } = await openSearchNode({ searchBytesMax: 16 * mebibyte });
  await client.setUp("FT.CREATE i PREFIX 1 k: SCHEMA t TEXT", ...times(40, (n) => wordy(`k:${n}`)));
  await client.keys("i", "*");
  const { settings } = client.node.node.engine;
  const { bytes } = replica().search.metrics();
  settings.set("search-bytes-max", String(bytes + 1000));
  expect(await client.keys("i", "*")).toHaveLength(40);
  const full = /^-OOM \[SEARCH_MEMORY_FULL\]/;
  expect(await client.send("HSET k:new t word")).toMatch(full);
  expect(await client.send("EVAL 'return 1' 1 k:1")).toMatch(full);
  expect(await client.node.exec(["HSET", "k:new", "t", "word"])).toMatch(/^-EXECABORT.*OOM/);
  expect(await client.send("HSET other t word")).toBe(1);
  expect(await client.send("DEL", ...times(20, (n) => `k:${n}`))).toBe(20);
  expect(await client.send("HSET k:new t word")).toBe(1);
  expect(await client.keys("i", "*")).toHaveLength(21);
});

test("limits: after a restart, an oversized index does not displace an older one", async () => {
  const { client, restart } = await openSearchNode({ searchBytesMax: 4 * mebibyte });
  await client.setUp(
    "FT.CREATE old PREFIX 1 k: SCHEMA t TEXT",
    ...times(60, (n) => wordy(`k:${n}`)),
  );
  expect(await client.keys("old", "*")).toHaveLength(60);
  await client.send("FT.CREATE recent PREFIX 1 k: SCHEMA t TEXT NOSTEM");
  await restart();
  expect(await client.keys("old", "*")).toHaveLength(60);
  expect(await client.keys("recent", "*")).toMatch(/SEARCH_INDEX_DISCARDED/);
});

test("limits: a document with a wrong value fails alone, and raises no alarm", async () => {
  const { client } = await openSearchNode({ valueBytesMax: 8 * mebibyte });
  await client.setUp(
    "FT.CREATE i SCHEMA a TEXT b TEXT NOINDEX n NUMERIC p GEO",
    ["HSET", "unindexed", "b", "x".repeat(2 * mebibyte), "c", "x".repeat(2 * mebibyte)],
    "HSET number n 12abc",
    "HSET point p 200,0",
  );
  expect(await client.keys("i", "*")).toEqual(["unindexed"]);
  expect((await client.info("i")).hash_indexing_failures).toBe(2);
  await client.send("HSET number n 12");
  expect(await client.info("i")).toMatchObject({ num_docs: 2, hash_indexing_failures: 1 });
  expect(client.node.alarms).toEqual([]);
});

test("limits: a log entry does not copy all its keys into each of many indexes", async () => {
  const { client } = await openSearchNode();
  const keys = times(100, (n) => `${n}`.padStart(20_000, "k"));
  await client.setUp(...times(12, (n) => `FT.CREATE i${n} PREFIX 1 k SCHEMA g TAG`));
  for (let n = 0; n < 12; n++) await client.keys(`i${n}`, "*");
  const resume = stallIndexing();
  const enqueued = vi.spyOn(DocumentTable.prototype, "enqueue");
  await client.setUp(...keys.map((key) => ["HSET", key, "g", "a"])).finally(resume);
  const { length } = enqueued.mock.calls;
  enqueued.mockRestore();
  expect(length).toBeLessThan(600);
  await client.send("DEL", keys[99]);
  for (const index of ["i0", "i11"])
    expect(await client.send("FT.SEARCH", index, "@g:{a}", "LIMIT", 0, 0)).toEqual([99]);
});

test("limits: the unused rows of vector fields count as used memory", async () => {
  const { client } = await openSearchNode({ searchBytesMax: 4 * mebibyte });
  const field = (n: number) => `v AS v${n} VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`;
  await client.setUp(["HSET", "k", "v", float32(1)]);
  await client.send(`FT.CREATE i SCHEMA ${times(32, field).join(" ")}`);
  expect(await client.keys("i", "*")).toMatch(/SEARCH_INDEX_DISCARDED/);
});

test("limits: the parameters and expressions of a cursor count as its memory", async () => {
  const { client } = await openSearchNode({ searchBytesMax: 4 * mebibyte });
  await client.setUp("FT.CREATE i SCHEMA g TAG", "HSET a g x", "HSET b g y");
  const open = (...more: Word[]) => client.send("FT.AGGREGATE i * WITHCURSOR COUNT 1", ...more);
  expect(await open("PARAMS", 2, "p", "x".repeat(500_000))).toMatch(/^-OOM/);
  expect(await open("FILTER", `${"1+".repeat(2500)}1`)).toMatch(/^-OOM/);
  expect(await open("FILTER", "1+1")).toHaveLength(2);
});

test("limits: nested proximity clauses pay for the clauses that they visit", async () => {
  const { client } = await openSearchNode({ searchTimeout: 3 });
  await client.send("FT.CREATE i SCHEMA t TEXT");
  const query = `${"(".repeat(100)}${"-* ".repeat(500)}${"-* )=>{$slop:1}".repeat(100)}`;
  expect(await client.keys("i", query.replaceAll("=>{$slop:1}", ""))).toEqual([]);
  expect(await client.keys("i", query)).toMatch(/SEARCH_TIMED_OUT/);
});

test("limits: a query pays for the indexes that it has to set up again", async () => {
  const { client } = await openSearchNode();
  const fields = times(500, (n) => `f${n} TAG`).join(" ");
  await client.setUp(`FT.CREATE wide SCHEMA ${fields}`, "FT.CREATE i SCHEMA g TAG");
  const paid = vi.spyOn(Budget.prototype, "pay");
  const round = [
    ["SWAPDB", "0", "1"],
    ["FT.SEARCH", "i", "*"],
  ];
  await client.node.exec(...round, ...round);
  const large = paid.mock.calls.filter(([units]) => units >= 1_000_000);
  paid.mockRestore();
  expect(large).toHaveLength(2);
});

test("limits: a build leaves the cache as it is", async () => {
  const { client, restart, replica } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCHEMA g TAG",
    ...times(200, (n) => ["HSET", `k:${n}`, "g", "a"]),
  );
  await restart();
  expect(await client.keys("i", "@g:{a}")).toHaveLength(200);
  expect(replica().databases.resident.entries.count).toBeLessThan(20);
});

test("limits: a command cannot have any number of options", async () => {
  const { client } = await openSearchNode();
  const options = times(60_000, () => "NOCONTENT");
  expect(await client.send("FT.SEARCH i *", ...options)).toMatch(/too many options/);
});

test("limits: expired documents come back if the clock is set back", async () => {
  const { client, pass } = await openSearchNode();
  client.node.node.engine.attach({ pausesExpiry: true });
  await client.setUp("FT.CREATE i SCHEMA g TAG", "HSET k g a", "EXPIRE k 3600");
  pass(7_200_000);
  await until(async () => (await client.send("EXISTS k")) === 0);
  expect(await client.keys("i", "*")).toEqual([]);
  pass(-7_200_000);
  await until(async () => (await client.send("EXISTS k")) === 1);
  expect(await client.keys("i", "*")).toEqual(["k"]);
});

test("DD: deletes the indexed documents, except those that change meanwhile", async () => {
  const { client } = await openSearchNode();
  await client.setUp(...times(1200, (n) => ["HSET", `k:${n}`, "n", n]));
  await client.setUp(
    "FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC",
    "HSET k:bad n text",
    "SET k:text 1",
  );
  expect(await client.node.exec(["FT.DROPINDEX", "i", "DD"])).toMatch(/^-EXECABORT.*DD/);
  await client.keys("i", "*");
  const changed = client.send("HSET k:7 n 0");
  expect(await client.send("FT.DROPINDEX i DD")).toBe("OK");
  await changed;
  expect(((await client.send("KEYS *")) as Plain[]).sort()).toEqual(["k:7", "k:bad", "k:text"]);
  expect(await client.send("FT._LIST")).toEqual([]);
});

test("DD: deletes nothing if the index has been replaced in the meantime", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i PREFIX 1 a: SCHEMA g TAG", "HSET a:1 g x");
  await client.keys("i", "*");
  const replaced = client.setUp("FT.DROPINDEX i", "FT.CREATE i PREFIX 1 b: SCHEMA g TAG");
  expect(await client.send("FT.DROPINDEX i DD")).toMatch(/^-ERR the index changed/);
  await replaced;
  expect([await client.send("EXISTS a:1"), await client.send("FT._LIST")]).toEqual([1, ["i"]]);
});

test("limits: indexes exist only in database 0", async () => {
  const { client } = await openSearchNode();
  const other = new SearchClient(client.node, null, 1);
  const create = "FT.CREATE i SCHEMA g TAG";
  expect(await other.send(create)).toBe("-Cannot create index on db != 0");
  await client.send(create);
  await other.send("FLUSHDB");
  expect(await client.send("FT._LIST")).toEqual(["i"]);
  await client.send("FLUSHDB");
  expect(await client.send("FT._LIST")).toEqual([]);
});
