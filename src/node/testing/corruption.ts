/**
 * Corrupts records in the store of a stopped node.
 * @module
 */

import { kindPut } from "../../formats/codec/record.ts";
import {
  alignUp,
  blockBytes,
  fileSeed,
  frameHeaderBytes,
  frameSyncedThrough,
  writeFrameHeader,
} from "../../formats/files/framing.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { innerFiles, withOuterLayer } from "../../storage/store/testing/outer-layer.ts";
import { openTestNode, type TestNode } from "./harness.ts";

/** Longer than every other record of a small store. */
const largeBytes = 3000;

/**
 * Corrupts records. A second call repairs them.
 * @param bytesMin - Corrupts only larger records; by default only those of large values.
 * @param every - Of these, corrupts one in `every`.
 */
export function rotStore(disk: MemoryDisk, bytesMin = largeBytes, every = 1): void {
  let found = 0;
  for (const [path, bytes] of innerFiles(disk.contents())) {
    if (!path.endsWith(".segment")) continue;
    for (let at = blockBytes; at + frameHeaderBytes < bytes.length;) {
      const length = bytes.readUInt32BE(at);
      const put = bytes[at + frameHeaderBytes] === kindPut;
      if (put && length > bytesMin && ++found % every === 0) disk.rot(path, at + bytesMin / 2);
      at = length === 0 ? alignUp(at + 1) : at + frameHeaderBytes + length;
    }
  }
}

/** The frames of the records that are about as long as a value of this size. */
export function* recordsOfSize(disk: MemoryDisk, valueBytes: number) {
  for (const [path, bytes] of innerFiles(disk.contents())) {
    const number = Number(/\/store\/(\d+)\.segment$/.exec(path)?.[1] ?? 0);
    for (let at = blockBytes; number > 0 && at + frameHeaderBytes < bytes.length;) {
      const length = bytes.readUInt32BE(at);
      if (length > valueBytes && length < valueBytes + 200)
        yield { path, number, bytes, at, length };
      at = length === 0 ? alignUp(at + 1) : at + frameHeaderBytes + length;
    }
  }
}

/**
 * Flips a bit in each record that is about as long as a value of this size.
 * @param isForged - Also correct the checksum, which needs the key of the outer layer.
 * @returns the number of such records.
 */
export function corruptValue(disk: MemoryDisk, valueBytes: number, isForged = false): number {
  const found = [...recordsOfSize(disk, valueBytes)];
  for (const { path, number, bytes, at, length } of found) {
    if (!isForged) {
      disk.rot(path, at + (length >> 1));
      continue;
    }
    bytes[at + (length >> 1)] ^= 1;
    writeFrameHeader(bytes, at, length, fileSeed(number), at, frameSyncedThrough(bytes, at));
    const files = disk.contents();
    const forged = withOuterLayer(files, path, bytes);
    for (const [n, byte] of (files.get(path) as Buffer).entries())
      if (byte !== forged[n]) disk.rot(path, n, byte ^ forged[n]);
  }
  return found.length;
}

/** A disk on which the record of the key "bad" is corrupted. */
export async function corruptedDisk(
  options: Partial<NodeOptions> = {},
  fill: (node: TestNode) => Promise<unknown> = () => Promise.resolve(),
): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk, options);
  await first.run("set", "bad", "x".repeat(largeBytes));
  await fill(first);
  await first.node.close();
  rotStore(disk);
  return disk;
}
