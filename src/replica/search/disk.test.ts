// Goal: builds and queries read the disk without blocking the main thread, a repeated attempt
// leaves no trace, and a corrupted record affects only its own document.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { corruptValue, rotStore } from "../../node/testing/corruption.ts";
import { MemoryPageCache } from "../../platform/testing/memory-page-cache.ts";
import { pause } from "../../platform/testing/wait.ts";
import { float32, type Plain } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

test("disk: builds, queries and cursors wait for cold records", async () => {
  const { client, disk, restart, replica } = await openSearchNode();
  const write = (_: unknown, n: number) => [
    "HSET",
    `k${n}`,
    "v",
    float32(n),
    "note",
    `${n}`.padEnd(900),
  ];
  await client.setUp(...Array.from({ length: 60 }, write));
  await restart();
  const makeCold = async (): Promise<MemoryPageCache> => {
    await client.node.node.engine.evictAll();
    disk.pageCache = new MemoryPageCache();
    return disk.pageCache;
  };
  await client.send("FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  const caches = [await makeCold()];
  expect(await client.keys("i", "*")).toHaveLength(60);
  caches.push(await makeCold());
  const nearest = await client.keys("i", "*=>[KNN 2 @v $q]", "PARAMS", 2, "q", float32(7.4));
  expect(nearest).toEqual(["k7", "k8"]);
  caches.push(await makeCold());
  const first = await client.send("FT.AGGREGATE i * LOAD 1 @note WITHCURSOR COUNT 30");
  const [page, id] = first as [Plain[], number];
  expect(replica().search.metrics().cursors).toBe(1);
  const [rest] = (await client.send("FT.CURSOR READ i", id)) as [Plain[]];
  const notes = [...page.slice(1), ...rest.slice(1)].map((row) => Number((row as string[])[1]));
  expect(notes).toEqual(Array.from({ length: 60 }, (_, n) => n));
  for (const { blockingReads, fetches } of caches)
    expect([blockingReads, fetches > 0]).toEqual([0, true]);
});

test("disk: queries fail for a corrupted document, until its loss is accepted", async () => {
  const { client, disk, restart } = await openSearchNode();
  await client.setUp("FT.CREATE i SCHEMA t TEXT", "HSET good t word");
  await client.send("HSET bad t", "word ".repeat(1000));
  await client.node.node.engine.checkpoint();
  rotStore(disk);
  await restart();
  expect(await client.send("FT.AGGREGATE i *")).toMatch("STORE_RESULT_INCOMPLETE");
  expect(client.node.alarms).toEqual([expect.stringMatching(/^record-damaged/)]);
  client.node.node.acknowledgeAlarm("store-corrupted");
  expect(await client.keys("i", "word")).toEqual(["good"]);
  await client.setUp("DEL bad", "HSET bad t word");
  expect(await client.keys("i", "word")).toEqual(["bad", "good"]);
});

/** A node that has built its index while the record of "bad", or its page, was corrupted. */
async function builtWithout(part: "key" | "page") {
  const { client, disk } = await openSearchNode();
  // A long name makes the key's own record large, and a long value gets a page.
  const bytes = 7000;
  const bad = part === "key" ? "bad".padEnd(bytes) : "bad";
  const text = part === "key" ? "word" : "word".padEnd(bytes);
  await client.setUp("HSET good t word", "HSET other t x", ["HSET", bad, "t", text]);
  await client.node.node.engine.evictAll();
  const flip = (): void => expect(corruptValue(disk, bytes)).toBe(1);
  flip();
  await client.setUp("FT.CREATE i SCHEMA t TEXT");
  expect(await client.send("FT.SEARCH i word")).toMatch("STORE_RESULT_INCOMPLETE");
  return { client, bad, flip };
}

const parts = ["key", "page"] as const;

test.for(parts)("disk: a document is indexed once its %s can be read again", async (part) => {
  const { client, bad, flip } = await builtWithout(part);
  await pause(2000);
  client.node.node.acknowledgeAlarm("store-corrupted");
  const [, id] = (await client.send("FT.AGGREGATE i * WITHCURSOR COUNT 1")) as [Plain, number];
  await pause(12_000);
  expect(await client.keys("i", "word")).toEqual(["good"]);
  flip();
  await pause(6000);
  expect(await client.keys("i", "word")).toEqual([bad, "good"]);
  expect((await client.info("i")).hash_indexing_failures).toBe(0);
  // A rebuild would have closed the cursor.
  expect(await client.send("FT.CURSOR DEL i", id)).toBe("OK");
});

test("disk: an index that was built before a record was corrupted keeps answering", async () => {
  const { client, disk } = await openSearchNode();
  await client.setUp("FT.CREATE i PREFIX 1 g SCHEMA t TEXT", "HSET good t word");
  await client.setUp(["SET", "bad", "x".repeat(7000)]);
  expect(await client.keys("i", "word")).toEqual(["good"]);
  await client.node.node.engine.evictAll();
  corruptValue(disk, 7000);
  expect(await client.send("KEYS *")).toMatch("STORE_RESULT_INCOMPLETE");
  expect(await client.keys("i", "word")).toEqual(["good"]);
});

test.for(parts)("disk: DD does not succeed while it misses a corrupted %s", async (part) => {
  const { client, bad } = await builtWithout(part);
  await pause(2000);
  client.node.node.acknowledgeAlarm("store-corrupted");
  expect(await client.send("FT.DROPINDEX i DD")).toMatch("STORE_RECORD_DAMAGED");
  await client.setUp(["DEL", bad]);
  await pause(6000);
  await client.setUp("FT.DROPINDEX i DD");
  expect(await client.send("DBSIZE")).toBe(0);
});

test("disk: after a push to a list, each cold hash is indexed with its own fields", async () => {
  const { client } = await openSearchNode();
  const padding = (count: number) => Array.from({ length: count }, (_, n) => [`f${n}`, n]).flat();
  const sizes = Array.from({ length: 40 }, (_, n) => (n % 4 === 0 ? 600 : n));
  await client.setUp(...sizes.map((size, n) => ["HSET", `k${n}`, ...padding(size), "tag", "a"]));
  await client.node.node.checkpoint();
  await client.node.node.engine.evictAll();
  await client.setUp("FT.CREATE i SCHEMA tag TAG", "RPUSH list x");
  expect(await client.keys("i", "@tag:{a}")).toHaveLength(sizes.length);
});
