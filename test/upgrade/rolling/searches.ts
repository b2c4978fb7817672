/**
 * Searches over documents in all groups. Whichever versions compute and merge the parts of a reply,
 * the result must be the same.
 * @module
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../lifecycle/cluster.ts";
import { keyIn } from "./traffic.ts";

const searches = {
  "FT.SEARCH all apple SORTBY n DESC RETURN 1 n LIMIT 0 2": /^8,[^,]+,n,7,[^,]+,n,6$/,
  "FT.SEARCH all *=>[KNN\t2\t@v\t$q] PARAMS 2 q 0AAA RETURN 1 n SORTBY n DIALECT 2":
    /^2,[^,]+,n,0,[^,]+,n,1$/,
  "FT.AGGREGATE all * GROUPBY 1 @c REDUCE SUM 1 @n AS s SORTBY 1 @s":
    /c,c2,s,7,c,c0,s,9,c,c1,s,12$/,
  "FT.AGGREGATE all * GROUPBY 0 REDUCE COUNT_DISTINCT 1 @c AS d": /^1,d,3$/,
  "FT.AGGREGATE all * LOAD 1 @t APPLY @n*2 AS m SORTBY 1 @m LIMIT 1 2": /m,2,t,apples,n,2,m,4$/,
  "FT.INFO all": /num_docs,8,/,
};

export async function addDocuments(cluster: Cluster): Promise<void> {
  const { groups } = cluster;
  const prefixes = groups.map((group) => keyIn(group, "document:"));
  const fields = "t TEXT n NUMERIC c TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
  const create = `FT.CREATE all PREFIX ${groups.length} ${prefixes.join(" ")} SCHEMA ${fields}`;
  await cluster.send(cluster.nodes[0], ...create.split(" "));
  for (let n = 0; n < 8; n++) {
    const group = n % groups.length;
    const write = `HSET ${prefixes[group]}${n} t apples n ${n} c c${n % 3} v ${n}AAA`;
    await cluster.send(await cluster.leaderOf(group), ...write.split(" "));
  }
}

export async function checkSearches(cluster: Cluster): Promise<void> {
  for (const node of cluster.running)
    await cluster.site.eventually(`${node.name} finds the documents`, () =>
      cluster.session(node, async (client) => {
        for (const [line, result] of Object.entries(searches))
          assert.match(String(await client.call(...line.split(" "))), result);
      }),
    );
}
