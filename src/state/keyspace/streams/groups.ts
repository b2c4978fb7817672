/**
 * Consumer groups: their consumers, and the entries that consumers have not acknowledged. All
 * records of a group begin with its number, those of a consumer also with the consumer's number.
 * @module
 */
import { getSafe64, putSafe64 } from "../../../base/bytes.ts";
import { idBytes, zeroId } from "./ids.ts";
import { section } from "./records.ts";
import type { Stream } from "./stream.ts";

const numberBytes = 4;
export const unknownReads = -1n;

export interface Consumer {
  readonly name: Buffer;
  readonly number: number;
  /** Time of its last command, in ms since 1970. */
  seenMs: number;
}

/** An entry that a consumer has received and not acknowledged. */
export interface Pending {
  /** Number of the consumer. */
  readonly consumer: number;
  readonly deliveredMs: number;
  /** i64 */
  readonly deliveries: bigint;
}

/** A position of the records, and the number of records from there on. */
export interface Part {
  readonly from: number;
  readonly count: number;
}

/** Joins the numbers of a group and a consumer, and the rest of a key. */
function keyOf(group: number, consumer: number | null, rest: Buffer = Buffer.alloc(0)): Buffer {
  const numbers = Buffer.alloc(consumer === null ? numberBytes : 2 * numberBytes);
  numbers.writeUInt32BE(group, 0);
  if (consumer !== null) numbers.writeUInt32BE(consumer, numberBytes);
  return Buffer.concat([numbers, rest]);
}

function readPending(bytes: Buffer, at = 0): Pending {
  return {
    consumer: bytes.readUInt32BE(at),
    deliveredMs: getSafe64(bytes, at + 4),
    deliveries: bytes.readBigInt64BE(at + 12),
  };
}

function writePending({ consumer, deliveredMs, deliveries }: Pending): Buffer {
  const bytes = Buffer.alloc(20);
  bytes.writeUInt32BE(consumer, 0);
  putSafe64(bytes, deliveredMs, 4);
  bytes.writeBigInt64BE(deliveries, 12);
  return bytes;
}

export class Group {
  readonly stream: Stream;
  readonly name: Buffer;
  readonly number: number;
  private lastConsumer: number;
  /** Id of the last entry that was delivered. */
  lastId: Buffer;
  /** Number of entries that were read, i64; -1: unknown. */
  entriesRead: bigint;

  constructor(stream: Stream, name: Buffer, number: number, lastId: Buffer, entriesRead: bigint) {
    this.stream = stream;
    this.name = name;
    this.number = number;
    this.lastConsumer = 0;
    this.lastId = lastId;
    this.entriesRead = entriesRead;
  }

  static read(stream: Stream, name: Buffer, bytes: Buffer): Group {
    const lastId = Buffer.from(bytes.subarray(8, 8 + idBytes));
    const entriesRead = bytes.readBigInt64BE(8 + idBytes);
    const group = new Group(stream, name, bytes.readUInt32BE(0), lastId, entriesRead);
    group.lastConsumer = bytes.readUInt32BE(4);
    return group;
  }

  save(): void {
    const bytes = Buffer.alloc(16 + idBytes);
    bytes.writeUInt32BE(this.number, 0);
    bytes.writeUInt32BE(this.lastConsumer, 4);
    this.lastId.copy(bytes, 8);
    // A client may have begun with the greatest number.
    bytes.writeBigInt64BE(BigInt.asIntN(64, this.entriesRead), 8 + idBytes);
    this.stream.records.set(section.groups, this.name, bytes);
  }

  get hasUnknownReads(): boolean {
    return this.entriesRead === unknownReads;
  }

  /** The records of a section that begin with the number of the group, and of a consumer. */
  private part(kind: number, consumer: number | null = null): Part {
    const { records } = this.stream;
    const from = records.countBelow(kind, keyOf(this.number, consumer));
    const next =
      consumer === null ? keyOf(this.number + 1, null) : keyOf(this.number, consumer + 1);
    return { from, count: records.countBelow(kind, next) - from };
  }

  get consumerCount(): number {
    return this.part(section.consumers).count;
  }

  consumers(): Consumer[] {
    const { from, count } = this.part(section.consumers);
    const found: Consumer[] = [];
    this.stream.records.visit(from, count, (key, start, end, value, at) => {
      const name = Buffer.from(key.subarray(start + numberBytes, end));
      found.push({ name, number: value.readUInt32BE(at), seenMs: getSafe64(value, at + 4) });
    });
    return found;
  }

  /** Names of all consumers, by number. */
  consumerNames(): Map<number, Buffer> {
    return new Map(this.consumers().map(({ number, name }) => [number, name]));
  }

  consumer(name: Buffer): Consumer | null {
    const bytes = this.stream.records.get(section.consumers, keyOf(this.number, null, name));
    if (bytes === null) return null;
    return { name, number: bytes.readUInt32BE(0), seenMs: getSafe64(bytes, 4) };
  }

  /** Adds a consumer. `save` the group afterwards. */
  addConsumer(name: Buffer, nowMs: number): Consumer {
    const consumer = { name, number: ++this.lastConsumer, seenMs: nowMs };
    this.saveConsumer(consumer);
    return consumer;
  }

  saveConsumer({ name, number, seenMs }: Consumer): void {
    const bytes = Buffer.alloc(12);
    bytes.writeUInt32BE(number, 0);
    putSafe64(bytes, seenMs, 4);
    this.stream.records.set(section.consumers, keyOf(this.number, null, name), bytes);
  }

  /** Deletes a consumer and its pending entries. @returns the number of these. */
  deleteConsumer({ name, number }: Consumer): number {
    const { records } = this.stream;
    const ids = this.pendingIds(number);
    for (const id of ids) records.delete(section.pending, keyOf(this.number, null, id));
    const { from, count } = this.part(section.owned, number);
    records.deleteRange(from, count);
    records.delete(section.consumers, keyOf(this.number, null, name));
    return ids.length;
  }

  /** Deletes the group with all its records. */
  delete(): void {
    const { records } = this.stream;
    for (const each of [section.owned, section.pending, section.consumers]) {
      const { from, count } = this.part(each);
      records.deleteRange(from, count);
    }
    records.delete(section.groups, this.name);
  }

  /** Number of pending entries of the group or of one consumer. */
  pendingCount(consumer: number | null = null): number {
    return this.part(consumer === null ? section.pending : section.owned, consumer).count;
  }

  /** Id of the n-th pending entry of the group. */
  pendingIdAt(n: number): Buffer {
    const { from } = this.part(section.pending);
    let id = zeroId;
    this.stream.records.visit(from + n, 1, (key, _at, end) => {
      id = Buffer.from(key.subarray(end - idBytes, end));
    });
    return id;
  }

  pending(id: Buffer): Pending | null {
    const bytes = this.stream.records.get(section.pending, keyOf(this.number, null, id));
    return bytes === null ? null : readPending(bytes);
  }

  /** Visits the pending entries from `start` on, until a visit returns false. */
  visitPending(start: Buffer, visit: (id: Buffer, pending: Pending) => unknown): void {
    const { records } = this.stream;
    const from = records.countBelow(section.pending, keyOf(this.number, null, start));
    const end = records.countBelow(section.pending, keyOf(this.number + 1, null));
    records.visit(from, end - from, (key, at, _end, value, valueAt) => {
      const id = Buffer.from(key.subarray(at + numberBytes, at + numberBytes + idBytes));
      return visit(id, readPending(value, valueAt));
    });
  }

  /** Ids of the pending entries of the group from `start` on, `count` or fewer. */
  pendingFrom(start: Buffer, countMax: number): Buffer[] {
    const ids: Buffer[] = [];
    this.visitPending(start, (id) => ids.push(id) < countMax);
    return ids;
  }

  /** Ids of the pending entries of a consumer from `start` on, `count` or fewer. */
  pendingIds(consumer: number, start?: Buffer, countMax = Number.POSITIVE_INFINITY): Buffer[] {
    const { records } = this.stream;
    const from = records.countBelow(section.owned, keyOf(this.number, consumer, start));
    const end = records.countBelow(section.owned, keyOf(this.number, consumer + 1));
    const ids: Buffer[] = [];
    records.visit(from, Math.min(countMax, end - from), (key, _at, keyEnd) => {
      ids.push(Buffer.from(key.subarray(keyEnd - idBytes, keyEnd)));
    });
    return ids;
  }

  /** Makes an entry pending. @param old - Its state so far; null if it was not pending. */
  setPending(id: Buffer, pending: Pending, old: Pending | null): void {
    const { records } = this.stream;
    const { consumer } = pending;
    records.set(section.pending, keyOf(this.number, null, id), writePending(pending));
    if (old?.consumer === consumer) return;
    if (old !== null) records.delete(section.owned, keyOf(this.number, old.consumer, id));
    records.set(section.owned, keyOf(this.number, consumer, id), Buffer.alloc(0));
  }

  /** The entry is not pending any more. @returns whether it was. */
  acknowledge(id: Buffer): boolean {
    const old = this.pending(id);
    if (old === null) return false;
    const { records } = this.stream;
    records.delete(section.pending, keyOf(this.number, null, id));
    records.delete(section.owned, keyOf(this.number, old.consumer, id));
    return true;
  }
}

/** @returns null if there is no such group. */
export function groupOf(stream: Stream, name: Buffer): Group | null {
  const bytes = stream.records.get(section.groups, name);
  return bytes === null ? null : Group.read(stream, name, bytes);
}

/** All groups, by name. */
export function groupsOf(stream: Stream): Group[] {
  const { records } = stream;
  const from = records.countBelow(section.groups, Buffer.alloc(0));
  const count = records.countBelow(section.consumers, Buffer.alloc(0)) - from;
  const groups: Group[] = [];
  records.visit(from, count, (key, start, end, value, at, valueEnd) => {
    const name = Buffer.from(key.subarray(start, end));
    groups.push(Group.read(stream, name, value.subarray(at, valueEnd)));
  });
  return groups;
}

/** Adds a group. The caller saves the stream. */
export function addGroup(stream: Stream, name: Buffer, lastId: Buffer, entriesRead: bigint): Group {
  const group = new Group(stream, name, ++stream.header.lastGroup, lastId, entriesRead);
  group.save();
  return group;
}
