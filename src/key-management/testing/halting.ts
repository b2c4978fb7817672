/**
 * Test helper: disks whose log ends with an entry that cannot be applied, so that startup halts
 * there.
 * @module
 */
import type { GroupId } from "../../base/brand.ts";
import { readKeyringFile } from "../../control/keeper.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  logDigestOf,
  noLogDigest,
  readEntryHeader,
  writeEntryHeader,
} from "../../formats/codec/log-entry.ts";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { openSegmentLog } from "../../storage/log/segments/open.ts";

/** Id of the log key in a new directory. */
const logKeyId = 2;

/** The log of a stopped node. */
export function logOf(disk: MemoryDisk) {
  const cluster = readKeyringFile(disk, "/data")?.document.cluster;
  return openSegmentLog({
    disk,
    directory: "/data/log",
    cluster: cluster as never,
    group: 0 as GroupId,
    scheduler: systemScheduler,
    limits: { fileBytes: 64 << 10 },
  });
}

export type Turn = Omit<EntryHeader, "keyId">;
type Fill = (node: TestNode) => Promise<unknown>;

/** The disk of a node that stopped without a flush, with a last entry that no key opens. */
export function haltingDisk(fill: Fill): Promise<{ disk: MemoryDisk; index: number }> {
  return diskEndingWith(fill, (turn) => {
    const bad = Buffer.alloc(entryHeaderBytes + 60, 1);
    writeEntryHeader(bad, 0, { keyId: logKeyId, ...turn });
    bad.writeUInt16BE(0x0100, entryHeaderBytes);
    bad.writeUInt32BE(logKeyId, entryHeaderBytes + 2);
    return bad;
  });
}

/**
 * The disk of a node that stopped without a flush, with one more log entry.
 * @param entryOf - Makes the entry from its session, number and the digest of the log before it.
 */
export async function diskEndingWith(
  fill: Fill,
  entryOf: (turn: Turn) => Buffer,
): Promise<{ disk: MemoryDisk; index: number }> {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
  await fill(node);
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  const log = logOf(crashed);
  await log.start();
  let turn: Turn = { session: 0n, seq: 0, previous: noLogDigest };
  for (const { entry } of log.read(log.first)) {
    const { session, seq } = readEntryHeader(entry);
    turn = { session, seq: seq + 1, previous: logDigestOf(entry, loadPrimitives().sha256) };
  }
  const index = await new Promise<number>((resolve, reject) => {
    log.append(entryOf(turn), (error, at) => (error === null ? resolve(at) : reject(error)));
  });
  await log.close();
  return { disk: crashed, index };
}
