// Goal: every way to run a command sees the feature level of its database, a new database starts at
// the newest level, and only the operator raises the level of an existing one.
// Method: a JSONPath condition with several matches, whose result differs between levels 1 and 2.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test } from "vitest";
import { type Build, thisBuild } from "../base/feature-level.ts";
import { TestGroups } from "../cluster/testing/groups.ts";
import {
  closeAll,
  hashOf,
  inStep,
  leaderOf,
  recover,
  TestCluster,
} from "../cluster/testing/nodes.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { submit } from "../replica/api/call.ts";
import type { Indexer } from "../replica/search/indexer.ts";
import { SearchClient } from "../replica/search/testing/client.ts";
import { RespWriter } from "../resp/writer.ts";
import { listedCommands } from "../state/acl/catalog.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { sealParts } from "../state/commands/rdb/payload.ts";
import { commandNamed } from "../state/commands/table.ts";
import type { ClusterGroups } from "../storage/log/cluster-groups.ts";
import { convertDirectory } from "./open.ts";
import { atIndex, atTime, BackupRig, replicaOf, shipped } from "./restore/testing/rig.ts";
import { fresh, openTestNode, provideKek, smallOptions, type TestNode } from "./testing/harness.ts";

const upTo = (levelMax: number) => ({
  build: { ...thisBuild, levelMax, peerLevelMin: 1, initialLevel: levelMax },
});
const older = upTo(1);
const notRaised: { build: Build } = { build: { ...thisBuild, initialLevel: 1 } };
const rareFlushes = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };
const team = '[{"id":1,"roles":["admin"]},{"id":2,"roles":["dev","admin"]},{"id":3,"roles":[]}]';
const admins = '$[?(@.roles[*]=="admin")].id';
const others = '$[?(@.roles[*]!="admin")]';
/** The result of `idsLeft` after `deleteOthers` at each level. */
const atLevel1 = ["[1]", "[1]", "[1]"];
const atLevel2 = ["[1,2]", "[1,2]", "[1,2]"];

const levelOf = ({ node }: TestNode): number => node.status().featureLevel;
const raise = ({ node }: TestNode, level = 2) => node.keys.raiseLevel(fresh(), level);
const keysOf = (name: string): string[] => [1, 2, 3].map((n) => `${name}${n}`);
const idsLeft = (node: TestNode, name: string) =>
  new SearchClient(node).send("JSON.MGET", ...keysOf(name), "$[*].id");

/** Runs the same write alone, in a transaction and in a script. */
async function deleteOthers({ run, exec }: TestNode, name: string): Promise<void> {
  const keys = keysOf(name);
  for (const key of keys) await run("json.set", key, "$", team);
  await run("json.del", keys[0], others);
  await exec(["json.del", keys[1], others]);
  await run("eval", "return redis.call('json.del', KEYS[1], ARGV[1])", "1", keys[2], others);
}

test.each(["on", "off"] as const)(
  "feature level: only a new database starts at the newest level (encryption %s)",
  { tags: "slow" },
  async (encryption) => {
    const options = { ...rareFlushes, encryption, ...(encryption === "off" ? { keks: [] } : {}) };
    for (const build of [older.build, thisBuild]) {
      const disk = new MemoryDisk();
      const first = await openTestNode(disk, options, { build });
      const killed = disk.fork({ kind: "kept" });
      await first.node.close();
      for (const files of [disk, killed]) {
        const again = await openTestNode(files, options);
        expect(levelOf(again)).toBe(build.levelMax);
        await again.node.close();
      }
      const downgraded = openTestNode(disk, options, older).then(({ node }) => node.close());
      if (build === thisBuild) await expect(downgraded).rejects.toThrow(/LEVEL_UNSUPPORTED/);
      else await downgraded;
    }
  },
);

test.each(["on", "off"] as const)(
  "feature level: a keyring file rebuilt from the first entry has its level (encryption %s)",
  async (encryption) => {
    const options = { ...rareFlushes, encryption, ...(encryption === "off" ? { keks: [] } : {}) };
    const disk = new MemoryDisk();
    const first = await openTestNode(disk, options);
    const killed = disk.fork({ kind: "kept" });
    await first.node.close();
    killed.unlink(`${smallOptions.dataDir}/encryption/keys.json`);
    const downgraded = openTestNode(killed, options, older).then(({ node }) => node.close());
    await expect(downgraded).rejects.toThrow(/LEVEL_UNSUPPORTED/);
    const again = await openTestNode(killed, options);
    expect(levelOf(again)).toBe(thisBuild.initialLevel);
    await again.node.close();
  },
);

test.each([1, 2])("feature level: level %i allows a downgrade until the raise", async (level) => {
  const disk = new MemoryDisk();
  for (const deps of [upTo(level), {}, upTo(level)]) {
    const opened = await openTestNode(disk, {}, deps);
    expect(levelOf(opened)).toBe(level);
    await opened.node.close();
  }
  const opened = await openTestNode(disk);
  const request = fresh();
  const upgrade = () => opened.node.keys.raiseLevel(request, thisBuild.levelMax);
  const { appliedIndex } = await upgrade();
  expect(levelOf(opened)).toBe(thisBuild.levelMax);
  expect(await upgrade()).toEqual({ appliedIndex, changed: false });
  await opened.node.close();
  await expect(openTestNode(disk, {}, upTo(level))).rejects.toThrow(/LEVEL_UNSUPPORTED/);
});

test("feature level: a replay and a restore give each entry its own level", {
  tags: "slow",
}, async () => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = new MemoryDisk();
  const node = await rig.open(disk, rareFlushes, notRaised);
  await shipped(node);
  await deleteOthers(node, "before");
  const target = atIndex(node.node.status().appliedIndex);
  await raise(node);
  await deleteOthers(node, "after");
  await shipped(node);
  const killed = disk.fork({ kind: "kept" });
  await node.node.close();
  for (const files of [killed, await rig.restore()]) {
    const copy = await rig.openAlone(files);
    expect(await idsLeft(copy, "before")).toEqual(atLevel1);
    expect(await idsLeft(copy, "after")).toEqual(atLevel2);
    await copy.node.close();
  }
  expect(await rig.restored({ target }, levelOf)).toBe(1);
});

test("feature level: a time between the last write and a raise has the old level", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const node = await rig.open(new MemoryDisk(), rareFlushes, notRaised);
  await shipped(node);
  await node.run("set", "last", "write");
  await pause(5);
  const target = atTime(Date.now());
  await pause(5);
  await raise(node);
  await node.run("del", "last");
  await shipped(node);
  await node.node.close();
  const found = async (copy: TestNode) => [levelOf(copy), await copy.run("exists", "last")];
  expect(await rig.restored({ target }, found)).toEqual([1, ":1\r\n"]);
});

test("feature level: a lagging backup uploads older entries in the older format", async () => {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const node = await rig.open(new MemoryDisk(), { ...rareFlushes, flushBytes: 1 << 26 }, notRaised);
  onTestFinished(() => node.node.close());
  await shipped(node);
  const outage = Promise.withResolvers<null>();
  let isWaiting = false;
  objects.fault = () => {
    isWaiting = true;
    return outage.promise;
  };
  await node.run("set", "first", "write");
  await until(() => isWaiting);
  await node.run("set", "before", "b".repeat(1_100_000));
  await raise(node, thisBuild.levelMax);
  await node.run("set", "after", "a".repeat(1_200_000));
  outage.resolve(null);
  await shipped(node);
  const parts = [...objects.objects].filter(([name]) => name.includes("/entries/"));
  const isDerived = parts.map(([, part]) => part.readBigUInt64BE("STRMPART\x01".length) !== 0n);
  expect(isDerived).toEqual([false, true]);
});

test("feature level: reads and search indexes follow a raise", async () => {
  const node = await openTestNode(new MemoryDisk(), {}, notRaised);
  onTestFinished(() => node.node.close());
  const client = new SearchClient(node);
  await client.setUp(["JSON.SET", "team", "$", team]);
  for (const [name, path] of Object.entries({ admins, all: "$[*].id" }))
    await client.setUp(["FT.CREATE", name, "ON", "JSON", "SCHEMA", path, "AS", "id", "NUMERIC"]);
  const seen = async () => [
    await client.send("JSON.GET team", admins),
    await client.send("EVAL_RO", "return redis.call('json.get', 'team', ARGV[1])", 0, admins),
    await client.keys("admins", "@id:[2 2]"),
    await client.send("FT.SEARCH all * RETURN 3", admins, "AS", "ids", "DIALECT", 3),
  ];
  const indexer: Indexer = Reflect.get(replicaOf(node).search, "indexer");
  const unaffected = () => indexer.all.find(({ name }) => name === "all")?.index;
  expect(await seen()).toEqual(["[1]", "[1]", [], [1, "team", ["ids", "[1]"]]]);
  const before = unaffected();
  await raise(node);
  expect(await seen()).toEqual(["[1,2]", "[1,2]", ["team"], [1, "team", ["ids", "[1,2]"]]]);
  expect(unaffected()).toBe(before);
});

test("feature level: a converted database keeps its level, on nodes of both builds", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const disk = new MemoryDisk();
  await (await openTestNode(disk, { nodeId: "a" }, older)).node.close();
  provideKek();
  await convertDirectory("attach", smallOptions, { disk });
  cluster.disks.set("a", disk);
  const a = await cluster.start("a");
  await recover(a, {});
  await leaderOf([a]);
  const old = await cluster.open("b", {}, older);
  await deleteOthers(a, "before");
  await inStep([a, old]);
  expect(hashOf(old)).toBe(hashOf(a));
  await old.node.close();
  const b = await cluster.open("b");
  await raise(a);
  await a.node.checkpoint();
  // The log lacks the first entries, so this node starts from a snapshot.
  const c = await cluster.open("c");
  await deleteOthers(a, "after");
  await inStep([a, b, c]);
  for (const node of [a, b, c])
    expect([await idsLeft(node, "before"), await idsLeft(node, "after")]).toEqual([
      atLevel1,
      atLevel2,
    ]);
  await closeAll([a, b, c]);
});

test.each([1, 2, thisBuild.levelMax])(
  "feature level: a group that is added to a cluster at level %i starts at that level",
  { tags: "slow" },
  async (level) => {
    const groups = new TestGroups();
    onTestFinished(() => closeAll(groups.nodes));
    await groups.add({}, { build: { ...thisBuild, initialLevel: level } });
    const added = new TestCluster(groups.peers);
    const keyring = () => groups.clusters[0].storage.connect(Date.now).keyring();
    added.groups = {
      ...(groups.clusters[0].groups as ClusterGroups),
      own: 1,
      firstSlots: "none",
      keyring,
    };
    groups.nodes.push(await added.open("added"));
    expect(groups.nodes.map(levelOf)).toEqual([level, level]);
  },
);

test("feature level: a script cannot search a write-only document at either level", async () => {
  const node = await openTestNode(new MemoryDisk(), {}, notRaised);
  onTestFinished(() => node.node.close());
  const { engine } = node.node;
  await node.run("json.set", "team", "$", team);
  const args = Args.of("return redis.call('json.del', 'team', '$[?(@.id>9)]')", "0");
  const search = async (rules: string): Promise<string> => {
    await engine.users.set("writer", ["reset", ...rules.split(" ")]);
    const reply = new RespWriter();
    await submit(reply, (client) =>
      engine.write(client, commandNamed("eval") as CommandSpec, 0, args, "writer"),
    );
    return reply.take().toString();
  };
  const querying = listedCommands
    .map(({ name }) => name)
    .filter((name) => name.startsWith("json.") && commandNamed(name)?.keyFlags);
  for (const name of [...querying, "json.del|team"])
    expect(await search(`+eval (%W~t* +${name})`)).toContain("SCRIPT_NEEDS_UPGRADE");
  expect(await search(`%W~* +@all -${querying.join(" -")}`)).toContain("no permissions to run");
  expect(await search("%W~t* %R~* +@all")).toBe(":0\r\n");
  await raise(node);
  expect(await search("%W~* +@all")).toContain("No permissions to access a key");
});

test("feature level: level 1 refuses new search options, before later errors", async () => {
  const node = await openTestNode(new MemoryDisk(), rareFlushes, notRaised);
  onTestFinished(() => node.node.close());
  const client = new SearchClient(node);
  await client.setUp("FT.CREATE i LANGUAGE English SCHEMA t TEXT");
  const vector = "v VECTOR SVS-VAMANA 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2";
  const lines = [
    ["LANGUAGE German", "FT.CREATE a LANGUAGE German SCHEMA t TEXT"],
    ["LANGUAGE_FIELD", "FT.CREATE b LANGUAGE_FIELD l SCHEMA t TEXT"],
    ["SVS-VAMANA", `FT.CREATE c SCHEMA ${vector}`],
    ["SVS-VAMANA", `FT.ALTER i SCHEMA ADD ${vector}`],
  ];
  for (const [option, line] of lines)
    for (const rest of ["", " x y"])
      expect(await client.send(line + rest)).toContain(`-ERR ${option} is not supported`);
  const allowHybrid = () => node.node.engine.users.set("u", ["(+FT.HYBRID)"]);
  await expect(allowHybrid()).rejects.toThrow("FEATURE_LEVEL_TOO_LOW");
  await raise(node);
  await allowHybrid();
  for (const [, line] of lines) {
    expect(await client.send(`${line} x y`)).toContain("Invalid field type");
    expect(await client.send(line)).toBe("OK");
  }
});

test("feature level: JSON and search keep their earlier answers until the raise", async () => {
  const node = await openTestNode(new MemoryDisk(), rareFlushes, notRaised);
  onTestFinished(() => node.node.close());
  const client = new SearchClient(node);
  await client.setUp("FT.CREATE i ON JSON SCHEMA $t AS t TAG");
  const cases = [
    ["JSON.NUMINCRBY k big 1", "1.8446744073709552e19", "18446744073709551615"],
    ["JSON.NUMINCRBY k big 2", "1.8446744073709552e19", "-ERR numeric overflow"],
    ["JSON.NUMINCRBY k list[0] 9223372036854775808", "9.223372036854776e18", "9223372036854775815"],
    ["JSON.GET k $.list[-2]", "[]", "[7]"],
    ["JSON.GET k $[?(@>=$.list)]", "[[7]]", "[]"],
    ["FT.SEARCH i @t:{x} NOCONTENT", [0], [1, "k"]],
    ["FT.SEARCH i * RETURN 1 $.no", [1, "k", []], [1, "k", ["$.no", null]]],
    ["FT.CREATE j ASYNC SCHEMA t TAG", expect.stringMatching(/ASYNC is not supported/), "OK"],
  ] as const;
  for (const level of [1, 2]) {
    if (level === 2) await raise(node);
    for (const row of cases) {
      await client.setUp(
        `JSON.SET k $ '{"big":18446744073709551614,"list":[7],"t":"x","no":null}'`,
      );
      expect.soft(await client.send(row[0]), row[0]).toEqual(row[level]);
    }
  }
});

test("feature level: payloads of RDB version 15 are accepted from level 4 on", async () => {
  const started = await openTestNode(new MemoryDisk(), {}, notRaised);
  const restore = (type: number, version: number) =>
    started.run("restore", "k", "0", sealParts([Buffer.of(type, 1, 118)], version), "replace");
  const restoreFunctions = () => started.run("function", "restore", sealParts([], 15));
  await raise(started, 3);
  expect(await restore(0, 15)).toContain("payload version");
  expect(await restoreFunctions()).toContain("payload version");
  await raise(started, 4);
  expect(await restore(0, 15)).toContain("OK");
  expect(await restoreFunctions()).toContain("OK");
  expect(await restore(29, 15)).toContain("a compact hash");
  expect(await restore(0, 16)).toContain("payload version");
  expect(await started.run("get", "k")).toContain("v");
  await started.node.close();
});
