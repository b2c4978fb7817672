// Goal: a cluster names each KEK that opens erased data in etcd, for exactly as long as it uses it.
// Method: whole nodes erase keys and change their KEKs.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { closeAll, inStep, recover, TestCluster } from "../../cluster/testing/nodes.ts";
import { convertDirectory } from "../../node/open.ts";
import { fresh, openTestNode, smallOptions, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { pause } from "../../platform/testing/wait.ts";
import { certified, erase, untilState } from "../testing/erasing.ts";
import { Providers } from "../testing/providers.ts";
import { etcdFiles } from "./remains.ts";

const keks = ["test:a", "test:b"];
const deps = { openKek: new Providers().open };

async function expectNamed(nodes: readonly TestNode[], kekIds: readonly string[]): Promise<void> {
  await pause(500);
  for (const { node } of nodes) {
    expect(node.status().erasure?.keksToReplace).toEqual(kekIds);
    expect((await node.erasure.status("")).keksToReplace).toEqual(kekIds);
  }
}

test("etcd: every node names the KEKs of an erasure until all are replaced", {
  tags: "slow",
}, async () => {
  const cluster = new TestCluster();
  const open = (name: string) => cluster.open(name, { keks }, deps);
  const nodes = [await open("a"), await open("b")];
  onTestFinished(() => closeAll(nodes));
  const [leader] = nodes;
  const { keys, erasure } = leader.node;
  await expectNamed(nodes, []);
  await certified(leader, await erase(leader, "t:"));
  expect((await erasure.status("")).unchecked).toContain(etcdFiles);
  await nodes[1].node.close();
  nodes[1] = await open("b");
  await inStep(nodes);
  await keys.replaceKek(fresh(), "test:a", "test:a");
  await expectNamed(nodes, keks);
  for (const { node } of nodes) await node.keys.configureKeks([...keks, "test:c"]);
  await keys.replaceKek(fresh(), "test:a", "test:c");
  await expectNamed(nodes, ["test:b"]);
  await keys.removeKek(fresh(), "test:b");
  await expectNamed(nodes, []);
  await certified(leader, await erase(leader, "u:"));
  await expectNamed(nodes, ["test:c"]);
  await certified(leader, await erase(leader, "v:"));
  await keys.replaceKek(fresh(), "test:c", "test:a");
  await expectNamed(nodes, ["test:a"]);
});

test("etcd: the KEKs are named while the certificate waits for old backups", async () => {
  const destination = new MemoryObjects();
  const node = await new TestCluster().open("a", { keks }, { ...deps, destination });
  onTestFinished(() => node.node.close());
  await untilState(node, await erase(node, "t:"), "expiring");
  await expectNamed([node], keks);
});

test("etcd: a KEK counts even if its data keys were retired before the cycle", async () => {
  const node = await new TestCluster().open("a", { keks }, deps);
  onTestFinished(() => node.node.close());
  const { keys } = node.node;
  for (const purpose of ["storage", "log"] as const)
    await keys.rotate(fresh(), purpose, 0, ["test:b"]);
  await pause(5000);
  for (const id of [1, 2]) await keys.retire(fresh(), id);
  await certified(node, await erase(node, "t:"));
  await expectNamed([node], keks);
});

test("etcd: an erasure on a single node names no KEK, even after a conversion", async () => {
  const disk = new MemoryDisk();
  const options = { keks, nodeId: "a", eraseWithinMs: 3_600_000 };
  const single = await openTestNode(disk, options, deps);
  await certified(single, await erase(single, "t:"));
  expect((await single.node.erasure.status("")).unchecked.join()).not.toContain("etcd");
  await expectNamed([single], []);
  await single.node.close();
  await convertDirectory("attach", { ...smallOptions, ...options }, { ...deps, disk });
  const cluster = new TestCluster();
  cluster.disks.set("a", disk);
  const member = await cluster.start("a", options, deps);
  onTestFinished(() => member.node.close());
  await recover(member, { nodes: 1 });
  await member.node.joined;
  await expectNamed([member], []);
});
