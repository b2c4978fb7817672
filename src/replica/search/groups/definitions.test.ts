// Goal: all groups of a cluster end up with the same index definitions, whichever node a change is
// sent to and whichever group fails meanwhile, and each group applies its own rules for the user.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../../base/errors.ts";
import { replicaOf } from "../../../node/restore/testing/rig.ts";
import type { TestNode } from "../../../node/testing/harness.ts";
import { IndexCatalog } from "../../../state/search/schema/catalog.ts";
import { SearchCluster } from "../testing/groups.ts";

const create = "FT.CREATE i PREFIX 1 d: SCHEMA g TAG";
const storedAt = (node: TestNode) => new IndexCatalog(replicaOf(node).databases.indexes);
const namesIn = ({ nodes }: SearchCluster) => nodes.map((node) => storedAt(node).names.join());

async function fill(cluster: SearchCluster): Promise<void> {
  for (let n = 0; n < 20; n++) await cluster.route(["HSET", `d:${n}`, "g", "x", "n", n]);
}

/** Makes the retries of group 0's node use up their time without waiting. */
function skipDelays(cluster: SearchCluster): void {
  const { groups } = replicaOf(cluster.nodes[0]).search;
  const { coordinator } = groups as unknown as { coordinator: { deps: object } };
  coordinator.deps = { ...coordinator.deps, scheduler: { delay: async () => {} } };
}

test("groups: a change of the definitions reaches every group from any node", async () => {
  const cluster = await SearchCluster.open();
  const one = cluster.at(0);
  const other = cluster.at(1);
  await fill(cluster);
  await cluster.route(["SET", "kept", 1]);
  const replies = await Promise.all([one.send(create), other.send(create)]);
  expect(replies.sort()).toEqual(["-Index already exists", "OK"]);
  expect(namesIn(cluster)).toEqual(["i", "i"]);
  await other.setUp("FT.ALTER i SCHEMA ADD n NUMERIC", "FT.ALIASADD a i");
  expect(cluster.nodes.map((node) => storedAt(node).targetOf("a"))).toEqual(["i", "i"]);
  expect(await one.keys("a", "@n:[3 6]")).toEqual(["d:3", "d:4", "d:5", "d:6"]);
  await cluster.add();
  expect(await cluster.at(2).send("FT._LIST")).toEqual(["i"]);
  expect(await cluster.at(2).send("FT.ALIASLIST i")).toEqual(["a"]);
  expect(await cluster.at(2).send("FT.DROPINDEX a DD")).toBe("OK");
  expect(namesIn(cluster)).toEqual(["", "", ""]);
  expect([await one.send("KEYS *"), await other.send("KEYS *")].flat()).toEqual(["kept"]);
});

test("groups: a migration gives its target the definitions first", async () => {
  const cluster = await SearchCluster.open();
  await cluster.at(0).setUp(create);
  await cluster.add();
  await cluster.migrate(1, 2, "9000");
  expect(namesIn(cluster)).toEqual(["i", "i", "i"]);
});

test("groups: a migration stops before its target has to discard an index", async () => {
  const cluster = await SearchCluster.open();
  const client = cluster.at(0);
  await client.setUp("FT.CREATE i PREFIX 1 d: SCHEMA t TEXT NOSTEM");
  for (let n = 0; n < 50; n++) {
    const text = Array.from({ length: 1000 }, (_, word) => `w${n}x${word}`).join(" ");
    await cluster.route(["HSET", `d:{${n < 40 ? "a" : "b"}}${n}`, "t", text]);
  }
  await cluster.route(["SET", "f", "not indexed"]);
  const count = () => client.send("FT.SEARCH i * LIMIT 0 0");
  const before = await count();
  const { search, engine } = replicaOf(cluster.nodes[1]);
  engine.settings.set("search-bytes-max", String(search.bytes + 1000));
  expect(await count()).toEqual(before);
  expect(search.restrictsWrites).toBe(true);
  await expect(cluster.migrate(0, 1, "3300")).rejects.toThrow("[SLOTS_TARGET_FULL]");
  expect(await count()).toEqual(before);
  await cluster.migrate(0, 1, "3168");
  expect(await cluster.at(1).send("GET f")).toBe("not indexed");
});

test("groups: without a group, queries fail and changes can be repeated", async () => {
  const cluster = await SearchCluster.open();
  const client = cluster.at(0);
  await fill(cluster);
  skipDelays(cluster);
  cluster.peers.unreachable.add("g1");
  expect(await client.send(create)).toMatch(/^-CLUSTERDOWN \[SEARCH_GROUP_UNAVAILABLE\].*group 1/);
  expect(namesIn(cluster)).toEqual(["", ""]);
  cluster.peers.unreachable.clear();
  // This time the group fails after the first one has made the change.
  const { definitions } = replicaOf(cluster.nodes[1]).search.groups.local;
  const adopt = vi.spyOn(definitions, "adopt");
  adopt.mockRejectedValue(new StrongroomError("PEER_UNREACHABLE"));
  expect(await client.send(create)).toMatch(/^-ERR \[SEARCH_CHANGE_UNCONFIRMED\]/);
  expect(await client.keys("i", "*")).toMatch(/^-CLUSTERDOWN/);
  expect(namesIn(cluster)).toEqual(["i", ""]);
  adopt.mockRestore();
  expect(await cluster.at(1).send(create)).toBe("-Index already exists");
  expect(await client.keys("i", "*")).toHaveLength(20);
});

test("groups: a query fails unless each slot has exactly one owner", async () => {
  const cluster = await SearchCluster.open();
  await cluster.at(0).setUp(create);
  skipDelays(cluster);
  const { slots } = cluster.nodes[1].node.engine;
  for (const [to, owners] of [
    ["8193-16383", 0],
    ["8191-16383", 2],
  ] as const) {
    await slots.change([{ name: "owned", from: slots.text, to }]);
    const reply = await cluster.at(0).keys("i", "*");
    expect(reply).toMatch(new RegExp(`^-TRYAGAIN .*${owners} groups have answered for slot`));
  }
});

test("groups: flushing a group drops the indexes everywhere, unless it has no slots", async () => {
  const cluster = await SearchCluster.open();
  await cluster.add();
  await cluster.at(0).setUp(create);
  await cluster.at(2).setUp("FLUSHALL");
  await cluster.at(0).setUp("FT.CREATE j SCHEMA g TAG");
  expect(namesIn(cluster)).toEqual(["i,j", "i,j", "i,j"]);
  await cluster.at(1).setUp("FLUSHALL");
  expect(await cluster.at(0).send("FT._LIST")).toEqual([]);
  expect(await cluster.at(2).send(create)).toBe("OK");
});

test("groups: every group applies its own rules for the user", async () => {
  const cluster = await SearchCluster.open();
  const [near, far] = cluster.nodes.map(({ node }) => node.engine.users);
  const ann = cluster.at(0, "ann");
  await fill(cluster);
  await cluster.at(0).setUp(create);
  await near.set("ann", ["on", "+@all", "~*", "&*"]);
  const reads = ["FT.SEARCH i *", "FT.AGGREGATE i *", "FT.INFO i", "FT.TAGVALS i g"];
  const writes = ["FT.DROPINDEX i DD", "FT.ALIASADD a i", "FT.CREATE j PREFIX 1 d: SCHEMA g TAG"];
  const expectRefused = async (lines: string[]): Promise<void> => {
    for (const line of lines) expect(await ann.send(line), line).toMatch(/^-NOPERM/);
  };
  await expectRefused([...reads, ...writes, "FT._LIST"]);
  await far.set("ann", ["on", "+@all", "~other:*"]);
  await expectRefused([...reads, ...writes]);
  expect(await ann.send("FT._LIST")).toEqual([]);
  await far.set("ann", ["%R~d:*"]);
  await expectRefused(writes);
  expect(await ann.keys("i", "*")).toHaveLength(20);
  const [, id] = (await ann.send("FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 2")) as number[];
  await far.set("ann", ["resetkeys"]);
  await expectRefused([`FT.CURSOR READ i ${id}`]);
});

// The rules of the user in the client's group and in the other one, and the client's login.
test.each([
  ["on >old", "on >new", "old", false],
  ["on >old >new", "on >new", "old", false],
  ["on >old >new", "on >old", "new", false],
  ["on >old", "off >old", "old", false],
  ["on nopass", "on >new", "new", false],
  ["on", "on >new", "old", false],
  ["on >own", "on >new", "old", false],
  ["on", "off", "certificate", false],
  ["on >old >new", "on >old", "old", true],
  ["on >old >new", "on >new", "new", true],
  ["on >new", "on >old", "old", true],
  ["on >new >newer", "on >new", "old", true],
  ["on", "on", "old", true],
  ["on >old", "on >new", "certificate", true],
  ["off >old", "off >old", "old", true],
])("groups: with %s here and %s there, the login %s may search: %s", async (...row) => {
  const [here, there, login, may] = row;
  const cluster = await SearchCluster.open();
  const [near, far] = cluster.nodes.map(({ node }) => node.engine.users);
  await fill(cluster);
  await cluster.at(0).setUp(create);
  await near.set("ann", `${here} +@all ~* &*`.split(" "));
  await far.set("ann", `${there} +@all ~* &*`.split(" "));
  const client = cluster.at(0, "ann");
  const passwordDigest = near.host.sha256(Buffer.from(login)).toString("hex");
  client.login = login === "certificate" ? { usesCertificate: true } : { passwordDigest };
  for (const line of ["FT.SEARCH i *", "FT.AGGREGATE i * LOAD *", "FT.DROPINDEX i DD"]) {
    const reply = String(await client.send(line));
    expect(reply, line).toMatch(may ? /^[^-]/ : /^-NOPERM.*sync-users/);
  }
  if (!may) expect(await cluster.at(1).keys("i", "*")).toHaveLength(20);
});

test("groups: a user's command is refused without credentials, unlike the node's own", async () => {
  const cluster = await SearchCluster.open();
  await fill(cluster);
  await cluster.at(0).setUp(create);
  const { local } = replicaOf(cluster.nodes[1]).search.groups;
  const part = local.part.bind(local);
  let userName: string | null = "default";
  vi.spyOn(local, "part").mockImplementation((command) =>
    part({ ...command, userName, credentials: undefined }),
  );
  expect(await cluster.at(0).send("FT.SEARCH i *")).toMatch(/^-NOPERM/);
  userName = null;
  expect(await cluster.at(0).keys("i", "*")).toHaveLength(20);
});

test("groups: transactions refuse search commands", async () => {
  const cluster = await SearchCluster.open();
  const { exec } = cluster.nodes[0];
  await cluster.at(0).setUp(create);
  expect(String(await exec(["FT.SEARCH", "i", "*"]))).toMatch(/not allowed in a transaction/);
  const dropped = exec(["FT.DROPINDEX", "i"]).catch((error) => error.message);
  expect(String(await dropped)).toMatch(/EXECABORT.*not allowed in a transaction/);
  expect(namesIn(cluster)).toEqual(["i", "i"]);
});

test("groups: the client learns that a group with an older version lacks an option", {
  tags: "slow",
}, async () => {
  const cluster = await SearchCluster.open();
  await cluster.at(0).setUp(create);
  skipDelays(cluster);
  const { local } = replicaOf(cluster.nodes[1]).search.groups;
  const part = local.part.bind(local);
  // Only this group sees the option, so only its parser fails.
  vi.spyOn(local, "part").mockImplementation((command) =>
    part({ ...command, args: command.args.toSpliced(2, 0, Buffer.from("NEWOPTION")) }),
  );
  for (const line of ["FT.SEARCH i *", "FT.CREATE j NOHL SCHEMA t TEXT"])
    expect(await cluster.at(0).send(line)).toMatch(/^-.*NEWOPTION/);
  expect(namesIn(cluster)).toEqual(["i", "i"]);
});
