// Goal: what a client has a node compile or index is refused before it is allocated, at every
// feature level, and a node with a catalog that exceeds the limits still starts and serves.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { VectorPage } from "../../state/search/vectors/vector-page.ts";
import { DefinitionMemory } from "./definition-memory.ts";
import { float32, SearchClient, type Word } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

const mebibyte = 1 << 20;
const small = { searchBytesMax: 64 * mebibyte };
const times = <T>(length: number, make: (n: number) => T): T[] =>
  Array.from({ length }, (_, n) => make(n));

/** An expression that counts as this many MiB, but is quick to compile. */
const filterOf = (mebibytes: number): string => `1${" ".repeat(mebibytes * 4096)}`;
const creation = (name: string, mebibytes: number): string[] => [
  ...["FT.CREATE", name, "FILTER", filterOf(mebibytes)],
  ...["SCHEMA", "g", "TAG"],
];
const longPath = `$${".a".repeat(500)}`;
const longFields = (count: number): string[] =>
  times(count, (n) => [longPath, "AS", `f${n}`, "TAG"]).flat();

test.each([1, 2])("memory: a large definition is refused at level %i", async (initialLevel) => {
  const build = { ...thisBuild, initialLevel };
  const node = await openTestNode(new MemoryDisk(), small, { build });
  onTestFinished(() => node.node.close());
  const client = new SearchClient(node);
  expect(await client.send("", ...creation("i", 17))).toMatch(/^-ERR \[SEARCH_TOO_COMPLEX/);
  expect(await node.exec(creation("i", 17))).toMatch(/^-EXECABORT.*SEARCH_TOO_COMPLEX/);
  await client.setUp(creation("i", 9), "FT.ALIASADD alias i");
  expect(await client.send("FT.ALTER alias SCHEMA ADD", ...longFields(30))).toMatch(/TOO_COMPLEX/);
  expect(await client.send("", ...creation("j", 9))).toMatch(/^-OOM \[SEARCH_CATALOG_FULL/);
  expect(await node.exec(creation("j", 4), creation("k", 4))).toMatch(/^-EXECABORT.*CATALOG_FULL/);
  expect(await client.send("", ...creation("i", 9))).toBe("-Index already exists");
  expect(await client.send("FT._LIST")).toEqual(["i"]);
  await client.send("FT.DROPINDEX i");
  expect(await client.send("", ...creation("j", 9))).toBe("OK");
});

test("memory: of concurrent definitions that do not fit, only the oldest is built", async () => {
  const { client, restart } = await openSearchNode(small);
  await client.setUp("HSET k g a", creation("older", 9), creation("newer", 9));
  const results = async () => [await client.keys("older", "*"), await client.keys("newer", "*")];
  const onlyOlder = [["k"], expect.stringContaining("SEARCH_INDEX_DISCARDED")];
  expect(await results()).toEqual(onlyOlder);
  await restart();
  expect(await results()).toEqual(onlyOlder);
  const { settings } = client.node.node.engine;
  settings.set("search-bytes-max", String(128 * mebibyte));
  expect(await results()).toEqual([["k"], ["k"]]);
  settings.set("search-bytes-max", String(small.searchBytesMax));
  expect(await results()).toEqual(onlyOlder);
  await client.send("FT.DROPINDEX older");
  expect(await client.keys("newer", "*")).toEqual(["k"]);
});

test("memory: an oversized definition from an earlier release fails alone", async () => {
  const { client, restart, replica } = await openSearchNode(small);
  const unchecked = vi.spyOn(DefinitionMemory.prototype, "admit").mockReturnValue();
  await client.setUp("HSET k g a", creation("large", 20)).finally(() => unchecked.mockRestore());
  await restart();
  expect(await client.keys("large", "*")).toMatch(/SEARCH_TOO_COMPLEX/);
  expect(await client.send("FT.EXPLAIN large *")).toMatch(/SEARCH_TOO_COMPLEX/);
  expect(String((await client.info("large"))["Index Errors"])).toContain("OOM failure");
  expect(client.node.alarms).toEqual([expect.stringMatching(/^search-index-discarded/)]);
  expect(replica().search.metrics()).toMatchObject({ discarded: 1, bytes: 0 });
  await client.setUp(creation("other", 1));
  expect(await client.keys("other", "*")).toEqual(["k"]);
  expect(replica().search.metrics().bytes).toBeGreaterThan(mebibyte);
  expect(await client.send("FT.DROPINDEX large")).toBe("OK");
});

test("memory: one document cannot allocate more than the limit", async () => {
  const { client } = await openSearchNode({ searchBytesMax: 4 * mebibyte });
  const field = (n: number) => `v AS v${n} VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`;
  const filledPages = vi.spyOn(VectorPage.prototype, "put");
  onTestFinished(() => filledPages.mockRestore());
  await client.setUp(`FT.CREATE i SCHEMA ${times(100, field).join(" ")}`);
  await client.setUp(["HSET", "k", "v", float32(1)]);
  expect(await client.keys("i", "*")).toMatch(/SEARCH_INDEX_DISCARDED/);
  expect(filledPages.mock.calls.length).toBeLessThan(16);
  expect(client.node.alarms).toHaveLength(1);
});

test("memory: the unused memory of many indexes is freed", { tags: "slow" }, async () => {
  const { client, replica } = await openSearchNode({ searchBytesMax: 16 * mebibyte });
  for (let n = 0; n < 10; n++) {
    const keys = times(700, (at) => `${n}:${at}`.padEnd(8000, "k"));
    await client.setUp(`FT.CREATE i${n} PREFIX 1 ${n}: SCHEMA g TAG`);
    await client.setUp(...keys.map((key) => ["HSET", key, "g", "a"]));
    expect(await client.send(`FT.SEARCH i${n} * LIMIT 0 0`)).toEqual([700]);
    await client.setUp(...keys.map((key) => ["DEL", key]));
    expect(await client.keys(`i${n}`, "*")).toEqual([]);
  }
  expect(replica().search.metrics().bytes).toBeLessThan(40 * mebibyte);
});

const parameter = ["PARAMS", 2, "p", "a".repeat(500_000), "DIALECT", 2];

test.for<[string, string, Word[]]>([
  ["words", "FT.SEARCH i", ["x ".repeat(120_000)]],
  ["a phrase", "FT.SEARCH i", [`"${"x ".repeat(120_000)}"`]],
  ["tags", "FT.EXPLAIN i", [`@g:{${"x|".repeat(120_000)}x}`]],
  ["patterns", "FT.SEARCH i", ["w'$p' ".repeat(3), ...parameter]],
  ["parameters", "FT.SEARCH i", ["$p ".repeat(40), ...parameter]],
  ["RETURN", "FT.SEARCH i * RETURN 100", times(100, () => longPath)],
  ["LOAD", "FT.AGGREGATE i * LOAD 100", times(100, () => longPath)],
  ["expressions", "FT.AGGREGATE i *", times(17, () => ["FILTER", filterOf(1)]).flat()],
])("memory: a query is too complex with %s", { tags: "slow" }, async ([, line, words]) => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i ON JSON SCHEMA $.t AS t TEXT $.g AS g TAG");
  expect(await client.send(line, ...words)).toMatch(/^-ERR \[SEARCH_TOO_COMPLEX/);
});

test("memory: large catalogs and queries of applications fit", { tags: "slow" }, async () => {
  const { client } = await openSearchNode({ searchBytesMax: 256 * mebibyte });
  const fields = times(40, (n) => `$.metadata.field_${n} AS f${n} TAG`).join(" ");
  await client.setUp(...times(256, (n) => `FT.CREATE i${n} ON JSON SCHEMA ${fields}`));
  const ids = times(40_000, (n) => `550e8400\\-e29b\\-41d4\\-a716\\-${446655440000 + n}`);
  expect(await client.keys("i255", `@f0:{${ids.join("|")}}`)).toEqual([]);
});

test("memory: many short parameters count towards the size of a cursor", async () => {
  const { client } = await openSearchNode({ searchBytesMax: 4 * mebibyte });
  await client.setUp("FT.CREATE i SCHEMA g TAG", "HSET a g x", "HSET b g y");
  const pairs = times(5000, (n) => [n, ""]).flat();
  const reply = await client.send("FT.AGGREGATE i * WITHCURSOR COUNT 1 PARAMS 10000", ...pairs);
  expect(reply).toMatch(/^-OOM/);
});

test("memory: empty indexes that were built together no longer count as new", async () => {
  const { client, replica } = await openSearchNode();
  await client.setUp(...times(3, (n) => `FT.CREATE i${n} SCHEMA g TAG`));
  for (let n = 0; n < 3; n++) await client.keys(`i${n}`, "*");
  expect(replica().search.metrics()).toMatchObject({ ready: 3, building: 0 });
});
