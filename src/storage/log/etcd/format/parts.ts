/**
 * Writes and reads the parts of entries that are too large for one request. The parts come first,
 * under the term and the index of the entry. The key of the entry then makes them visible. Parts of
 * an entry that was never completed are deleted when the log is truncated behind their index.
 * @module
 */
import { crc32 } from "node:zlib";
import type { EtcdChannel } from "../client/channel.ts";
import type { Comparison } from "../client/requests.ts";
import { encodePartList, joinParts, type PartList, splitEntry } from "./entry-value.ts";
import type { GroupKeys } from "./keys.ts";

export interface PartPlace {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly index: number;
  readonly term: number;
  readonly partBytesMax: number;
}

const timeoutMs = 2000;

/**
 * @param conditions - The comparisons of an append. Without them a late copy could write a part
 *   again after its entry was deleted.
 * @returns the value for the entry's key; null if a part was refused.
 * @throws GrpcError. A repetition writes the same parts.
 */
export async function writeParts(
  entry: Buffer,
  place: PartPlace,
  conditions: () => Comparison[],
): Promise<Buffer | null> {
  const { channel, keys, index, term, partBytesMax } = place;
  const parts = splitEntry(entry, partBytesMax);
  for (const [number, value] of parts.entries()) {
    const put = { kind: "put", key: keys.part(index, term, number), value } as const;
    const { succeeded } = await channel.transact(
      { compare: conditions(), success: [put] },
      timeoutMs,
    );
    if (!succeeded) return null;
  }
  const [bytes, checksum] = [entry.length, crc32(entry)];
  return encodePartList({ term, count: parts.length, bytes, checksum });
}

/**
 * @returns null if the entry was deleted.
 * @throws GrpcError; FILE_FRAME_DAMAGED.
 */
export async function readParts(
  channel: EtcdChannel,
  keys: GroupKeys,
  index: number,
  list: PartList,
): Promise<Buffer | null> {
  const parts: Buffer[] = [];
  for (let number = 0, bytes = 0; number < list.count && bytes < list.bytes; number++) {
    const key = keys.part(index, list.term, number);
    const success = [
      { kind: "get", key },
      { kind: "get", key: keys.entry(index), keysOnly: true },
    ] as const;
    const { ranges } = await channel.transact({ success }, timeoutMs);
    const [part, entry] = ranges.map(({ found }) => found.at(0));
    if (entry === undefined) return null;
    if (part === undefined) break;
    bytes += part.value.length;
    parts.push(part.value);
  }
  return joinParts(list, parts);
}
