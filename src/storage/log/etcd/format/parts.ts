/**
 * Writes and reads the parts of entries that are too large for one request. The parts are written
 * first, under the term and the index of the entry. The key of the entry then makes them visible.
 * Parts of an entry that was never completed are deleted when the log is truncated past their
 * index.
 * @module
 */
import { crc32 } from "node:zlib";
import type { Comparison, EtcdTransaction } from "../client/requests.ts";
import type { TransactionResult } from "../client/responses.ts";
import { encodePartList, joinParts, type PartList, splitEntry } from "./entry-value.ts";
import type { GroupKeys } from "./keys.ts";

/** Sends a transaction with a timeout that is adapted to the link speed. */
export type Transact = (transaction: EtcdTransaction) => Promise<TransactionResult>;

interface PartPlace {
  readonly transact: Transact;
  readonly keys: GroupKeys;
  readonly index: number;
  readonly term: number;
  readonly partBytesMax: number;
}

/**
 * @param conditions - The comparisons of an append. Without them a late copy could write a part
 *   again after its entry was deleted.
 * @param progress - Counts the parts that etcd has confirmed.
 * @returns the value for the entry's key; null if a part was refused.
 * @throws GrpcError. A retry resumes with the first unconfirmed part.
 */
export async function writeParts(
  entry: Buffer,
  place: PartPlace,
  conditions: () => Comparison[],
  progress: { parts: number },
): Promise<Buffer | null> {
  const { transact, keys, index, term, partBytesMax } = place;
  const parts = splitEntry(entry, partBytesMax);
  for (; progress.parts < parts.length; progress.parts++) {
    const key = keys.part(index, term, progress.parts);
    const put = { kind: "put", key, value: parts[progress.parts] } as const;
    const { succeeded } = await transact({ compare: conditions(), success: [put] });
    if (!succeeded) return null;
  }
  const bytes = entry.length;
  const checksum = crc32(entry);
  return encodePartList({ term, count: parts.length, bytes, checksum });
}

/**
 * @returns null if the entry was deleted.
 * @throws FILE_FRAME_DAMAGED.
 */
export async function readParts(
  transact: Transact,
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
    const { ranges } = await transact({ success });
    const [part, entry] = ranges.map(({ found }) => found.at(0));
    if (entry === undefined) return null;
    if (part === undefined) break;
    bytes += part.value.length;
    parts.push(part.value);
  }
  return joinParts(list, parts);
}
