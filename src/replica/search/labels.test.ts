// Goal: a query by label finds exactly the series that have the labels now, in any database and in
// every group, and reveals none that its user may not read.
// Method: nodes in memory, with each command that can make a series appear or disappear.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { slotOf } from "../../state/commands/slot.ts";
import { SearchClient } from "./testing/client.ts";
import { SearchCluster } from "./testing/groups.ts";
import { openSearchNode } from "./testing/rig.ts";

const query = "TS.QUERYINDEX kind=heat";

test("labels: the index follows every change of a key, also with a cold cache", async () => {
  const { client, pass, restart, replica } = await openSearchNode();
  const other = () => new SearchClient(client.node, null, 3);
  expect(await client.send(query)).toEqual([]);
  await client.setUp(..."abcdef".split("").map((key) => `TS.ADD ${key} 1 1 LABELS kind heat`));
  const dump = Buffer.from((await client.send("DUMP a")) as string, "latin1");
  const steps: [string | (string | Buffer)[], string, string?][] = [
    ["SET a text", "bcdef"],
    ["DEL b", "cdef"],
    ["RENAME c g", "defg"],
    ["COPY d h", "defgh"],
    ["TS.ALTER e LABELS kind damp", "dfgh"],
    [["RESTORE", "i", "0", dump], "dfghi"],
    ["MOVE f 3", "dghi", "f"],
    ["COPY g j DB 3", "dghi", "fj"],
    ["SWAPDB 0 3", "fj", "dghi"],
    ["FLUSHDB", "", "dghi"],
    ["TS.CREATE k LABELS kind heat", "k", "dghi"],
  ];
  for (const [line, here, there = ""] of steps) {
    await client.node.node.engine.evictAll();
    await client.setUp(line);
    expect([await client.send(query), await other().send(query)], `${line}`).toEqual([
      [...here],
      [...there],
    ]);
  }
  await restart();
  expect(await other().send(query)).toEqual([..."dghi"]);
  await other().setUp("PEXPIRE d 1000", "DEL g h");
  pass(2000);
  expect(await other().send(query)).toEqual(["i"]);
  await client.setUp("FLUSHALL");
  expect([await client.send(query), replica().search.metrics().bytes]).toEqual([[], 0]);
});

test("labels: samples and other keys cause no work for the index", async () => {
  const { client, replica } = await openSearchNode();
  await client.setUp("TS.CREATE t LABELS kind heat");
  await client.send(query);
  await client.setUp("TS.ADD t 1 1 LABELS kind heat", "SET s 1", "HSET h a b");
  expect(replica().search.metrics()).toMatchObject({ backlog: 0, documents: 1 });
});

test("labels: long labels that differ only at their ends are told apart", async () => {
  const { client } = await openSearchNode();
  const long = "x".repeat(5000);
  await client.setUp(`TS.CREATE a LABELS l ${long}1`, `TS.CREATE b LABELS l ${long}2`);
  expect(await client.send(`TS.QUERYINDEX l=${long}2`)).toEqual(["b"]);
  expect(await client.send(`TS.CREATE c LABELS l ${long.repeat(13)}`)).toMatch(
    /at most 60000 bytes/,
  );
});

test("labels: a query fails if it matches a series that its user may not read", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "TS.CREATE own:1 LABELS kind heat site a",
    "TS.CREATE secret LABELS kind heat",
  );
  await client.node.node.engine.users.set("ann", ["on", "nopass", "%R~own:*", "%W~*", "+@all"]);
  const ann = new SearchClient(client.node, "ann");
  for (const command of ["TS.QUERYINDEX", "TS.MGET FILTER", "TS.MRANGE - + FILTER"]) {
    expect(await ann.send(`${command} kind=heat`)).toMatch(/^-NOPERM (?!.*secret)/);
    expect(await ann.send(`${command} kind=heat site!=`)).toHaveLength(1);
  }
});

test("labels: a full index refuses new labels, but no samples", async () => {
  const { client } = await openSearchNode({ searchBytesMax: 4 << 20 });
  const add = (n: number, time: number) =>
    client.send(`TS.ADD t${n} ${time} 1 LABELS kind heat id ${String(n).padEnd(100, "x")}`);
  await add(0, 1);
  let count = 1;
  for (let replies: unknown[] = []; !`${replies}`.includes("SEARCH_MEMORY_FULL"); count += 200) {
    expect(await client.send("TS.QUERYINDEX kind=none")).toEqual([]);
    replies = await Promise.all(Array.from({ length: 200 }, (_, n) => add(count + n, 1)));
  }
  expect(await add(0, 2)).toBe(2);
  await client.send("DEL", ...Array.from({ length: count >> 1 }, (_, n) => `t${n}`));
  expect(await add(count, 1)).toBe(1);
});

test("labels: several groups answer as one node does, also after a migration", async () => {
  const cluster = await SearchCluster.open();
  const { client: single } = await openSearchNode();
  for (let n = 0; n < 40; n++)
    for (let time = 0; time < (n === 7 ? 900 : 5); time++) {
      const words = `TS.ADD t${n} ${time * 7 + (n % 3)} ${n / 7} LABELS kind heat room r${n % 4}`;
      await Promise.all([cluster.route(words.split(" ")), single.send(words)]);
    }
  const queries = [
    query,
    "TS.MGET WITHLABELS FILTER room=(r1,r2)",
    "TS.MREVRANGE - + COUNT 3 SELECTED_LABELS room none FILTER kind=heat room!=r0",
    "TS.MRANGE - + WITHLABELS AGGREGATION avg 10 FILTER kind=heat GROUPBY room REDUCE std.p",
  ];
  const compare = async () => {
    for (const line of queries)
      expect(await cluster.at(1).send(line), line).toEqual(await single.send(line));
  };
  await compare();
  const owner = cluster.ownerOf("t7");
  const slot = slotOf(Buffer.from("t7"));
  await cluster.migrate(owner, (owner + 1) % 2, `${slot}`);
  await compare();
});
