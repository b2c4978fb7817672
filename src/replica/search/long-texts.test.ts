// Goal: a long text is indexed in any script, in slices, and one at a time. One that is too long
// is still found by its other fields, and reported.
// Method: a node in memory, on which the tests observe the steps of the indexes.
// @module-tag slow
// @module-tag virtual-time
import { expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { ServerGroup } from "../../servers/net/testing/server-group.ts";
import { indexedBytesMin, VectorArena } from "../../state/search/documents/field-values.ts";
import { SearchIndex } from "../../state/search/index/search-index.ts";
import { float32 } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

/** Leaves the least room for a document. */
const searchBytesMax = 64 << 20;
const sentence = "今天北京的天气很好";
const longText = sentence.repeat(2000);

function afterEachStep(observe: (index: SearchIndex, units: number) => void): void {
  const { indexNext } = SearchIndex.prototype;
  const spy = vi.spyOn(SearchIndex.prototype, "indexNext");
  spy.mockImplementation(function (this: SearchIndex, reader) {
    const units = indexNext.call(this, reader);
    observe(this, units);
    return units;
  });
  onTestFinished(() => spy.mockRestore());
}

async function openWith(...lines: string[]) {
  const { client, replica } = await openSearchNode({ valueBytesMax: 8 << 20, searchBytesMax });
  await client.setUp(...lines);
  await until(() => replica().search.metrics().ready === lines.length);
  return { client, indexed: () => until(() => replica().search.metrics().backlog === 0) };
}

test.for([
  [sentence, "公园"],
  ["я и ты ", "книга"],
])("long texts: the word after a mebibyte of %s is found", async ([filler, word]) => {
  const { client, indexed } = await openWith("FT.CREATE i SCHEMA t TEXT");
  const steps: number[] = [];
  afterEachStep((_, units) => steps.push(units));
  const text = filler.repeat(indexedBytesMin / Buffer.byteLength(filler) - 1) + word;
  await client.setUp(["HSET", "k", "t", text]);
  await indexed();
  expect(await client.keys("i", word)).toEqual(["k"]);
  expect(Math.max(...steps)).toBeLessThan(20_000_000);
});

const numbered = (count: number, separator = " "): string =>
  Array.from({ length: count }, (_, n) => `w${n}`).join(separator);

test("long texts: many different words are added and removed in short steps", async () => {
  const { client, indexed } = await openWith("FT.CREATE i SCHEMA t TEXT g TAG");
  client.node.node.engine.settings.set("search-bytes-max", String(2 ** 30));
  const steps: number[] = [];
  afterEachStep((_, units) => steps.push(units));
  await client.setUp(["HSET", "k", "t", numbered(200_000), "g", numbered(80_000, ",")]);
  await indexed();
  for (const query of ["w0", '"w199998 w199999"', "@g:{w79999}"])
    expect(await client.keys("i", query), query).toEqual(["k"]);
  expect(await client.info("i")).toMatchObject({ num_terms: 200_000, hash_indexing_failures: 0 });
  await client.setUp("HSET k t other");
  expect([await client.keys("i", "w7"), await client.keys("i", "other")]).toEqual([[], ["k"]]);
  await client.setUp("DEL k");
  await indexed();
  expect(await client.info("i")).toMatchObject({ num_docs: 0, num_records: 0 });
  expect(Math.max(...steps)).toBeLessThan(25_000_000);
  expect(client.node.alarms).toEqual([]);
});

test.for([
  ["HASH", "bytes", `first ${"filler ".repeat(200_000)}last`],
  ["HASH", "words", `first ${numbered(100_000)} last`],
  ["JSON", "bytes", `first ${"filler ".repeat(200_000)}last`],
])("long texts: a %s with too many %s is indexed in part", async ([type, , text]) => {
  const path = (name: string) => (type === "JSON" ? `$.${name} AS ${name}` : name);
  const { client, indexed } = await openWith(
    `FT.CREATE i ON ${type} SCHEMA ${path("t")} TEXT ${path("g")} TAG ${path("u")} TEXT`,
  );
  const fields = { t: text, g: "ada", u: "title" };
  await client.setUp(
    type === "JSON"
      ? ["JSON.SET", "k", "$", JSON.stringify(fields)]
      : ["HSET", "k", ...Object.entries(fields).flat()],
  );
  await indexed();
  for (const query of ["first", "@g:{ada}", "title"])
    expect(await client.keys("i", query), query).toEqual(["k"]);
  for (const query of ["last", "fil|fill|fille"]) expect(await client.keys("i", query)).toEqual([]);
  expect(await client.info("i")).toMatchObject({ num_docs: 1, hash_indexing_failures: 1 });
  expect(client.node.alarms).toEqual([expect.stringMatching(/^search-document-incomplete/)]);
  client.node.node.engine.settings.set("search-bytes-max", String(2 ** 30));
  expect(await client.keys("i", "last")).toEqual(["k"]);
  expect((await client.info("i")).hash_indexing_failures).toBe(0);
});

test("long texts: RESP3 replies warn for as long as a document is indexed in part", async () => {
  const client = await (await ServerGroup.open()).clientWith(0, "hello 3");
  await client.call(
    `config set search-bytes-max ${searchBytesMax}; ft.create i schema a tag b tag`,
  );
  const text = "tag,".repeat(200_000);
  const warnings = async (): Promise<number> =>
    (await client.call("ft.search i * nocontent; ft.aggregate i *")).split("too large").length - 1;
  await client.call(`hset k a ${text}`);
  expect(await warnings()).toBe(0);
  await client.call(`hset k b ${text}`);
  expect(await warnings()).toBe(2);
  await client.call("hdel k a");
  expect(await warnings()).toBe(0);
});

test("long texts: a key that returns while its document is being removed is indexed", async () => {
  const { client, indexed } = await openWith("FT.CREATE i SCHEMA t TEXT");
  await client.setUp(["HSET", "k", "t", numbered(60_000)]);
  await indexed();
  let isRemoving = false;
  afterEachStep(({ isSplitting }) => {
    isRemoving ||= isSplitting;
  });
  await client.setUp("DEL k");
  await until(() => isRemoving);
  await client.setUp("HSET k t again");
  expect([await client.keys("i", "again"), await client.keys("i", "w7")]).toEqual([["k"], []]);
});

test("long texts: a document that changes between two slices is read again", async () => {
  const { client, indexed } = await openWith("FT.CREATE i SCHEMA t TEXT");
  const backlogs: number[] = [];
  afterEachStep(({ isSplitting, documents }) => {
    if (!isSplitting) backlogs.push(documents.backlogLength);
    else if (backlogs.length === 1) documents.enqueue(documents.nextQueued as number);
  });
  await client.setUp(["HSET", "k", "t", longText]);
  await indexed();
  // The quick attempt and the first complete one both leave it in the backlog.
  expect(backlogs.slice(0, 2)).toEqual([1, 1]);
  expect(await client.keys("i", "天气")).toEqual(["k"]);
});

test("long texts: indexes split one document at a time, which keeps its vector", async () => {
  const names = ["a", "b", "c"];
  const schema = "t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
  const { client, indexed } = await openWith(
    ...names.map((name) => `FT.CREATE ${name} PREFIX 1 ${name} SCHEMA ${schema}`),
  );
  const splitting = new Set<SearchIndex>();
  let mostAtOnce = 0;
  afterEachStep((index) => {
    if (index.isSplitting) splitting.add(index);
    else splitting.delete(index);
    mostAtOnce = Math.max(mostAtOnce, splitting.size);
    new VectorArena().take(2).fill(-100);
  });
  await client.setUp(...names.map((name) => ["HSET", name, "t", longText, "v", float32(1, 2)]));
  await indexed();
  expect(mostAtOnce).toBe(1);
  const near = ["@v:[VECTOR_RANGE 1 $v]", "PARAMS", 2, "v", float32(1, 2), "DIALECT", 2] as const;
  for (const name of names) expect(await client.keys(name, ...near)).toEqual([name]);
});
