/**
 * The store of a test node: one file with the applied index, the digest of the log and the control
 * records, replaced as a whole.
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { logDigestBytes, noLogDigest } from "../../formats/codec/log-entry.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { ControlRow } from "../records.ts";

export const dataDir = "/data";

interface StoreImage {
  applied: number;
  logDigest: Uint8Array;
  records: Map<string, ControlRow>;
}

export const storePath = `${dataDir}/store/commit`;

export function rowName(record: ControlRow): string {
  return `${record.table}:${record.key.toString("hex")}`;
}

export function readStore(disk: MemoryDisk): StoreImage {
  const image: StoreImage = { applied: 0, logDigest: noLogDigest, records: new Map() };
  if (disk.status(storePath) === null) return image;
  const reader = new ByteReader(disk.readFile(storePath));
  image.applied = reader.safe64();
  image.logDigest = Buffer.from(reader.bytes(logDigestBytes));
  while (reader.left > 0) {
    const table = reader.u8();
    const key = Buffer.from(reader.bytes(reader.u16()));
    const value = Buffer.from(reader.bytes(reader.u32()));
    const record = { table, deleted: false, key, value };
    image.records.set(rowName(record), record);
  }
  return image;
}

export function writeStore(disk: MemoryDisk, image: StoreImage): void {
  const writer = new ByteWriter().safe64(image.applied).bytes(image.logDigest);
  for (const { table, key, value } of image.records.values())
    writer.u8(table).u16(key.length).bytes(key).u32(value.length).bytes(value);
  disk.makeDirectory(`${dataDir}/store`);
  disk.replaceFile(storePath, writer.finish());
}
