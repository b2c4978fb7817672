// Goal: whatever changes the data, a query returns what a plain evaluation of all documents gives,
// and every node returns the same reply, including scores and the order of ties.
// Method: random writes of every kind, and random queries from testing/model.ts.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { closeAll, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { until } from "../../platform/testing/wait.ts";
import { defaultPolicy } from "../../state/keyspace/resident/access.ts";
import { SearchClient } from "./testing/client.ts";
import { queryVector, RandomData, readDocuments, schemas } from "./testing/model.ts";
import { openSearchNode } from "./testing/rig.ts";

/** A lifetime that only the test's clock can exceed. */
const hour = 3600;

function randomChange(client: SearchClient, data: RandomData): Promise<unknown> {
  const [key, other] = [0, 1].map(
    () => `${data.pick(["h", "h", "j", "j", "x"])}:${data.below(30)}`,
  );
  const field = data.pick(["title", "body", "tags", "n", "v"]);
  const seconds = hour * (1 + data.below(3));
  const restore = async (): Promise<unknown> => {
    const payload = Buffer.from(String(await client.send("DUMP", key)), "latin1");
    return client.send("RESTORE", other, 0, payload, "REPLACE");
  };
  if (data.below(2) === 0) return client.send("", ...data.write(key));
  return data.pick<() => Promise<unknown>>([
    () => client.send("DEL", key),
    () => client.send("SET", key, "text"),
    () => client.send("RENAME", key, other),
    () => client.send("COPY", key, other, "REPLACE"),
    () => client.send("COPY", key, other, "DB", 1, "REPLACE"),
    () => client.send("MOVE", key, 1),
    () => client.send("EXPIRE", key, seconds),
    () => client.send("PERSIST", key),
    () => client.send("HEXPIRE", key, seconds, "FIELDS", 1, field),
    () => client.send("HDEL", key, field),
    () => client.send("HINCRBY", key, "n", 1),
    () => client.send("JSON.DEL", key, `$.${field}`),
    () => client.send("JSON.ARRAPPEND", key, "$.tags", '"blue"'),
    () => client.send("EVAL", "return redis.call('HSET', KEYS[1], 'title', 'big cat')", 1, key),
    () => client.node.exec(["HSET", key, "n", "1"], ["JSON.SET", other, "$.n", "2"]),
    restore,
  ])();
}

async function changeRandomly(client: SearchClient, data: RandomData, count: number) {
  for (let n = 0; n < count; n++) await randomChange(client, data);
}

async function expectPlainResults(client: SearchClient, data: RandomData): Promise<number> {
  let matches = 0;
  for (const index of ["h", "j"]) {
    const documents = [...(await readDocuments(client, index))];
    const all = { text: "*", matches: () => true };
    for (const query of [all, ...Array.from({ length: 12 }, () => data.query())]) {
      const expected = documents.filter(([, each]) => query.matches(each)).map(([key]) => key);
      const found = await client.keys(index, query.text, ...queryVector);
      expect(found, `seed ${runSeed()}, index ${index}: ${query.text}`).toEqual(expected.sort());
      matches += expected.length;
    }
  }
  return matches;
}

test("search: results equal a plain evaluation after every kind of change", {
  tags: "slow",
}, async () => {
  const { client, pass, restart, replica } = await openSearchNode();
  const data = new RandomData(runSeed());
  await changeRandomly(client, data, 60);
  await client.setUp(...schemas);
  const evict = async (): Promise<void> => {
    const { engine } = client.node.node;
    const bytesMax = Math.floor(engine.statistics.dataSize().bytes * 0.8);
    engine.setAccessPolicy({ ...defaultPolicy, name: "allkeys-random", bytesMax });
    await until(() => engine.statistics.counters().evictedKeys > 0);
    engine.setAccessPolicy(defaultPolicy);
    await client.send("SET", "barrier", 1);
  };
  const events = [
    () => pass(1.3 * hour * 1000),
    () => client.send("SWAPDB 0 1"),
    () => client.node.node.engine.evictAll(),
    () => new SearchClient(client.node, null, 1).send("FLUSHDB"),
    restart,
    () => pass(1.3 * hour * 1000),
    evict,
  ];
  let matches = 0;
  for (let round = 0; round < sized(7, 700); round++) {
    await changeRandomly(client, data, 60);
    matches += await expectPlainResults(client, data);
    await events[round % events.length]();
    matches += await expectPlainResults(client, data);
  }
  expect(matches).toBeGreaterThan(500);
  expect(replica().search.metrics()).toMatchObject({ ready: 2, backlog: 0 });
  expect(client.node.alarms).toEqual([]);
});

test("search: nodes with different histories give identical replies", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const data = new RandomData(runSeed());
  const leader = new SearchClient(await leaderOf(nodes));
  await leader.setUp(...schemas);
  await changeRandomly(leader, data, 200);
  // A node that joins later builds its indexes from the store, so it assigns other document ids.
  await leader.node.node.engine.checkpoint();
  nodes.push(await cluster.open("c"));
  await cluster.kill(nodes.splice(nodes.indexOf(leader.node), 1)[0]);
  leader.node = await leaderOf(nodes);
  await changeRandomly(leader, data, 50);
  const { appliedIndex } = leader.node.node.status();
  await until(() => nodes.every(({ node }) => node.status().appliedIndex >= appliedIndex));
  for (const node of nodes) await expectPlainResults(new SearchClient(node), data);
  for (let n = 0; n < 40; n++) {
    const query = data.query().text + data.pick(["", "", "=>[KNN 4 @v $q]"]);
    const order = data.pick([[], ["SORTBY", "n"], ["SORTBY", "title", "DESC"]]);
    const words = [
      data.pick(["h", "j"]),
      query,
      "WITHSCORES",
      ...order,
      ...queryVector,
      "DIALECT",
      2,
    ];
    const replies = nodes.map((node) => new SearchClient(node).send("FT.SEARCH", ...words));
    expect(await replies[0], query).toEqual(await replies[1]);
    expect(await replies[0], query).toBeInstanceOf(Array);
  }
});
