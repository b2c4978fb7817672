/**
 * Test helper: nodes with their own test KEKs, which are closed when the test ends.
 * @module
 */
import { expect, onTestFinished, vi } from "vitest";
import { inStep, TestCluster } from "../../cluster/testing/nodes.ts";
import { controlOpcodes } from "../../formats/codec/control.ts";
import type { NodeDeps } from "../../node/open.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { fresh, openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { keyOperations } from "../operations.ts";
import { Providers } from "./providers.ts";

type Options = Partial<NodeOptions>;
export type KeyNode = ReturnType<typeof keyNode>;

const keks = ["test:a", "test:b"];

function keyNode(opened: TestNode, disk: MemoryDisk, providers: Providers) {
  // A node that the test has halted reports that again when it closes.
  onTestFinished(() => opened.node.close().catch(() => {}));
  const replica = replicaOf(opened);
  const kek = (name: string) => providers.made.get(name) ?? expect.unreachable();
  // These operations act on this node alone, whereas a member's `node.keys` forwards them.
  return { ...opened, replica, disk, kek, keys: keyOperations(replica) };
}

/** A single node, by default with the KEKs `test:a` and `test:b`. */
export async function openSingle(
  options: Options = {},
  deps: NodeDeps = {},
  disk = new MemoryDisk(),
) {
  const providers = new Providers();
  const opened = await openTestNode(
    disk,
    { keks, ...options },
    { openKek: providers.open, ...deps },
  );
  return keyNode(opened, disk, providers);
}

/** A leader `a` and its follower `b`, neither of which flushes merely because time passes. */
export async function openPair(options: Options = {}, ofFollower: Options = {}) {
  const cluster = new TestCluster();
  const open = async (name: string, own: Options) => {
    const providers = new Providers();
    const all = { keks, flushIntervalMs: Infinity, ...options, ...own };
    const opened = await cluster.open(name, all, { openKek: providers.open });
    return keyNode(opened, cluster.disks.get(name) as MemoryDisk, providers);
  };
  const leader = await open("a", {});
  const follower = await open("b", ofFollower);
  await inStep([leader, follower]);
  return { cluster, leader, follower };
}

/** Writes a value on the first node, and flushes it to the stores of all. */
export async function storeValue(...nodes: KeyNode[]): Promise<void> {
  expect(await nodes[0].run("set", "k", "v")).toBe("+OK\r\n");
  await inStep(nodes);
  for (const { node } of nodes) await node.checkpoint();
}

/** Prevents ordinary compaction from moving the node's data to a newer key. */
export function keepDataUnder({ replica }: KeyNode, keyId: number): void {
  replica.store.compactor.order({ keyId, bytesPerSecond: 1, paused: true });
}

/** Re-encrypts this node's data under a key. */
export async function rewriteAll({ keys }: KeyNode, keyId: number): Promise<void> {
  await keys.startRewrite(fresh(), keyId, 0);
  await until(() => keys.rewrite(keyId)?.state === "done");
}

/** Checks that an operation fails before the node has proposed any change to the keyring. */
export async function expectRefused(
  { replica }: KeyNode,
  operation: (request: string) => Promise<unknown>,
  error: string | RegExp,
): Promise<void> {
  using propose = vi.spyOn(replica, "propose");
  await expect(operation(fresh())).rejects.toThrow(error);
  const opcodes = propose.mock.calls.map(([{ opcode }]) => opcode);
  expect(opcodes.filter((opcode) => opcode !== controlOpcodes.registration)).toEqual([]);
}

/** The places in which the node's proof finds the key, or data under it. */
export async function placesOf({ keys }: KeyNode, keyId: number): Promise<string[]> {
  const { counted } = await keys.proof(keyId);
  return counted.filter(({ count }) => count > 0).map(({ surface }) => surface);
}
