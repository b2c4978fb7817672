/**
 * Consumer groups: their consumers, and the entries that consumers have not acknowledged. All
 * records of a group begin with its number, those of a consumer also with the consumer's number.
 * @module
 */

import { copyBytes, getSafe64, putSafe64, putU32 } from "../../../base/bytes.ts";
import type { Features } from "../../../base/feature-level.ts";
import { type Budget, commandPrice } from "../budget.ts";
import { Slices } from "../byte-strings.ts";
import { groupRecordsMax, requireRoom } from "../element-limit.ts";
import { CommandError } from "../errors.ts";
import { Members } from "../members.ts";
import { compareIds, copyId, idBytes, zeroId } from "./ids.ts";
import { excludeFromPendingRanges, forgetPendingRanges } from "./pending-range.ts";
import { noKey, section } from "./records.ts";
import type { Stream } from "./stream.ts";

const numberBytes = 4;
const groupFlag = { hasAges: 1, isInRange: 2 } as const;
/** Added to a group's number for the records that map consumer numbers to names. */
const namesBase = 2 ** 31;
/** The following number must also fit into a key, where it marks the end of a range. */
const groupNumberMax = namesBase - 2;
const consumerNumberMax = 2 ** 32 - 2;
export const unknownReads = -1n;
/** Used instead of a consumer's number if XNACK has released the entry. */
export const noConsumer = 0;
/** The active time of a consumer that has never been active. */
export const neverActive = -1;

/** The delivery count after one more delivery. It saturates at the largest i64. */
export const oneMore = (deliveries: bigint): bigint =>
  deliveries < 2n ** 63n - 1n ? deliveries + 1n : deliveries;

export interface Consumer {
  readonly name: Buffer;
  readonly number: number;
  /** Time of the consumer's last command, in ms since 1970. */
  seenMs: number;
  /** Time at which the consumer last received a pending entry, or `neverActive`. */
  activeMs: number;
}

/** An entry that a consumer has received but not yet acknowledged. */
interface Delivered {
  /** Number of the consumer, or `noConsumer`. */
  readonly consumer: number;
  readonly deliveredMs: number;
  /** i64 */
  readonly deliveries: bigint;
}

export interface Pending extends Delivered {
  /** Breaks ties between a group's entries that have the same time. */
  readonly turn: number;
}

/** A position in the records, and the number of records starting there. */
export interface Part {
  readonly from: number;
  readonly count: number;
}

/** Builds a key from a group number, a consumer number and a suffix. */
function keyOf(group: number, consumer: number | null, rest: Buffer = noKey): Buffer {
  const restAt = consumer === null ? numberBytes : 2 * numberBytes;
  const key = Buffer.allocUnsafe(restAt + rest.length);
  putU32(key, group, 0);
  if (consumer !== null) putU32(key, consumer, numberBytes);
  copyBytes(key, restAt, rest, 0, rest.length);
  return key;
}

function readPending(bytes: Buffer, at = 0): Pending {
  return {
    consumer: bytes.readUInt32BE(at),
    deliveredMs: getSafe64(bytes, at + 4),
    deliveries: bytes.readBigInt64BE(at + 12),
    turn: getSafe64(bytes, at + 20),
  };
}

function writePending({ consumer, deliveredMs, deliveries, turn }: Pending): Buffer {
  const bytes = Buffer.allocUnsafe(28);
  bytes.writeUInt32BE(consumer, 0);
  putSafe64(bytes, deliveredMs, 4);
  bytes.writeBigInt64BE(deliveries, 12);
  putSafe64(bytes, turn, 20);
  return bytes;
}

function readConsumer(name: Buffer, bytes: Buffer, at = 0): Consumer {
  const seenMs = getSafe64(bytes, at + 4);
  const activeMs = Number(bytes.readBigInt64BE(at + 12));
  return { name, number: bytes.readUInt32BE(at), seenMs, activeMs };
}

/** Released entries come first. */
function ageKeyOf(group: number, { consumer, deliveredMs, turn }: Pending): Buffer {
  const rest = Buffer.allocUnsafe(17);
  rest[0] = consumer === noConsumer ? 0 : 1;
  putSafe64(rest, deliveredMs, 1);
  putSafe64(rest, turn, 9);
  return keyOf(group, null, rest);
}

export class Group {
  readonly stream: Stream;
  readonly name: Buffer;
  readonly number: number;
  private lastConsumer: number;
  private lastTurn = 0;
  /**
   * True if the `ages` section contains the pending entries. Groups that do not need it avoid its
   * cost.
   */
  hasAges = false;
  /** True if a `PendingRange` of the stream may rely on this group's pending entries. */
  isInRange = false;
  /** Id of the last entry that was delivered. */
  lastId: Buffer;
  /** Number of entries read (i64), or -1 if unknown. */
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
    group.lastTurn = getSafe64(bytes, 16 + idBytes);
    group.hasAges = (bytes[24 + idBytes] & groupFlag.hasAges) !== 0;
    group.isInRange = (bytes[24 + idBytes] & groupFlag.isInRange) !== 0;
    return group;
  }

  save(): void {
    const bytes = Buffer.alloc(25 + idBytes);
    bytes.writeUInt32BE(this.number, 0);
    bytes.writeUInt32BE(this.lastConsumer, 4);
    this.lastId.copy(bytes, 8);
    // A client may have set the starting value to the maximum.
    bytes.writeBigInt64BE(BigInt.asIntN(64, this.entriesRead), 8 + idBytes);
    putSafe64(bytes, this.lastTurn, 16 + idBytes);
    bytes[24 + idBytes] =
      (this.hasAges ? groupFlag.hasAges : 0) | (this.isInRange ? groupFlag.isInRange : 0);
    this.stream.records.set(section.groups, this.name, bytes);
  }

  get hasUnknownReads(): boolean {
    return this.entriesRead === unknownReads;
  }

  /** The records of a section whose keys start with the group's number and a consumer's number. */
  private part(kind: number, consumer: number | null = null, group = this.number): Part {
    const { records } = this.stream;
    const from = records.countBelow(kind, keyOf(group, consumer));
    const next = consumer === null ? keyOf(group + 1, null) : keyOf(group, consumer + 1);
    return { from, count: records.countBelow(kind, next) - from };
  }

  get consumerCount(): number {
    return this.part(section.consumers).count;
  }

  consumers(): Consumer[] {
    const { from, count } = this.part(section.consumers);
    const found: Consumer[] = [];
    this.stream.records.visit(from, count, (key, start, end, value, at) => {
      this.stream.records.holdName?.(end - start);
      const name = Buffer.from(key.subarray(start + numberBytes, end));
      found.push(readConsumer(name, value, at));
    });
    return found;
  }

  /** The name of a consumer. It is empty for `noConsumer`. */
  consumerName(number: number): Buffer {
    const name = this.stream.records.get(section.consumers, keyOf(this.number + namesBase, number));
    this.stream.records.holdName?.(name?.length ?? 0);
    return Buffer.from(name ?? "");
  }

  /** The consumers that have pending entries, ordered by name. */
  owners(): { name: Buffer; owned: number }[] {
    const { from, count } = this.part(section.owned);
    const found: { name: Buffer; owned: number }[] = [];
    for (let at = from, number = 0; at < from + count;) {
      this.stream.records.visit(at, 1, (key, start) => {
        number = key.readUInt32BE(start + numberBytes);
      });
      const owned = this.pendingCount(number);
      if (number !== noConsumer) found.push({ name: this.consumerName(number), owned });
      at += owned;
    }
    return found.sort((one, other) => one.name.compare(other.name));
  }

  consumer(name: Buffer): Consumer | null {
    const bytes = this.stream.records.get(section.consumers, keyOf(this.number, null, name));
    return bytes === null ? null : readConsumer(name, bytes);
  }

  /**
   * A command that may add a consumer, or deliver entries to it, calls this before any change.
   * @throws CommandError if the stream is full, or if the consumer is new and no number is left,
   *   as none is ever reused.
   */
  requireRoomForConsumer(features: Features, name: Buffer): void {
    requireRoom(this.stream.records, groupRecordsMax);
    if (this.lastConsumer < consumerNumberMax || !features.has("checked-counters")) return;
    if (this.consumer(name) !== null) return;
    throw new CommandError(
      "ERR this group has had too many consumers. DUMP and RESTORE its stream",
    );
  }

  /** Adds a consumer. Call `save` on the group afterwards. */
  addConsumer(name: Buffer, seenMs: number, activeMs = neverActive): Consumer {
    const consumer = { name, number: ++this.lastConsumer, seenMs, activeMs };
    this.saveConsumer(consumer);
    this.stream.records.set(
      section.consumers,
      keyOf(this.number + namesBase, consumer.number),
      name,
    );
    return consumer;
  }

  saveConsumer({ name, number, seenMs, activeMs }: Consumer): void {
    const bytes = Buffer.alloc(20);
    bytes.writeUInt32BE(number, 0);
    putSafe64(bytes, seenMs, 4);
    bytes.writeBigInt64BE(BigInt(activeMs), 12);
    this.stream.records.set(section.consumers, keyOf(this.number, null, name), bytes);
  }

  /** Deletes a consumer and its pending entries. @returns the number of those entries. */
  deleteConsumer({ name, number }: Consumer): number {
    const { records } = this.stream;
    if (this.hasAges) for (const id of this.pendingIds(number)) this.forgetAge(this.pending(id));
    const keys = new Members(null);
    const key = keyOf(this.number, null, zeroId);
    const { from, count } = this.part(section.owned, number);
    records.visit(from, count, (owned, _start, end) => {
      copyBytes(key, numberBytes, owned, end - idBytes, end);
      keys.add(key, 0, key.length);
    });
    records.deleteRange(from, count);
    records.deleteAll(section.pending, keys);
    if (this.isInRange && count > 0) forgetPendingRanges(this.stream);
    records.delete(section.consumers, keyOf(this.number, null, name));
    records.delete(section.consumers, keyOf(this.number + namesBase, number));
    return count;
  }

  /** Deletes the group with all its records. */
  delete(): void {
    const { records } = this.stream;
    for (const each of [section.ages, section.owned, section.pending, section.consumers]) {
      const { from, count } = this.part(each);
      records.deleteRange(from, count);
    }
    const names = this.part(section.consumers, null, this.number + namesBase);
    records.deleteRange(names.from, names.count);
    records.delete(section.groups, this.name);
    if (this.isInRange) forgetPendingRanges(this.stream);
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

  /** Visits the pending entries starting at `start`, until the visitor returns false. */
  visitPending(start: Buffer, visit: (id: Buffer, pending: Pending) => unknown): void {
    const { records } = this.stream;
    const from = records.countBelow(section.pending, keyOf(this.number, null, start));
    const end = records.countBelow(section.pending, keyOf(this.number + 1, null));
    records.visit(from, end - from, (key, at, _end, value, valueAt) => {
      return visit(copyId(key, at + numberBytes), readPending(value, valueAt));
    });
  }

  /** The records of the pending entries with ids from `first` to `last`, both included. */
  pendingBetween(first: Buffer, last: Buffer): Part {
    const { records } = this.stream;
    const from = records.countBelow(section.pending, keyOf(this.number, null, first));
    const end = records.countBelow(section.pending, keyOf(this.number, null, last), true);
    return { from, count: end - from };
  }

  /**
   * Sets `marks[n]` to 1 if the n-th id is pending. Both sequences are in order, so it compares
   * them in one pass instead of searching for each id.
   * @param ids - At least `marks.length` ascending ids, one after another.
   */
  markPending(ids: Buffer, marks: Uint8Array): void {
    const last = copyId(ids, (marks.length - 1) * idBytes);
    const { from, count } = this.pendingBetween(copyId(ids, 0), last);
    let n = 0;
    this.stream.records.visitKeys(from, count, (key, at) => {
      let order = compareIds(ids, key, n * idBytes, at + numberBytes);
      while (order < 0) order = compareIds(ids, key, ++n * idBytes, at + numberBytes);
      if (order === 0) marks[n++] = 1;
    });
  }

  /** Returns the ids of up to `count` of the group's pending entries, starting at `start`. */
  pendingFrom(start: Buffer, countMax: number): Buffer[] {
    const ids: Buffer[] = [];
    this.visitPending(start, (id) => ids.push(id) < countMax);
    return ids;
  }

  /** Returns the ids of up to `count` of a consumer's pending entries, starting at `start`. */
  pendingIds(consumer: number, start?: Buffer, countMax = Number.POSITIVE_INFINITY): Buffer[] {
    const { records } = this.stream;
    const from = records.countBelow(section.owned, keyOf(this.number, consumer, start));
    const end = records.countBelow(section.owned, keyOf(this.number, consumer + 1));
    const ids: Buffer[] = [];
    records.visit(from, Math.min(countMax, end - from), (key, _at, keyEnd) =>
      ids.push(copyId(key, keyEnd - idBytes)),
    );
    return ids;
  }

  /** Populates the `ages` section on first use. Call `save` on the group afterwards. */
  addAges(): void {
    if (this.hasAges) return;
    this.hasAges = true;
    const rows: [Buffer, Buffer][] = [];
    this.visitPending(zeroId, (id, pending) => rows.push([ageKeyOf(this.number, pending), id]));
    for (const [key, id] of rows) this.stream.records.set(section.ages, key, id);
  }

  /**
   * Iterates over the pending entries and their last delivery times, in order of delivery. Requires
   * `hasAges`. The caller may read the stream between iterations. Trimmed entries are omitted: they
   * stay pending, so there may be many, but they are never delivered again.
   * @param deliveredMsMax - The sequence ends before the first entry that was delivered later.
   */
  *byAge(deliveredMsMax = Infinity): Generator<{ id: Buffer; deliveredMs: number }> {
    const { records, length } = this.stream;
    const { from, count } = this.part(section.ages);
    if (count === 0 || length === 0) return;
    const { firstId } = this.stream;
    for (let at = from, end = from + count, wanted = 1; at < end; wanted *= 2) {
      const batch: { id: Buffer; deliveredMs: number }[] = [];
      records.visit(at, end - at, (key, start, _end, value, valueAt) => {
        const deliveredMs = getSafe64(key, start + numberBytes + 1);
        at++;
        if (deliveredMs > deliveredMsMax) end = at;
        else if (compareIds(value, firstId, valueAt) >= 0)
          batch.push({ id: copyId(value, valueAt), deliveredMs });
        return at < end && batch.length < wanted;
      });
      yield* batch;
    }
  }

  /** Returns up to `countMax` of the first `ages` records, as far as their entries are deleted. */
  deletedAges(countMax: number): Part {
    const { stream } = this;
    const { from, count } = this.part(section.ages);
    const end = Math.min(count, countMax);
    let deleted = stream.length === 0 ? end : 0;
    while (deleted < end) {
      const ids: Buffer[] = [];
      const wanted = Math.min(deleted + 1, end - deleted);
      stream.records.visit(from + deleted, wanted, (_key, _start, _end, value, at) =>
        ids.push(copyId(value, at)),
      );
      const { firstId } = stream;
      const existing = ids.findIndex((id) => compareIds(id, firstId) >= 0 && stream.has(id));
      if (existing >= 0) return { from, count: deleted + existing };
      deleted += wanted;
    }
    return { from, count: deleted };
  }

  private forgetAge(old: Pending | null): void {
    if (old !== null) this.stream.records.delete(section.ages, ageKeyOf(this.number, old));
  }

  /**
   * Makes an entry pending. Call `save` on the group afterwards.
   * @param old - Its previous state, or null if it was not pending.
   */
  setPending(id: Buffer, delivered: Delivered, old: Pending | null): void {
    const { records } = this.stream;
    const { consumer, deliveredMs, deliveries } = delivered;
    const pending = { consumer, deliveredMs, deliveries, turn: ++this.lastTurn };
    records.set(section.pending, keyOf(this.number, null, id), writePending(pending));
    if (this.hasAges) {
      this.forgetAge(old);
      records.set(section.ages, ageKeyOf(this.number, pending), id);
    }
    if (old?.consumer === consumer) return;
    if (old !== null) records.delete(section.owned, keyOf(this.number, old.consumer, id));
    records.set(section.owned, keyOf(this.number, consumer, id), noKey);
  }

  /** Orders an entry that `appendPending` will store. Call `save` on the group afterwards. */
  takeTurn(): number {
    return ++this.lastTurn;
  }

  /**
   * Call before acknowledging entries. Updating the pending ranges doubles the work for each.
   * @throws OverBudget
   */
  requireRangeBudget(budget: Budget, count: number): void {
    if (this.isInRange) budget.need(count * 2 * commandPrice.streamReference, 0);
  }

  /** Removes the entry from the pending entries. @returns whether it was pending. */
  acknowledge(id: Buffer): boolean {
    const old = this.pending(id);
    if (old === null) return false;
    const { records } = this.stream;
    records.delete(section.pending, keyOf(this.number, null, id));
    records.delete(section.owned, keyOf(this.number, old.consumer, id));
    if (this.hasAges) this.forgetAge(old);
    if (this.isInRange) excludeFromPendingRanges(this.stream, id);
    return true;
  }
}

/** @returns null if there is no such group. */
export function groupOf(stream: Stream, name: Buffer): Group | null {
  const bytes = stream.records.get(section.groups, name);
  return bytes === null ? null : Group.read(stream, name, bytes);
}

export function groupsPart({ records }: Stream): Part {
  const from = records.countBelow(section.groups, noKey);
  return { from, count: records.countBelow(section.consumers, noKey) - from };
}

/** All groups, ordered by name. */
export function groupsOf(stream: Stream): Group[] {
  const { records } = stream;
  const { from, count } = groupsPart(stream);
  const groups: Group[] = [];
  records.visit(from, count, (key, start, end, value, at, valueEnd) => {
    records.holdName?.(end - start);
    const name = Buffer.from(key.subarray(start, end));
    groups.push(Group.read(stream, name, value.subarray(at, valueEnd)));
  });
  return groups;
}

/** Call before `addGroup`. @throws CommandError if the stream is full, or no number is left. */
export function requireRoomForGroup(features: Features, { header, records }: Stream): void {
  requireRoom(records, groupRecordsMax);
  if (header.lastGroup < groupNumberMax || !features.has("checked-counters")) return;
  throw new CommandError("ERR this stream has had too many groups. DUMP and RESTORE it");
}

/** Adds a group. The caller must save the stream. */
export function addGroup(stream: Stream, name: Buffer, lastId: Buffer, entriesRead: bigint): Group {
  const group = new Group(stream, name, ++stream.header.lastGroup, lastId, entriesRead);
  group.save();
  return group;
}

/** A pending entry of a stream that is being restored. */
export interface PendingRow extends Pending {
  readonly id: Buffer;
}

/**
 * Stores the pending entries of new groups, a leaf at a time. The stream must have no records after
 * the consumers yet.
 * @param groups - In the order of their numbers. The rows of each one are sorted in place.
 */
export function appendPending({ records }: Stream, groups: ReadonlyMap<Group, PendingRow[]>): void {
  for (const [{ number }, rows] of groups) {
    rows.sort((one, other) => compareIds(one.id, other.id));
    const keys = Slices.of(rows.map(({ id }) => keyOf(number, null, id)));
    records.append(section.pending, keys, Slices.of(rows.map(writePending)));
  }
  for (const [{ number }, rows] of groups) {
    rows.sort((one, other) => one.consumer - other.consumer);
    const keys = Slices.of(rows.map(({ consumer, id }) => keyOf(number, consumer, id)));
    records.append(section.owned, keys, Slices.of(rows.map(() => noKey)));
  }
}
