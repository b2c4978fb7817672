/**
 * Corrupts records in the store of a stopped node.
 * @module
 */
import { kindPut } from "../../formats/codec/record.ts";
import { alignUp, blockBytes, frameHeaderBytes } from "../../formats/files/framing.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { openTestNode, type TestNode } from "./harness.ts";

/** Longer than every other record of a small store. */
const largeBytes = 3000;

/**
 * Corrupts records. A second call repairs them.
 * @param bytesMin - Corruption only larger records; by default only those of large values.
 * @param every - Of these, corruption one in `every`.
 */
export function rotStore(disk: MemoryDisk, bytesMin = largeBytes, every = 1): void {
  let found = 0;
  for (const [path, bytes] of disk.contents()) {
    if (!path.endsWith(".segment")) continue;
    for (let at = blockBytes; at + frameHeaderBytes < bytes.length; ) {
      const length = bytes.readUInt32BE(at);
      const put = bytes[at + frameHeaderBytes] === kindPut;
      if (put && length > bytesMin && ++found % every === 0) disk.rot(path, at + bytesMin / 2);
      at = length === 0 ? alignUp(at + 1) : at + frameHeaderBytes + length;
    }
  }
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
