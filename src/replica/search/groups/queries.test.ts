// Goal: in a cluster with several groups, any node answers a query as if it had all documents, also
// while slots migrate and leaders change. It fails rather than return a partial or doubled answer.
// Method: the same documents go into the cluster and into a single node. Matches are compared with
// a plain evaluation, and whole replies with those of the single node.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { leaderOf } from "../../../cluster/testing/nodes.ts";
import { runSeed, sized } from "../../../platform/testing/sized.ts";
import { pause, until } from "../../../platform/testing/wait.ts";
import { ScanQueue } from "../scan-queue.ts";
import { fieldsOf, float32, type Plain, SearchClient, type Word } from "../testing/client.ts";
import { SearchCluster } from "../testing/groups.ts";
import { queryVector, RandomData, readDocuments, schemas } from "../testing/model.ts";
import { openSearchNode } from "../testing/rig.ts";

const schema = `FT.CREATE i PREFIX 1 d: PAYLOAD_FIELD p SCORE_FIELD s SCHEMA n NUMERIC g TAG
  name TEXT SORTABLE body TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2`;
const oneLine = (text: string): string => text.replace(/\s+/g, " ");

/** The numbers, names, scores and distances are distinct, so no order depends on a tie. */
function documentOf(n: number): Word[] {
  const text = ["name", `${n % 2 ? "N" : "n"}${(n * 7919) % 10_007}`, "body", `word${n % 3} all`];
  const values = ["n", n, "s", (n + 1) / 4096, "p", `p${n}`, "v", float32((n * 37) % 2003)];
  return ["HSET", `d:${n}`, ...text, ...values, ...(n % 11 ? ["g", `g${n % 5}`] : [])];
}

async function openWithDocuments(count: number) {
  const cluster = await SearchCluster.open();
  const writes = Array.from({ length: count }, (_, n) => documentOf(n));
  await cluster.at(1).setUp(oneLine(schema));
  await Promise.all(writes.map((words) => cluster.route(words)));
  return { cluster, writes };
}

/** Reads a cursor to its end, alternating between the clients. @returns its rows. */
async function drain(clients: SearchClient[], first: Plain, between = async () => {}) {
  const rows: Plain[] = [];
  for (let reply = first, n = 0; ; n++) {
    expect(reply).toBeInstanceOf(Array);
    const [page, id] = reply as [Plain[], number];
    rows.push(...page.slice(1));
    if (id === 0) return rows;
    await between();
    reply = await clients[n % clients.length].send("FT.CURSOR READ i", id);
  }
}

test("groups: matches equal a plain evaluation, from every node", { tags: "slow" }, async () => {
  const cluster = await SearchCluster.open();
  const data = new RandomData(runSeed());
  await cluster.at(0).setUp(...schemas);
  for (let n = 0; n < 120; n++) await cluster.route(data.write(`${data.pick(["h", "j"])}:${n}`));
  cluster.followers.push(await cluster.clusters[1].open("follower"));
  const clients = [...cluster.nodes, ...cluster.followers].map((node) => new SearchClient(node));
  for (const index of ["h", "j"]) {
    const stored = await Promise.all([0, 1].map((n) => readDocuments(cluster.at(n), index)));
    const documents = stored.flatMap((each) => [...each]);
    expect(stored.map(({ size }) => size > 10)).toEqual([true, true]);
    for (let n = 0; n < sized(30, 3000); n++) {
      const query = data.query();
      const expected = documents.filter(([, each]) => query.matches(each)).map(([key]) => key);
      const found = await data.pick(clients).keys(index, query.text, ...queryVector);
      expect(found, `seed ${runSeed()}, ${index}: ${query.text}`).toEqual(expected.sort());
    }
  }
});

const knn = "'@n:[100 +inf]=>[KNN 9 @v $q AS d]'";
const range = "'@v:[VECTOR_RANGE 400 $q]=>{$yield_distance_as: d}'";
const statistics = ["SUM", "MIN", "MAX", "AVG", "STDDEV"].map((name) => `REDUCE ${name} 1 @n`);
const queries = [
  "SEARCH i * SORTBY n LIMIT 5 7 WITHSORTKEYS WITHPAYLOADS",
  "SEARCH i word1 SORTBY name DESC RETURN 3 name AS label WITHSORTKEYS",
  "SEARCH i all SCORER DOCSCORE WITHSCORES NOCONTENT LIMIT 3 20",
  "SEARCH i * SORTBY name LIMIT 1100 30 RETURN 1 body",
  "SEARCH i @g:{g1} LIMIT 0 0",
  "SEARCH i * SORTBY n LIMIT 5000 10",
  `SEARCH i ${knn} RETURN 1 d`,
  `SEARCH i ${knn} SORTBY n DESC LIMIT 2 5`,
  `SEARCH i ${knn} LIMIT 0 0`,
  "SEARCH i '*=>[KNN 1100 @v $q]' SORTBY n LIMIT 0 4 RETURN 1 n",
  `SEARCH i ${range} SORTBY d RETURN 1 d`,
  "SEARCH i @missing:{x}",
  "SEARCH unknown *",
  `AGGREGATE i * GROUPBY 1 @g REDUCE COUNT 0 ${statistics.join(" ")} REDUCE QUANTILE 2 @n 0.3
    REDUCE COUNT_DISTINCT 1 @body REDUCE COUNT_DISTINCTISH 1 @name
    REDUCE FIRST_VALUE 4 @name BY @n DESC SORTBY 2 @g ASC`,
  `AGGREGATE i * APPLY @n%7 AS r FILTER @r<3 GROUPBY 1 @r REDUCE COUNT 0 AS c
    GROUPBY 0 REDUCE SUM 1 @c`,
  "AGGREGATE i * FILTER @n%2 SORTBY 2 @name DESC LIMIT 4 6 LOAD 1 @p APPLY upper(@body) AS b",
  "AGGREGATE i * LOAD * SORTBY 2 @n DESC MAX 3",
  "AGGREGATE i * SORTBY 1 @n MAX 50 GROUPBY 1 @g REDUCE SUM 1 @n SORTBY 1 @g",
  "AGGREGATE i all ADDSCORES SCORER DOCSCORE LOAD 1 __key LIMIT 2 4",
  `AGGREGATE i ${knn} GROUPBY 0 REDUCE MAX 1 @d REDUCE COUNT 0`,
  `AGGREGATE i ${knn} LOAD 1 @n`,
  "AGGREGATE i @g:{none} GROUPBY 0 REDUCE COUNT 0",
  "AGGREGATE i * SORTBY 1 @n APPLY @unknown AS x",
  "EXPLAIN i 'word1 | @n:[1 2]'",
];

test("groups: replies equal those of a single node", { tags: "slow" }, async () => {
  const { cluster, writes } = await openWithDocuments(1200);
  const { client: single } = await openSearchNode();
  await single.setUp(oneLine(schema), ...writes);
  const options = ["PARAMS", 2, "q", float32(700.3), "DIALECT", 2];
  for (const [n, query] of queries.entries()) {
    const line = `FT.${oneLine(query)}`;
    const expected = await single.send(line, ...options);
    expect(await cluster.at(n % 2).send(line, ...options), line).toEqual(expected);
    expect(typeof expected === "string", line).toBe(/missing|unknown|EXPLAIN/.test(line));
  }
  const one = cluster.at(0);
  const other = cluster.at(1);
  expect(await one.send("FT.TAGVALS i g")).toEqual(await single.send("FT.TAGVALS i g"));
  expect(await other.info("i")).toMatchObject({ num_docs: 1200, indexing: 0 });
  const lists = "GROUPBY 0 REDUCE TOLIST 1 @g AS all REDUCE RANDOM_SAMPLE 2 @n 100 AS sample";
  const [, row] = (await one.send(`FT.AGGREGATE i * ${lists}`)) as Plain[];
  const { all, sample } = fieldsOf(row) as Record<string, string[]>;
  expect(all.sort()).toEqual(["g0", "g1", "g2", "g3", "g4"]);
  expect(new Set(sample).size).toBe(100);
  expect(new Set(sample.map((n) => cluster.ownerOf(`d:${n}`))).size).toBe(2);
  // The groups tie on every document here.
  const pages = [0, 1, 2].map((n) => one.send("FT.SEARCH i * NOCONTENT LIMIT", n * 400, 400));
  const keys = (await Promise.all(pages)).flatMap((page) => (page as Plain[]).slice(1));
  expect(new Set(keys).size).toBe(1200);
  const paged = "FT.AGGREGATE i word2 SORTBY 1 @name LOAD 1 @p FILTER @n%9==2 WITHCURSOR COUNT 25";
  const rows = await drain([one, other], await other.send(paged));
  expect(rows).toEqual(await drain([single], await single.send(paged)));
});

test("groups: a cursor survives a slot migration, and skips deleted documents", async () => {
  const { cluster } = await openWithDocuments(60);
  const clients = [cluster.at(0), cluster.at(1)];
  const open = () => clients[0].send("FT.AGGREGATE i * SORTBY 1 @n LOAD 1 @p WITHCURSOR COUNT 20");
  const steps = [() => cluster.route(["DEL", "d:30"]), () => cluster.migrate(1, 0, "8192-16383")];
  const rows = await drain(clients, await open(), async () => void (await steps.shift()?.()));
  const expected = Array.from({ length: 60 }, (_, n) => `p${n}`).filter((p) => p !== "p30");
  expect(rows.map((row) => fieldsOf(row).p)).toEqual(expected);
  const [, id] = (await open()) as [Plain, number];
  expect(await clients[1].send("FT.CURSOR DEL i", id)).toBe("OK");
  expect(await clients[1].send("FT.CURSOR READ i", id)).toMatch(/^-Cursor not found/);
});

test("groups: each document counts once while slots migrate and leaders change", {
  tags: "slow",
}, async () => {
  const { cluster } = await openWithDocuments(300);
  cluster.followers.push(await cluster.clusters[1].open("follower"), cluster.nodes[1]);
  const sum = "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum";
  let isDone = false;
  const askRepeatedly = async (): Promise<void> => {
    while (!isDone) {
      const client = cluster.at(0);
      expect(await client.send(sum)).toEqual([1, ["sum", "44850"]]);
      expect(await client.send("FT.SEARCH i * LIMIT 0 0")).toEqual([300]);
      expect((await client.info("i")).num_docs).toBe(300);
      await pause(sized(5, 0));
    }
  };
  const disturb = async (): Promise<void> => {
    await cluster.migrate(0, 1, "0-4000");
    cluster.clusters[1].depose();
    await until(() => cluster.nodes[1].node.cluster?.leads !== true);
    cluster.nodes[1] = await leaderOf(cluster.followers);
    await cluster.add();
    await cluster.migrate(1, 2, "0-4000,9000-12000");
  };
  const stop = (): void => {
    isDone = true;
  };
  await Promise.all([askRepeatedly(), disturb().finally(stop)]);
  // The migrated documents leave the source's index, not only its answers.
  const indexed = cluster.nodes.map(
    ({ node }) =>
      () =>
        node.metrics().search.documents,
  );
  await until(() => indexed.reduce((total, count) => total + count(), 0) === 300);
  expect(indexed[2]()).toBeGreaterThan(50);
});

test("groups: large results arrive whole, up to a limit", async () => {
  const cluster = await SearchCluster.open();
  const client = cluster.at(0);
  await client.setUp("FT.CREATE i SCHEMA g TAG");
  const value = Buffer.alloc(1 << 20, "x");
  for (const key of ["a", "b", "c"]) await cluster.route(["HSET", key, "blob", value]);
  const whole = (await client.send("FT.SEARCH i *")) as Plain[];
  expect(String(whole).length).toBeGreaterThan(3 << 20);
  const copies = Array.from({ length: 40 }, (_, n) => ["blob", "AS", `copy${n}`]).flat();
  const reply = await client.send("FT.SEARCH i * RETURN", copies.length, ...copies);
  expect(reply).toMatch(/^-ERR \[SEARCH_RESULT_TOO_LARGE\]/);
});

test("groups: the part of another group can wait for a vector scan", async () => {
  const cluster = await SearchCluster.open();
  const field = "$[*] AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
  await cluster.at(0).setUp(`FT.CREATE i ON JSON SCHEMA ${field}`);
  const points = (x: number): string => JSON.stringify(Array(5000).fill([x]));
  // These keys belong to group 1, except for the last one.
  const keys = ["{a}1", "{a}2", "{a}3", "{b}4"];
  for (const [n, key] of keys.entries()) await cluster.route(["JSON.SET", key, "$", points(n)]);
  const queued = vi.spyOn(ScanQueue.prototype, "add");
  const more = ["PARAMS", 2, "q", float32(9), "DIALECT", 2];
  const knn = "*=>[KNN 2 @v $q AS d]";
  const found = await cluster.at(0).send("FT.SEARCH i", knn, "NOCONTENT", ...more);
  const opened = await cluster.at(0).send("FT.AGGREGATE i", knn, "WITHCURSOR", "COUNT", 1, ...more);
  const { length } = queued.mock.calls;
  queued.mockRestore();
  expect(length).toBeGreaterThanOrEqual(2);
  expect(found).toEqual([2, "{b}4", "{a}3"]);
  const rows = await drain([cluster.at(1)], opened);
  expect(rows.map((row) => fieldsOf(row).d)).toEqual(["36", "49"]);
});

test("groups: JSON arrays and nulls keep their meaning between groups", async () => {
  const cluster = await SearchCluster.open();
  const { client: single } = await openSearchNode();
  const create = "FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC";
  const writes = [null, 100, 9, 20, 9, 100, 20, 9].map((n, key) => [
    "JSON.SET",
    `${key}`,
    "$",
    `{"n":${n}}`,
  ]);
  await cluster.at(0).setUp(create);
  await Promise.all(writes.map((words) => cluster.route(words)));
  await single.setUp(create, ...writes);
  for (const line of [
    "FT.AGGREGATE i * LOAD 1 n SORTBY 1 @n MAX 1 LIMIT 2 4 DIALECT 3",
    "FT.AGGREGATE i * GROUPBY 1 @n REDUCE SUM 1 @n REDUCE TOLIST 1 @n SORTBY 1 @n DIALECT 3",
    "FT.SEARCH i * SORTBY n RETURN 1 n LIMIT 0 1",
  ])
    expect(await cluster.at(1).send(line), line).toEqual(await single.send(line));
});
