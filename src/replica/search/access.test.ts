// Goal: search reveals nothing that a user may not read, nothing internal, and nothing deleted, and
// it leaves no plaintext on the disk.
// @module-tag virtual-time
// @module-tag slow

import { expect, test } from "vitest";
import { fresh } from "../../node/testing/harness.ts";
import { until } from "../../platform/testing/wait.ts";
import { bothLayers } from "../../storage/store/testing/outer-layer.ts";
import { type Plain, SearchClient } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

const denied = expect.stringMatching(/^-NOPERM/);

async function openWithUser(...rules: string[]) {
  const rig = await openSearchNode();
  const { client } = rig;
  await client.setUp(
    "FT.CREATE mine PREFIX 1 a:doc: SCHEMA t TEXT g TAG",
    "FT.CREATE both PREFIX 2 a: b: SCHEMA t TEXT g TAG",
    "FT.CREATE all SCHEMA t TEXT g TAG",
    "FT.ALIASADD other both",
    "HSET a:doc:1 t word",
    "HSET a:doc:2 t text",
    "HSET b:1 t secret",
  );
  const { users } = client.node.node.engine;
  await users.set("ann", ["on", "nopass", ...rules]);
  return { ...rig, users, ann: new SearchClient(client.node, "ann") };
}

test("access: every command needs all prefixes of the index, also through an alias", async () => {
  const { client, ann } = await openWithUser("+@all", "~a:*");
  for (const index of ["both", "all", "other"])
    for (const line of [
      `FT.SEARCH ${index} *`,
      `FT.AGGREGATE ${index} *`,
      `FT.SEARCH ${index} secret HIGHLIGHT SUMMARIZE`,
      `FT.HYBRID ${index} SEARCH secret VSIM @v $v PARAMS 2 v abcd`,
      `FT.HYBRID ${index} SEARCH secret VSIM @v $v WITHCURSOR PARAMS 2 v abcd`,
      `FT.EXPLAIN ${index} *`,
      `FT.INFO ${index}`,
      `FT.TAGVALS ${index} g`,
      `FT.ALIASLIST ${index}`,
      `FT.CURSOR READ ${index} 1`,
      `FT.ALTER ${index} SCHEMA ADD n NUMERIC`,
      `FT.DROPINDEX ${index}`,
      `FT.DROPINDEX ${index} DD`,
    ])
      expect(await ann.send(line), line).toEqual(denied);
  for (const line of [
    "FT.CREATE new SCHEMA t TEXT",
    "FT.CREATE new PREFIX 1 a SCHEMA t TEXT",
    "FT.ALIASADD new both",
    "FT.ALIASUPDATE other mine",
    "FT.ALIASDEL other",
  ])
    expect(await ann.send(line), line).toEqual(denied);
  expect(await ann.send("FT._LIST")).toEqual(["mine"]);
  expect(await ann.keys("mine", "*")).toEqual(["a:doc:1", "a:doc:2"]);
  expect(await client.keys("other", "secret")).toEqual(["b:1"]);
  expect(await ann.send("FT.DROPINDEX mine DD")).toBe("OK");
  expect(await client.send("KEYS *")).toEqual(["b:1"]);
});

test.each([
  [["+@all", "~a:*", "~b:*"], true, true],
  [["+@all", "%R~a:*", "~b:*"], true, false],
  [["+@all", "%W~*"], false, false],
  [["+@all", "~*", "db=1"], false, false],
  [["+@all", "~a:?", "~b:?"], false, false],
  [["+@all", "~[ab]:*"], false, false],
  [["+@all", "~a:*", "(+@all ~b:*)"], false, false],
  [["+get", "~*", "(+@search ~a:*)"], false, false],
  [["+get", "~a:*", "(+@search ~*)"], true, true],
])(
  "access: one selector must cover the command and the prefixes: %j",
  async (rules, reads, writes) => {
    const { ann } = await openWithUser(...rules);
    expect(await ann.keys("both", "secret")).toEqual(reads ? ["b:1"] : denied);
    expect(await ann.send("FT.ALIASADD new both")).toEqual(writes ? "OK" : denied);
  },
);

test("access: a change is checked against the definition at the time it is applied", async () => {
  const { client, ann } = await openWithUser("+@all", "~a:*");
  const replaced = client.setUp("FT.DROPINDEX mine", "FT.CREATE mine PREFIX 1 b: SCHEMA t TEXT");
  expect(await ann.send("FT.DROPINDEX mine")).toEqual(denied);
  await replaced;
});

test("access: scores and statistics do not depend on keys outside the index", async () => {
  const { client, ann } = await openWithUser("+@all", "~a:*");
  const observe = async () => [
    await ann.send("FT.SEARCH mine word WITHSCORES"),
    { ...(await ann.info("mine")), number_of_uses: 0 },
  ];
  const before = await observe();
  await client.setUp("HSET b:2 t 'word word and more'", "HSET a:other t word");
  expect(await observe()).toEqual(before);
});

test("access: an index sees neither other databases nor internal rows", async () => {
  const { client, users, restart } = await openWithUser("+@all", "~a:*");
  await client.setUp("FLUSHALL", "FT.CREATE i SCHEMA ann TEXT t TEXT", "HSET users t visible");
  await new SearchClient(client.node, null, 1).send("HSET elsewhere t hidden");
  await users.set("ann", [">password"]);
  const expected = [1, "users", ["t", "visible"]];
  expect(await client.send("FT.SEARCH i *")).toEqual(expected);
  await restart();
  expect(await client.send("FT.SEARCH i *")).toEqual(expected);
});

test("access: a cursor needs its user's access, and ends with an erasure", async () => {
  const { client, ann, users, replica } = await openWithUser("+@all", "~a:*");
  await users.set("bob", ["on", "nopass", "+@all", "~a:*"]);
  const opened = await ann.send("FT.AGGREGATE mine * GROUPBY 1 @t WITHCURSOR COUNT 1");
  const read = `FT.CURSOR READ mine ${(opened as Plain[])[1]}`;
  expect(await new SearchClient(client.node, "bob").send(read)).toMatch(/^-Cursor not found/);
  await users.set("ann", ["resetkeys"]);
  expect(await ann.send(read)).toEqual(denied);
  await users.set("ann", ["~a:*"]);
  expect(replica().search.metrics().cursors).toBe(1);
  await client.node.node.erasure.erase(fresh(), {
    prefixes: [Buffer.from("a:doc:2")],
    urgent: false,
    now: false,
  });
  await until(() => replica().search.metrics().cursors === 0);
  expect(await ann.send(read)).toMatch(/^-Cursor not found/);
});

test("access: a deleted document leaves no tags, terms, errors or cursor rows", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC",
    "HSET first g kept",
    "HSET gone t running g private",
    "HSET failing n text",
  );
  const [, id] = (await client.send("FT.AGGREGATE i * LOAD * WITHCURSOR COUNT 1")) as Plain[];
  expect(JSON.stringify(await client.info("i"))).toContain("failing");
  await client.send("DEL gone failing");
  expect(await client.send("FT.TAGVALS i g")).toEqual(["kept"]);
  expect(await client.info("i")).toMatchObject({ num_docs: 1, num_terms: 0, num_records: 1 });
  expect(JSON.stringify(await client.info("i"))).not.toContain("failing");
  // These keys reuse the ids of the deleted ones, but did not match the cursor's query.
  await client.setUp("HSET new1 g other", "HSET new2 g other");
  expect(await client.send("FT.CURSOR READ i", id as number)).toEqual([[2], 0]);
});

test("access: scripts cannot call search commands", async () => {
  const { client } = await openWithUser();
  for (const call of ["'FT.SEARCH', 'all', '*'", "'FT.DROPINDEX', 'all'", "'FT._LIST'"])
    for (const command of ["EVAL", "EVAL_RO"])
      expect(await client.send(command, `return redis.call(${call})`, 0)).toMatch(/^-ERR/);
  expect(await client.send("FT._LIST")).toHaveLength(3);
});

test("access: neither definitions nor terms are readable on the disk", async () => {
  const { client, disk } = await openSearchNode();
  await client.setUp(
    "FT.CREATE marker-index PREFIX 1 marker-prefix SCHEMA marker-field TEXT",
    "FT.ALIASADD marker-alias marker-index",
    "HSET marker-prefix:1 marker-field markerword",
  );
  expect(await client.keys("marker-alias", "markerword")).toHaveLength(1);
  await client.node.node.engine.checkpoint();
  const files = [...bothLayers(disk.contents())];
  expect(files.length).toBeGreaterThan(2);
  for (const [path, bytes] of files) expect(bytes.includes("marker"), path).toBe(false);
});
