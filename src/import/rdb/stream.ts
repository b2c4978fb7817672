/**
 * Reads a stream from RDB data node by node, so that its entries need not all be in memory.
 * @module
 */
import { entriesIn, readNode } from "../../state/commands/rdb/stream-nodes.ts";
import {
  Invalid,
  parseStream,
  type RdbGroup,
  type RdbPending,
  type RdbStream,
  skipNode,
} from "../../state/commands/rdb/stream-reading.ts";
import { RdbReader } from "../../state/commands/rdb/strings.ts";
import { idBytes } from "../../state/keyspace/streams/ids.ts";
import { corrupted, type PartReader, type RdbInput, stringOf } from "./input.ts";

/** The time in the upper 64 bits, and the sequence number in the lower 64. */
export type Id = bigint;

export const idText = (id: Id): string => `${id >> 64n}-${BigInt.asUintN(64, id)}`;

interface StreamEntry {
  readonly id: Id;
  readonly fields: Buffer[];
}

type PendingEntry = RdbPending<Id>;

export interface StreamGroup {
  readonly name: Buffer;
  readonly lastId: Id;
  /** The value is -1 if it is unknown. */
  readonly entriesRead: bigint;
  readonly consumers: readonly { readonly name: Buffer; readonly pending: PendingEntry[] }[];
  /** The entries released by XNACK, in order. */
  readonly released: readonly PendingEntry[];
}

export type StreamState = RdbStream<Id, StreamGroup>;

const idIn = (bytes: Buffer): Id => (bytes.readBigUInt64BE(0) << 64n) | bytes.readBigUInt64BE(8);

/** @param node - As emitted by `readStream`. @throws IMPORT_DATA_DAMAGED */
export function entriesOf(node: Buffer): StreamEntry[] {
  const reader = new RdbReader(node, 0);
  const id = reader.string();
  const pack = reader.string();
  try {
    if (id?.length !== idBytes || pack === null) throw new Invalid();
    return entriesIn(readNode(id, pack)).map((entry) => ({ ...entry, id: idIn(entry.id) }));
  } catch (error) {
    throw error instanceof Invalid ? corrupted("a stream node is invalid") : error;
  }
}

function groupOf({
  name,
  lastId,
  entriesRead,
  pending: rows,
  ...owners
}: RdbGroup<Id>): StreamGroup {
  // The rows are sorted by id.
  const rowOf = (id: Id): PendingEntry => {
    for (let low = 0, high = rows.length; low < high;) {
      const middle = (low + high) >>> 1;
      const row = rows[middle];
      if (row.id === id) return { ...row, deliveries: BigInt.asUintN(63, row.deliveries) };
      if (row.id < id) low = middle + 1;
      else high = middle;
    }
    throw corrupted("a consumer has an unknown pending entry");
  };
  return {
    name,
    lastId,
    entriesRead: entriesRead === null || entriesRead < 0n ? -1n : entriesRead,
    consumers: owners.consumers.map(({ name, ids }) => ({ name, pending: ids.map(rowOf) })),
    released: owners.released.map(rowOf),
  };
}

/** @param take - Receives each node, to pass to `entriesOf`. @throws IMPORT_DATA_DAMAGED */
export async function readStream(
  input: RdbInput,
  type: number,
  take: (node: Buffer) => Promise<void> | null,
): Promise<StreamState> {
  const node = (reader: PartReader) => {
    const start = reader.at;
    skipNode(reader);
    return take(reader.since(start));
  };
  const parser = parseStream(type, { node, name: stringOf, id: idIn, group: groupOf });
  try {
    let next = parser.next();
    while (next.done !== true) next = parser.next(await input.read(next.value));
    return next.value;
  } catch (error) {
    throw error instanceof Invalid ? corrupted("a stream is invalid") : error;
  }
}
