// Goal: a text of the maximum size is indexed in any script, in slices, and one at a time.
// Method: a node in memory, on which the tests observe the steps of the indexes.
// @module-tag slow
// @module-tag virtual-time
import { expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { indexedBytesMax, VectorArena } from "../../state/search/documents/field-values.ts";
import { SearchIndex } from "../../state/search/index/search-index.ts";
import { float32 } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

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
  const { client, replica } = await openSearchNode();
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
  const text = filler.repeat(indexedBytesMax / Buffer.byteLength(filler) - 1) + word;
  await client.setUp(["HSET", "k", "t", text]);
  await indexed();
  expect(await client.keys("i", word)).toEqual(["k"]);
  expect(Math.max(...steps)).toBeLessThan(20_000_000);
});

test("long texts: too many different words are a failure in any script", async () => {
  const { client, indexed } = await openWith("FT.CREATE i SCHEMA t TEXT");
  await client.setUp(["HSET", "k", "t", `é ${Array.from({ length: 70_000 }, (_, n) => n)}`]);
  await indexed();
  expect(await client.info("i")).toMatchObject({ num_docs: 0, hash_indexing_failures: 1 });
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
