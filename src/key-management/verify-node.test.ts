// Goal: verification finds and reports every location that cannot be decrypted, and reports nothing
// on an intact node, while clients write and the compactor runs.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { VerifyProgress } from "./verify-node.ts";

async function fill(node: TestNode, keys: number, from = 0): Promise<void> {
  for (let n = from; n < from + keys; n++) await node.run("set", `k${n}`, `${n}`.padEnd(1000, "v"));
  await node.node.checkpoint();
}

async function verified(node: TestNode, bytesPerSecond = 2 ** 40): Promise<VerifyProgress> {
  let last: VerifyProgress | null = null;
  for await (const progress of node.node.verify(bytesPerSecond)) last = progress;
  expect(last?.phase).toBe("done");
  return last as VerifyProgress;
}

/** Changes one byte in the middle of the largest file with this ending. */
function corrupt(disk: MemoryDisk, ending: string): void {
  const files = [...disk.contents()].filter(([name]) => name.endsWith(ending));
  const [path, data] = files.sort(([, one], [, other]) => other.length - one.length)[0] ?? ["", ""];
  disk.rot(path, Math.floor(data.length / 2));
}

test("verification: an intact node is clean, and serves meanwhile", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 300);
  await node.node.keys.rotate("1".padStart(32, "0"), "storage", 0);
  const writing = fill(node, 300, 300);
  const during = await verified(node);
  await writing;
  expect(during).toMatchObject({ clean: true, failures: 0, findings: [] });
  const after = await verified(node);
  expect(after.clean).toBe(true);
  expect(after.records).toBeGreaterThanOrEqual(600);
  expect(after.entries).toBeGreaterThan(0);
  expect(after.bytesTotal).toBeGreaterThanOrEqual(after.bytes);
  expect(await node.run("get", "k5")).toContain("5vvv");
  await node.node.close();
});

test("verification: the records include a key that has only just been written", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { records } = await verified(node);
  await node.run("set", "k", "v");
  expect((await verified(node)).records).toBeGreaterThan(records);
  await node.node.close();
});

test("verification: a changed byte in the store is found, and its segment named", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 100);
  await verified(node);
  corrupt(disk, ".segment");
  const { clean, failures, findings } = await verified(node);
  expect([clean, failures > 0]).toEqual([false, true]);
  expect(findings[0]?.place).toMatch(/^segment \d+/);
  expect(findings[0]?.code).toMatch(/^(FILE_FRAME_DAMAGED|STORE_DAMAGED|CRYPTO_TAG_MISMATCH)$/);
  await node.node.close().catch(() => {});
});

test("verification: it keeps its speed limit, and ends when the caller stops reading", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node, 200);
  // Without the limit, the only report would be the last one.
  const phases: string[] = [];
  for await (const { phase } of node.node.verify(1000)) if (phases.push(phase) === 2) break;
  expect(phases).toHaveLength(2);
  expect(phases).not.toContain("done");
  await node.node.close();
});

test("verification: an unencrypted node is verified by its checksums", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { encryption: "off" });
  await fill(node, 100);
  const { clean, records, entries } = await verified(node);
  expect([clean, records >= 100, entries > 0]).toEqual([true, true, true]);
  await node.node.close();
});
