// Goal: a cluster with several groups records the first slots of each group in its log, and every
// node of the group knows them, also after a restart.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { parseSlots } from "../../base/slots.ts";
import { fresh, smallOptions, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { joiningPath } from "../../replica/files/data-directory.ts";
import type { AdminBackend } from "../../servers/admin/backend.ts";
import { beginMigration } from "../../servers/admin/slots.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { TestGroups } from "../testing/groups.ts";
import { closeAll, inStep, leaderOf, recover, TestCluster } from "../testing/nodes.ts";

const groups: ClusterGroups = {
  directory: null,
  own: 0,
  firstSlots: "0-99",
  foundingProblem: null,
  trust: () => {},
  all: [],
  onChange: () => {},
  publish: () => {},
  refresh: async () => {},
  keyring: async () => null,
  close: async () => {},
};

test("groups: the first slots are in the log before any write of a client", async () => {
  const cluster = new TestCluster();
  cluster.groups = groups;
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  const leader = await leaderOf(nodes);
  const script = "return redis.call('get', 'foo')";
  expect(await leader.run("eval", script, "0")).toMatch(/non local key/);
  await inStep(nodes);
  for (const { node } of nodes) expect(node.engine.slots.rows.get("owned")).toBe("0-99");
  await closeAll(nodes);
  const again = [await cluster.open("b"), await cluster.open("a")];
  expect(await (await leaderOf(again)).run("eval", script, "0")).toMatch(/non local key/);
  await inStep(again);
  for (const { node } of again) expect(node.engine.slots.rows.get("owned")).toBe("0-99");
  await closeAll(again);
});

test("groups: a group that began alone keeps all slots after a recovery", async () => {
  const cluster = new TestCluster();
  const alone = await cluster.open("a");
  await alone.run("set", "foo", "v");
  await alone.node.close();
  cluster.group.lose(0);
  cluster.groups = groups;
  const again = await cluster.start("a");
  await recover(again, { nodes: 1 });
  await leaderOf([again]);
  expect(again.node.engine.slots.text).toBe("0-16383");
  await again.node.close();
});

test("groups: slots migrate only if users, functions and settings are equal", async () => {
  const { nodes } = await new TestGroups().open();
  onTestFinished(() => closeAll(nodes));
  const [{ node, run }] = nodes;
  expect(await node.cluster?.compareGroups(0, 1)).toEqual([]);
  await node.engine.users.set("ann", ["on"]);
  await run("function", "load", "#!lua name=l\nredis.register_function('f', function() end)");
  const { sharedSettings } = node.engine;
  await sharedSettings.set(new Map([[sharedSettings.names[0], "77"]]));
  const request = { source: 0, target: 1, slots: "5", force: false };
  await expect(beginMigration({ cluster: node.cluster } as AdminBackend, request)).rejects.toThrow(
    /SLOTS_GROUPS_DIFFER.*ACL users and functions and settings/,
  );
});

test("groups: slots of an encrypted group migrate only to one that is encrypted too", async () => {
  const all = await new TestGroups().open({ encryption: "off" });
  const { nodes, clusters } = all;
  onTestFinished(() => closeAll(nodes));
  for (const [group, cluster] of clusters.entries()) {
    await nodes[group].node.close();
    nodes[group] = await leaderOf([await cluster.open(`g${group}`, { encryption: "migrate" })]);
  }
  const encrypt = async ({ node: { keys } }: TestNode): Promise<void> => {
    await keys.bootstrap(fresh());
    await keys.enableStorage(fresh());
    await keys.startRewrite(fresh(), 0, 0);
    await until(() => keys.rewrite(0)?.state === "done");
    await keys.enableLog(fresh());
  };
  const [source, target] = nodes;
  const migrate = async (slots: string): Promise<void> => {
    await source.node.cluster?.slotsOf(0).begin(1, parseSlots(slots));
    await until(() => source.node.engine.slots.rows.get("out")?.includes("ended") === true);
  };
  await migrate("1");
  await encrypt(source);
  await expect(migrate("2")).rejects.toThrow("SLOTS_TARGET_UNENCRYPTED");
  await encrypt(target);
  await migrate("3");
  expect(target.node.engine.slots.text).toBe("1,3");
});

test("groups: no migration begins while the directory is unreachable", async () => {
  const directory = { problem: new StrongroomError("DIRECTORY_UNREACHABLE") };
  const backend = { cluster: { groups: { all: [{ group: 1 }], directory } } };
  const request = { source: 0, target: 1, slots: "5", force: true };
  await expect(beginMigration(backend as unknown as AdminBackend, request)).rejects.toThrow(
    "DIRECTORY_UNREACHABLE",
  );
});

test("groups: the last serving node of a group cannot be removed", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a")];
  onTestFinished(() => closeAll(nodes));
  await expect(nodes[0].node.cluster?.remove("a")).rejects.toThrow("CLUSTER_LAST_NODE");
  nodes.push(await cluster.open("b"));
  await inStep(nodes);
  await nodes[0].node.cluster?.remove("a");
});

test("groups: copying the users of an open group does not remove the password", async () => {
  const { nodes } = await new TestGroups().open();
  onTestFinished(() => closeAll(nodes));
  const [{ cluster, engine }, added] = nodes.map(({ node }) => node);
  await engine.users.set("default", [">secret"]);
  await expect(cluster?.syncUsers(1, false)).rejects.toThrow("USERS_SOURCE_OPEN");
  await cluster?.syncUsers(0, false);
  expect([engine.users.isOpen, added.engine.users.isOpen]).toEqual([false, false]);
});

test("groups: the first keyring document does not make a node with a token a founder", async () => {
  const cluster = new TestCluster();
  const connect = cluster.storage.connect.bind(cluster.storage);
  let first: Buffer | null = null;
  vi.spyOn(cluster.storage, "connect").mockImplementation((...all) => {
    const root = connect(...all);
    const found = root.recovery.found.bind(root.recovery);
    vi.spyOn(root.recovery, "found").mockImplementation((document, entry) => {
      first = Buffer.from(document);
      return found(document, entry);
    });
    vi.spyOn(root, "keyring").mockResolvedValueOnce(first);
    return root;
  });
  const nodes = [await cluster.open("a")];
  onTestFinished(() => closeAll(nodes));
  nodes.push(await cluster.open("b", { clusterId: nodes[0].node.status().clusterId }));
  expect(cluster.disks.get("b")?.status(joiningPath(smallOptions.dataDir))).not.toBeNull();
});

test("groups: a node that is killed while it marks itself as joining starts again", async () => {
  const cluster = new TestCluster();
  const nodes = [await cluster.open("a")];
  onTestFinished(() => closeAll(nodes));
  await until(() => /applied_index": [1-9]/.test(String(cluster.storage.document)));
  const marker = joiningPath(smallOptions.dataDir);
  const disk = new MemoryDisk();
  const open = disk.open.bind(disk);
  vi.spyOn(disk, "open").mockImplementation((path, options) => {
    const file = open(path, options);
    if (!path.startsWith(marker)) return file;
    cluster.disks.set("b", disk.fork({ kind: "kept" }));
    throw new Error("killed");
  });
  cluster.disks.set("b", disk);
  await expect(cluster.open("b")).rejects.toThrow("killed");
  nodes.push(await cluster.open("b"));
  expect(cluster.disks.get("b")?.status(marker)).not.toBeNull();
});

test("groups: a node that disagrees about the number of groups founds none", async () => {
  const cluster = new TestCluster();
  cluster.groups = { ...groups, foundingProblem: "--groups is 2, but etcd has 3" };
  await expect(cluster.open("a")).rejects.toThrow(/CONFIG_INVALID.*etcd has 3/);
  expect(cluster.storage.document).toBeNull();
});

test("groups: no slots are handed over while the directory is unreachable", async () => {
  const { nodes, clusters } = await new TestGroups().open();
  onTestFinished(() => closeAll(nodes));
  const [{ node }] = nodes;
  const request = { source: 0, target: 1, slots: "5", force: false };
  await beginMigration({ cluster: node.cluster } as AdminBackend, request);
  const directory = { problem: new StrongroomError("DIRECTORY_UNREACHABLE") };
  Object.assign(clusters[0].groups ?? {}, { directory });
  await pause(31_000);
  expect(node.engine.slots.rows.get("out")).toMatch(/ended.*DIRECTORY_UNREACHABLE/);
  expect(node.engine.slots.text).toBe("0-16383");
});
