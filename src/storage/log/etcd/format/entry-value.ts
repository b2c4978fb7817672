/**
 * Values of the keys that hold log entries. A small entry is stored in the value itself. A large
 * one is split into parts with their own keys, because etcd limits the size of a request; the value
 * then lists them. docs/formats/etcd.md describes both.
 * @module
 */
import { crc32 } from "node:zlib";
import { ByteReader, ByteWriter } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";

const kinds = { whole: 0, parts: 1 } as const;
const kindBytes = 1;

/** Describes the parts of a large entry. */
export interface PartList {
  /** The term in which the parts were written. */
  readonly term: number;
  readonly count: number;
  /** Size of the entry. */
  readonly bytes: number;
  /** CRC-32 of the entry. */
  readonly checksum: number;
}

export function encodePartList(list: PartList): Buffer {
  const writer = new ByteWriter(32).u8(kinds.parts);
  return writer.safe64(list.term).u32(list.count).safe64(list.bytes).u32(list.checksum).finish();
}

/**
 * Returns the entry, a view of the value, or the list of its parts.
 * @throws FORMAT_VERSION, FORMAT_TRUNCATED, FORMAT_TRAILING, FORMAT_RANGE.
 */
export function decodeValue(value: Buffer): Buffer | PartList {
  const reader = new ByteReader(value);
  const kind = reader.u8();
  if (kind === kinds.whole) return value.subarray(kindBytes);
  if (kind !== kinds.parts) throw new StrongroomError("FORMAT_VERSION", `entry of kind ${kind}`);
  const list = {
    term: reader.safe64(),
    count: reader.u32(),
    bytes: reader.safe64(),
    checksum: reader.u32(),
  };
  reader.finish();
  return list;
}

/** Splits an entry into parts of at most `partBytesMax` bytes. */
export function splitEntry(entry: Buffer, partBytesMax: number): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = 0; at < entry.length; at += partBytesMax)
    parts.push(entry.subarray(at, at + partBytesMax));
  return parts;
}

/** @throws FILE_FRAME_DAMAGED if the parts do not match the list. */
export function joinParts(list: PartList, parts: readonly Buffer[]): Buffer {
  const entry = Buffer.concat(parts);
  const complete = parts.length === list.count && entry.length === list.bytes;
  if (!complete || crc32(entry) !== list.checksum)
    throw new StrongroomError("FILE_FRAME_DAMAGED", "the parts of a log entry in etcd");
  return entry;
}

/** Allocates entries with space for the value's first byte, so that they need not be copied. */
export class EntryBuffers {
  private readonly lent = new WeakSet<ArrayBufferLike>();

  allocate(bytes: number): Buffer {
    const memory = Buffer.allocUnsafeSlow(kindBytes + bytes);
    this.lent.add(memory.buffer);
    return memory.subarray(kindBytes);
  }

  /** The value of a small entry. It is a copy, unless the entry is a view from `allocate`. */
  valueOf(entry: Uint8Array): Buffer {
    const { buffer, byteOffset, length } = entry;
    const own = byteOffset === kindBytes && this.lent.delete(buffer);
    const value = own
      ? Buffer.from(buffer, 0, kindBytes + length)
      : Buffer.alloc(kindBytes + length);
    value[0] = kinds.whole;
    if (!own) value.set(entry, kindBytes);
    return value;
  }
}
