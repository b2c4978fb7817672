// Goal: after a cycle, an attacker with the KEK finds no deleted data on any node, and can confirm
// no deleted key name, even if nodes are killed, leaders change and slots migrate.
// Method: random commands write unique markers and delete some. The independent reader decrypts
// every record, live or dead. It must find exactly the markers that clients can read.
// @module-tag python
import { expect, test, vi } from "vitest";
import { parseSlots } from "../../src/base/slots.ts";
import { TestGroups } from "../../src/cluster/testing/groups.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../../src/cluster/testing/nodes.ts";
import {
  certificateOf,
  type SignedStatement,
} from "../../src/key-management/erasure/certificate.ts";
import {
  certified,
  erase,
  eraseNow,
  untilState,
} from "../../src/key-management/testing/erasing.ts";
import { openTestNode, type TestNode, timedFlushes } from "../../src/node/testing/harness.ts";
import { chooser } from "../../src/platform/testing/chooser.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../src/platform/testing/memory-objects.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { ErasureRows } from "../../src/replica/shared/erasure-rows.ts";
import { Markers } from "../support/markers.ts";

/**
 * Stops the leader once before each change of the state of erasure, when the step's work is done.
 * @param stop - Kills the node. The change then fails.
 * @returns the changes at which it has stopped a leader.
 */
function stopAtEachStep(stop: () => Promise<void>): Set<string> {
  const seen = new Set<string>();
  const { change } = ErasureRows.prototype;
  vi.spyOn(ErasureRows.prototype, "change").mockImplementation(async function (
    this: ErasureRows,
    ...changes
  ) {
    const [{ name, from, to }] = changes;
    const step = `${name.split(":")[0]} ${/"(?:step|state)":"(\w+)"/.exec(to)?.[1] ?? to === ""}`;
    if (seen.has(step) || (name.startsWith("erasure") && from === ""))
      return change.apply(this, changes);
    seen.add(step);
    await stop();
    return false;
  });
  return seen;
}

const stepCount = 11;

test("erasure: one node, killed at every step, keeps exactly the live markers", async () => {
  const markers = new Markers(chooser(1));
  let disk = new MemoryDisk();
  let node = await openTestNode(disk, timedFlushes);
  await markers.write(node.run, sized(3000, 30_000));
  await pause(5);
  const before = await markers.kept(node.run);
  expect((await markers.foundOn(disk)).markers.length).toBeGreaterThan(before.length);
  const done = Promise.withResolvers<void>();
  const steps = stopAtEachStep(async () => {
    const killed = node;
    disk = disk.fork({ kind: "kept" });
    await killed.node.close();
    node = await openTestNode(disk, timedFlushes);
    if (steps.size === stepCount) done.resolve();
  });
  const id = await erase(node, "tenant:");
  await done.promise;
  await certified(node, id);
  vi.restoreAllMocks();
  expect(await node.run("KEYS", "tenant:*")).toBe("*0\r\n");
  const kept = await markers.kept(node.run);
  const { markers: found, text } = await markers.foundOn(disk);
  expect(found).toEqual(kept);
  expect(text).not.toContain("tenant:");
  expect(kept.length).toBeGreaterThan(300);
  await node.node.close();
});

const withBackup = sized([false], [false, true]);

test.each(withBackup)("erasure: a new leader at every step, backup: %s", async (backup) => {
  const markers = new Markers(chooser(2));
  const cluster = new TestCluster();
  const names = ["a", "b"];
  // These nodes flush only when the cycle asks for it.
  const options = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20, backupIntervalMs: 5 };
  const destination = new MemoryObjects();
  const deps = backup ? { destination } : {};
  const nodes: TestNode[] = [];
  for (const name of names) nodes.push(await cluster.open(name, options, deps));
  const first = await leaderOf(nodes);
  await markers.write(first.run, sized(1500, 20_000));
  await inStep(nodes);
  await Promise.all(nodes.map(({ node }) => node.checkpoint()));
  await markers.write(first.run, 500);
  await pause(5);
  const done = Promise.withResolvers<void>();
  const steps = stopAtEachStep(async () => {
    const count = steps.size;
    const at = nodes.indexOf(await leaderOf(nodes));
    await cluster.kill(nodes[at]);
    nodes[at] = await cluster.open(names[at], options, deps);
    if (count === stepCount) done.resolve();
  });
  const id = await (backup ? eraseNow : erase)(first, "tenant:");
  await done.promise;
  const certificate = JSON.parse(await certified(nodes[0], id));
  vi.restoreAllMocks();
  expect(certificate.groups[0]).toMatchObject({ retiredKeys: [1, 2], removedNodes: [] });
  const kept = await markers.kept((await leaderOf(nodes)).run);
  await closeAll(nodes);
  const searches = [...cluster.disks.values()].map((disk) => markers.foundOn(disk));
  if (backup) searches.push(markers.foundInBackup(destination));
  for (const { markers: found, text } of await Promise.all(searches)) {
    expect(found).toEqual(kept);
    expect(text).not.toContain("tenant:");
  }
});

test("erasure: no key escapes with its slot, and a move leaves no copy", async () => {
  const markers = new Markers(chooser(3));
  const { nodes, clusters, peers } = await new TestGroups().open();
  const [source, target] = nodes;
  await markers.write(source.run, sized(1500, 20_000));
  await pause(5);
  peers.unreachable.add("g1");
  await expect(erase(source, "tenant:")).rejects.toThrow(/ERASE_REFUSED.*group 1/);
  peers.unreachable.clear();
  // The source searches only after the empty target has finished, and the move has sent all keys.
  const searching = Promise.withResolvers<void>();
  const { erasures } = (source.node as unknown as { replica: Replica }).replica;
  const change = erasures.change.bind(erasures);
  erasures.change = async (...changes) => {
    if (changes[0].name === "search:") await searching.promise;
    return change(...changes);
  };
  const id = await erase(target, "tenant:");
  await untilState(target, id, "confirming");
  await source.node.cluster?.slotsOf(0).begin(1, parseSlots("0-9999"));
  await until(async () => (await target.run("KEYS", "tenant:*")) !== "*0\r\n");
  await pause(200);
  searching.resolve();
  const statements: SignedStatement[] = [];
  for (const node of nodes) {
    await untilState(node, id, "erased");
    statements.push(JSON.parse(await node.node.erasure.statement(id)));
  }
  expect(certificateOf(statements).erasures).toEqual([id]);
  expect(() => certificateOf(statements.slice(1))).toThrow(/is missing group 0/);
  const slotsAt = ({ node }: TestNode) => node.engine.slots;
  await until(() => slotsAt(target).text === "0-9999" && !slotsAt(source).rows.has("leftover"));
  const kept = new Set((await Promise.all(nodes.map(({ run }) => markers.kept(run)))).flat());
  await closeAll(nodes);
  for (const disk of clusters.flatMap(({ disks }) => [...disks.values()])) {
    const { markers: found, text } = await markers.foundOn(disk);
    expect(found.filter((marker) => !kept.has(marker))).toEqual([]);
    expect(text).not.toContain("tenant:");
  }
});
