/**
 * Reads a stream from RDB data node by node, so that its entries need not all be in memory.
 * @module
 */
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { entriesIn, readNode } from "../../state/commands/rdb/stream-nodes.ts";
import { Invalid } from "../../state/commands/rdb/stream-reading.ts";
import { RdbReader } from "../../state/commands/rdb/strings.ts";
import { idBytes } from "../../state/keyspace/streams/ids.ts";
import { countOf } from "./extent.ts";
import { corrupted, type PartReader, type RdbInput, stringOf } from "./input.ts";

const partBytesMax = 256 * 1024;

/** The time in the upper 64 bits, and the sequence number in the lower 64. */
export type Id = bigint;

export const idText = (id: Id): string => `${id >> 64n}-${BigInt.asUintN(64, id)}`;

interface StreamEntry {
  readonly id: Id;
  readonly fields: Buffer[];
}

interface PendingEntry {
  readonly id: Id;
  readonly deliveredMs: bigint;
  readonly deliveries: bigint;
}

export interface StreamGroup {
  readonly name: Buffer;
  readonly lastId: Id;
  /** The value is -1 if it is unknown. */
  readonly entriesRead: bigint;
  readonly consumers: readonly { readonly name: Buffer; readonly pending: PendingEntry[] }[];
  /** The entries released by XNACK, in order. */
  readonly released: readonly PendingEntry[];
}

interface Producers {
  readonly seconds: number;
  readonly countMax: number;
  readonly messages: readonly { producer: Buffer; name: Buffer; id: Id }[];
}

/** Everything except the entries. */
export interface StreamState {
  readonly length: number;
  readonly lastId: Id;
  readonly maxDeletedId: Id;
  readonly entriesAdded: bigint;
  readonly groups: readonly StreamGroup[];
  readonly producers: Producers | null;
}

function numberOf(reader: PartReader): bigint {
  const number = reader.long();
  if (number === null) throw corrupted("a number is invalid");
  return number;
}

const idIn = (bytes: Buffer): Id => (bytes.readBigUInt64BE(0) << 64n) | bytes.readBigUInt64BE(8);
const takeId = (reader: PartReader): Id => idIn(reader.take(idBytes) as Buffer);
const readId = (reader: PartReader): Id => (numberOf(reader) << 64n) | numberOf(reader);

/** The bytes of a stream node, still compressed. */
function takeNode(reader: PartReader): Buffer {
  const start = reader.at;
  if (!(reader.skipString() && reader.skipString())) throw corrupted("a string is invalid");
  return reader.since(start);
}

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

async function readList<Item>(input: RdbInput, read: (reader: PartReader) => Item) {
  const parts: Item[][] = [];
  for (let left = await input.read(countOf); left > 0; left -= parts[parts.length - 1].length)
    parts.push(await input.readMany(left, partBytesMax, read));
  return parts.flat() as Item[];
}

async function readGroup(input: RdbInput, type: number): Promise<StreamGroup> {
  const name = await input.read(stringOf);
  const lastId = await input.read(readId);
  const read = type === rdbType.oldStream ? -1n : BigInt.asIntN(64, await input.read(numberOf));
  const rows = await readList(input, (reader) => ({
    id: takeId(reader),
    deliveredMs: (reader.take(8) as Buffer).readBigInt64LE(),
    deliveries: BigInt.asUintN(63, numberOf(reader)),
  }));
  // The rows are sorted by id.
  const rowOf = (id: Id): PendingEntry => {
    for (let low = 0, high = rows.length; low < high; ) {
      const middle = (low + high) >>> 1;
      if (rows[middle].id === id) return rows[middle];
      if (rows[middle].id < id) low = middle + 1;
      else high = middle;
    }
    throw corrupted("a consumer has an unknown pending entry");
  };
  const readOwned = async () => (await readList(input, takeId)).map(rowOf);
  const consumers = [];
  for (let left = await input.read(countOf); left > 0; left--) {
    const consumer = await input.read(stringOf);
    await input.read((reader) => reader.take(type >= rdbType.activeStream ? 16 : 8));
    consumers.push({ name: consumer, pending: await readOwned() });
  }
  const released = type === rdbType.releasedStream ? await readOwned() : [];
  return { name, lastId, entriesRead: read < 0n ? -1n : read, consumers, released };
}

async function readProducers(input: RdbInput): Promise<Producers> {
  const seconds = await input.read(countOf);
  const countMax = await input.read(countOf);
  const messages = [];
  for (let left = await input.read(countOf); left > 0; left--) {
    const producer = await input.read(stringOf);
    const read = (reader: PartReader) => ({ producer, name: stringOf(reader), id: readId(reader) });
    messages.push(await readList(input, read));
  }
  await input.read((reader) => countOf(reader) + countOf(reader));
  return { seconds, countMax, messages: messages.flat() };
}

/** @param take - Receives each node, to pass to `entriesOf`. @throws IMPORT_DATA_DAMAGED */
export async function readStream(
  input: RdbInput,
  type: number,
  take: (node: Buffer) => Promise<void> | null,
): Promise<StreamState> {
  for (let left = await input.read(countOf); left > 0; left--)
    await take(await input.read(takeNode));
  const length = await input.read(countOf);
  const lastId = await input.read(readId);
  const [, maxDeletedId, entriesAdded] =
    type === rdbType.oldStream
      ? [0n, 0n, BigInt(length)]
      : await input.read((reader) => [readId(reader), readId(reader), numberOf(reader)]);
  const groups = [];
  for (let left = await input.read(countOf); left > 0; left--)
    groups.push(await readGroup(input, type));
  const producers = type >= rdbType.producedStream ? await readProducers(input) : null;
  return { length, lastId, maxDeletedId, entriesAdded, groups, producers };
}
