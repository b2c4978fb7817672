// Permanent format of the state machine's control records (tables 0x20 to 0x24 of the store).
// Change it only by adding a version.
//
//   table 0x20, empty key: version 1 u8 | next keyspace id u32 | 16 to 256 × keyspace id u32
//   table 0x21, empty key: version 1 u8 | time ms u48 | logical u16
//   table 0x22, empty key: version 1 u8 | 1024 × log index u64
//   table 0x23, key: collection 12
//     version 1 u8 | keyspace id u32 | value of the root record, with counts of 0
//   table 0x24, empty key: version 2 u8 | count u8 | count × i64, in the order of `limitNames`
//     version 1 has the first five numbers without their count
/**
 * The state of the machine besides user data: the keyspace ids of the databases, its time, the
 * indexes of deletions, the collections whose pages must still be deleted, and the thresholds of
 * the compact encodings. These records are in the same commit as the applied index.
 * @module
 */
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { type Databases, firstIdOf } from "../keyspace/databases.ts";
import { deletionBuckets } from "../keyspace/deletions.ts";
import { databasesDefault, databasesMax, limitNames } from "../keyspace/encoding-limits.ts";
import { collectionBytes, collectionOffset } from "../keyspace/pages/root.ts";
import type { DropChange } from "../keyspace/resident/dropped.ts";
import type { StateMachine } from "./machine.ts";

export const tableKeyspaces = 0x20;
export const tableTime = 0x21;
export const tableDeletions = 0x22;
const tableDropped = 0x23;
export const tableLimits = 0x24;
const recordVersion = 1;
const limitsVersion = 2;
const none = Buffer.alloc(0);

export function keyspacesRecord(machine: StateMachine): Buffer {
  const writer = new ByteWriter(5 + 4 * machine.databases.databaseCount);
  writer.u8(recordVersion).u32(machine.databases.nextId);
  for (const id of machine.databases.ids) writer.u32(id);
  return writer.finish();
}

export function timeRecord(machine: StateMachine): Buffer {
  const record = Buffer.alloc(9);
  record[0] = recordVersion;
  record.writeUIntBE(machine.timeMs, 1, 6);
  record.writeUInt16BE(machine.timeLogical, 7);
  return record;
}

export function deletionsRecord(machine: StateMachine): Buffer {
  const writer = new ByteWriter(1 + 8 * deletionBuckets).u8(recordVersion);
  for (const index of machine.databases.resident.deletions.buckets) writer.safe64(index);
  return writer.finish();
}

export function limitsRecord({ databases }: StateMachine): Buffer {
  const writer = new ByteWriter(2 + 8 * limitNames.length).u8(limitsVersion).u8(limitNames.length);
  for (const name of limitNames) writer.u64(BigInt.asUintN(64, databases.limits.values[name]));
  return writer.finish();
}

/** A row in the store. `value` is empty if the row is deleted. */
export interface DroppedRow {
  readonly table: number;
  readonly deleted: boolean;
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Returns the row that records a change to the list of dropped collections. */
export function droppedRow({ collection, finished }: DropChange): DroppedRow {
  const { keyspace, root } = collection;
  const key = root.subarray(collectionOffset, collectionOffset + collectionBytes);
  const value = new ByteWriter(5 + root.length).u8(recordVersion).u32(keyspace).bytes(root);
  return { table: tableDropped, deleted: finished, key, value: finished ? none : value.finish() };
}

/**
 * Restores a record from the store.
 * @returns false for other tables.
 * @throws StrongroomError FORMAT_VERSION, FORMAT_TRUNCATED, FORMAT_TRAILING, FORMAT_RANGE.
 */
export function restoreRecord(
  machine: Pick<StateMachine, "databases" | "timeMs" | "timeLogical">,
  table: number,
  value: Buffer,
): boolean {
  if (table === tableTime) {
    const reader = versioned(value);
    const time = reader.bytes(8);
    reader.finish();
    machine.timeMs = time.readUIntBE(0, 6);
    machine.timeLogical = time.readUInt16BE(6);
    return true;
  }
  if (table === tableDeletions) {
    const reader = versioned(value);
    const buckets = Array.from({ length: deletionBuckets }, () => reader.safe64());
    reader.finish();
    machine.databases.resident.deletions.buckets.set(buckets);
    return true;
  }
  if (table === tableDropped) {
    const reader = versioned(value);
    const keyspace = reader.u32();
    machine.databases.resident.dropped.restore({
      keyspace,
      root: Buffer.from(reader.bytes(reader.left)),
    });
    return true;
  }
  if (table === tableLimits) {
    restoreLimits(machine.databases, value);
    return true;
  }
  if (table !== tableKeyspaces) return false;
  restoreKeyspaces(machine.databases, versioned(value));
  return true;
}

/** Thresholds that are missing from an older record keep their defaults. */
function restoreLimits({ limits }: Databases, value: Buffer): void {
  const isOld = value[0] === recordVersion;
  const reader = versioned(value, isOld ? recordVersion : limitsVersion);
  const count = isOld ? 5 : reader.u8();
  if (count > limitNames.length)
    throw new StrongroomError("FORMAT_RANGE", "the record of the compact encodings");
  const values = Array.from({ length: count }, () => reader.u64());
  reader.finish();
  for (const [n, limit] of values.entries()) limits.set(limitNames[n], BigInt.asIntN(64, limit));
  limits.changed = false;
}

function versioned(value: Buffer, expected = recordVersion): ByteReader {
  const reader = new ByteReader(value);
  const version = reader.u8();
  if (version !== expected)
    throw new StrongroomError("FORMAT_VERSION", `a record of the machine has version ${version}`);
  return reader;
}

function restoreKeyspaces(databases: Databases, reader: ByteReader): void {
  const nextId = reader.u32();
  const length = Math.min(Math.max(reader.left >>> 2, databasesDefault), databasesMax);
  const ids = Array.from({ length }, () => reader.u32());
  const first = Array.from({ length }, (_, n) => firstIdOf(n));
  reader.finish();
  if (
    ids.some((id, n) => id === 0 || (id >= nextId && !first.includes(id)) || ids.indexOf(id) !== n)
  )
    throw new StrongroomError("FORMAT_RANGE", "the record of the keyspace ids");
  databases.nextId = nextId;
  databases.allIds.set(ids);
  databases.changed = false;
}
