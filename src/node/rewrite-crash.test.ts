// Goal: a crash during the rewrite of a key loses nothing. Once the request was answered, the next
// start resumes and finishes the rewrite by itself.
// Method: the test crashes a start, rewrite and stop at every disk operation, and then opens the
// disk again.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { type CrashVariant, MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import { until } from "../platform/testing/wait.ts";
import { fresh, openTestNode, type TestNode } from "./testing/harness.ts";

const old = 1;
const count = 40;
const value = (n: number): string => `${n}`.padEnd(1800, "v");
const fates: CrashVariant[] = [
  { kind: "kept" },
  { kind: "dropped" },
  { kind: "torn", seed: 1 },
  { kind: "torn", seed: 2 },
];
const calm = { flushIntervalMs: 3_600_000, flushBytes: 1 << 20 };

/** A disk with all data under the old key. The request to keep it there is durable. */
async function prepared(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, calm);
  for (let n = 0; n < count; n++) {
    await node.run("set", `k${n}`, value(n));
    if (n % 8 === 7) await node.node.checkpoint();
  }
  await node.node.keys.rotate("1".repeat(32), "storage", 0);
  await node.node.keys.startRewrite(fresh(), old, 1);
  await node.node.keys.cancelRewrite(fresh(), old);
  await node.node.close();
  return disk;
}

function under(disk: MemoryDisk): number {
  let bytes = 0;
  for (const [path, data] of disk.contents())
    if (path.endsWith(".segment") && data.length > 38 && data.readUInt32BE(34) === old)
      bytes += data.length;
  return bytes;
}

const isDone = (node: TestNode): boolean => node.node.keys.rewrite(old)?.state === "done";

/** @returns True if the request was answered before the crash. */
async function rewrite(disk: MemoryDisk): Promise<boolean> {
  let answered = false;
  let node: TestNode | null = null;
  try {
    node = await openTestNode(disk, calm);
    await node.node.keys.startRewrite(fresh(), old, 0);
    answered = true;
    await until(() => disk.crashed || isDone(node as TestNode));
    await node.node.close();
  } catch (error) {
    if (!disk.crashed) throw error;
    void node?.node.close().catch(() => {});
  }
  return answered;
}

async function judge(disk: MemoryDisk, answered: boolean, where: string): Promise<string[]> {
  const problems: string[] = [];
  const node = await openTestNode(disk, calm);
  const state = node.node.keys.rewrite(old)?.state;
  if (answered && state !== "running" && state !== "done") problems.push(`${where}: ${state}`);
  if (!answered && state === "cancelled") await node.node.keys.startRewrite(fresh(), old, 0);
  await until(() => isDone(node));
  if (!isDone(node)) problems.push(`${where}: not done`);
  // The node deletes files left by the crash shortly after it begins to serve.
  await until(() => under(disk) === 0);
  if (under(disk) > 0) problems.push(`${where}: ${under(disk)} bytes left`);
  for (let n = 0; n < count; n++)
    if (!(await node.run("get", `k${n}`)).includes(value(n))) problems.push(`${where}: k${n}`);
  await node.node.close();
  return problems;
}

test("rewrite: resumes after a crash at any operation, and loses nothing", {
  tags: "slow",
}, async () => {
  const disk = await prepared();
  expect(under(disk)).toBeGreaterThan(count * 1800);
  const whole = disk.fork({ kind: "kept" });
  const before = whole.operations;
  expect(await rewrite(whole)).toBe(true);
  expect(under(whole)).toBe(0);
  const operations = whole.operations - before;
  expect(operations).toBeGreaterThan(30);
  const problems: string[] = [];
  for (let n = 1; n < operations; n += sized(7, 1)) {
    const incarnation = disk.fork({ kind: "kept" });
    incarnation.stopAfter(n);
    const answered = await rewrite(incarnation);
    const fate = fates[n % fates.length];
    const where = `stop at ${n} of ${operations}, ${JSON.stringify(fate)}`;
    problems.push(...(await judge(incarnation.fork(fate), answered, where)));
  }
  expect(problems).toEqual([]);
});
