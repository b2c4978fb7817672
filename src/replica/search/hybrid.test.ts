// Goal: FT.HYBRID fuses the two rankings by its formulas, in one group and in several.
// Method: four documents whose text scores and distances are known.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { fieldsOf, float32, type Plain, type SearchClient } from "./testing/client.ts";
import { SearchCluster } from "./testing/groups.ts";
import { openSearchNode } from "./testing/rig.ts";

const create = `FT.CREATE i SCHEMA t TEXT n NUMERIC
  v VECTOR SVS-VAMANA 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 COMPRESSION LVQ8`;
/** DISMAX gives them the scores 0 to 3, and their distances are 0, 1, 4 and 9. */
const documents = [..."abcd"].map((key, n) => [
  "HSET",
  key,
  "t",
  "cat ".repeat(n),
  "n",
  n,
  "v",
  float32(n),
]);
const start = "FT.HYBRID i SEARCH cat SCORER DISMAX YIELD_SCORE_AS text VSIM @v $q";

async function expectFusion(client: SearchClient): Promise<void> {
  const rows = async (options: string) => {
    const reply = await client.send(`${start} ${options} PARAMS 2 q`, float32(0));
    expect(reply).toContain("total_results");
    return (fieldsOf(reply).results as Plain[]).map(fieldsOf);
  };
  expect(await rows("KNN 2 K 2 COMBINE RRF 2 CONSTANT 1 LIMIT 0 1")).toEqual([
    { __key: "b", __score: (1 / 3 + 1 / 4).toFixed(12), text: "1" },
  ]);
  const named = await rows("COMBINE RRF 2 YIELD_SCORE_AS both");
  expect(Object.keys(named[0]).sort()).toEqual(["__key", "both", "text"]);
  const cursors = fieldsOf(await client.send(`${start} WITHCURSOR COUNT 1 PARAMS 2 q`, float32(0)));
  for (const [name, key] of [
    ["SEARCH", "d"],
    ["VSIM", "a"],
    ["SEARCH", "c"],
  ])
    expect(String(await client.send(`FT.CURSOR READ i ${cursors[name]}`))).toContain(
      `__key,${key}`,
    );
  const linear = "COMBINE LINEAR 8 ALPHA 1 BETA 10 WINDOW 2 YIELD_SCORE_AS sum LOAD 1 @n";
  expect(await rows(`RANGE 2 RADIUS 9 FILTER "@n:[1 9]" YIELD_SCORE_AS near ${linear}`)).toEqual([
    { n: "1", near: "0.5", sum: "5" },
    { n: "2", near: "0.2", text: "2", sum: "4" },
    { n: "3", text: "3", sum: "3" },
  ]);
  expect(await rows("LOAD 1 @n FILTER @n<3 GROUPBY 0 REDUCE SUM 1 @text AS s")).toEqual([
    { s: "3" },
  ]);
}

test("hybrid: ranks and scores are fused, and then pass through the steps", async () => {
  const { client } = await openSearchNode();
  await client.setUp(create, ...documents);
  await expectFusion(client);
  const invalid = [
    "KNN 2 EF_RUNTIME 5",
    "KNN 1 K",
    "YIELD_SCORE_AS text",
    "COMBINE RRF 2 ALPHA 1",
    'FILTER "*=>[KNN 1 @v $q]"',
  ];
  for (const options of invalid)
    expect(await client.send(`${start} ${options} PARAMS 2 q`, float32(0)), options).toMatch(/^-/);
});

test("hybrid: several groups rank their documents together", { tags: "slow" }, async () => {
  const cluster = await SearchCluster.open();
  await cluster.at(0).setUp(create);
  for (const words of documents) await cluster.route(words);
  expect(new Set(documents.map(([, key]) => cluster.ownerOf(key))).size).toBe(2);
  await expectFusion(cluster.at(1));
});
