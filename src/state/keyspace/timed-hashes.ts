/**
 * The index of the hashes whose fields expire. It is a sorted set in the internal database, from
 * `keyspace id u32 | key` to a time that is not after the first expiry of a field. Writes only add
 * members and lower scores. Active expiry entries raise scores and remove members, including those
 * of deleted keys. See docs/design/value-types.md#field-expiry.
 * @module
 */
import type { KeyEventListener } from "./implied-events.ts";
import { flag } from "./resident/entries.ts";
import type { ResidentSet } from "./resident/resident.ts";
import type { ResidentDatabase } from "./resident-database.ts";
import type { StoredHash } from "./types/hash.ts";
import type { StoredSortedSet } from "./types/sorted-set.ts";

const indexKey = Buffer.from("timed");
const idBytes = 4;

/** Maximum number of fields that one active expiry command removes. */
export const removedFieldsMax = 2000;

interface Owner {
  readonly resident: ResidentSet;
  readonly internal: ResidentDatabase;
  readonly ids: Uint32Array;
  readonly nowMs: number;
  readonly listener: KeyEventListener | null;
  database(number: number): ResidentDatabase;
}

function memberOf(keyspace: number, key: Uint8Array): Buffer {
  const member = Buffer.allocUnsafe(idBytes + key.length);
  member.writeUInt32BE(keyspace);
  member.set(key, idBytes);
  return member;
}

export class TimedHashes {
  /** Number of fields that have expired since the statistics were reset. */
  expiredFields = 0;
  private readonly owner: Owner;

  constructor(owner: Owner) {
    this.owner = owner;
  }

  private get index(): StoredSortedSet {
    return this.owner.internal.sortedSet(indexKey) as StoredSortedSet;
  }

  /** Records that a field of this key expires at `expireAt`, in ms since 1970. */
  lower(keyspace: number, key: Uint8Array, expireAt: number): void {
    const { index } = this;
    const member = memberOf(keyspace, key);
    if (!(index.score(member) <= expireAt)) index.set(member, expireAt);
  }

  /** Loads the pages that `lower` needs. */
  load(keyspace: number, key: Uint8Array, expireAt: number): void {
    const { index } = this;
    const member = memberOf(keyspace, key);
    index.rank(member);
    index.countBefore(expireAt, member);
  }

  /** Reports that a log entry has removed expired fields. */
  expired(keyspace: number, key: Buffer, fields: readonly Buffer[]): void {
    this.expiredFields += fields.length;
    this.owner.listener?.keyEvent("h", "hexpired", this.owner.ids.indexOf(keyspace), key, fields);
  }

  /** Returns copies of up to `max` expired members, starting at position `from`. */
  due(from: number, max: number): Buffer[] {
    const members: Buffer[] = [];
    this.index.visit(from, max, (buffer, start, end, score) => {
      if (score > this.owner.nowMs) return false;
      return members.push(Buffer.from(buffer.subarray(start, end)));
    });
    return members;
  }

  /** Performs one step of a scan over all members, like ZSCAN. */
  scan(cursor: bigint, count: number): { cursor: bigint; members: Buffer[] } {
    const members: Buffer[] = [];
    const next = this.index.scan(cursor, count, (buffer, start, end) =>
      members.push(Buffer.from(buffer.subarray(start, end))),
    );
    return { cursor: next, members };
  }

  /** True if a member's key is no longer a timed hash. Does not make the key resident. */
  isStale(member: Buffer): boolean {
    const { resident, ids, nowMs } = this.owner;
    const keyspace = member.readUInt32BE();
    if (!ids.includes(keyspace)) return true;
    const id = resident.peek(keyspace, member, idBytes, member.length, nowMs);
    if (id !== 0) return id < 0 || (resident.entries.flags(id) & flag.timed) === 0;
    return resident.readThrough(keyspace, member, idBytes, member.length, nowMs)?.timed !== true;
  }

  /** True if a member's key is a hash in which a field has an expiry. */
  hasExpiries(member: Buffer): boolean {
    return (this.hashOf(member)?.firstExpireAt ?? 0) > 0;
  }

  /** Null if a member's key is not a hash. */
  private hashOf(member: Buffer): StoredHash | null {
    const number = member.length < idBytes ? -1 : this.owner.ids.indexOf(member.readUInt32BE());
    if (number < 0) return null;
    const db = this.owner.database(number);
    const key = member.subarray(idBytes);
    return db.typeOf(key) === "hash" ? (db.hash(key) as StoredHash) : null;
  }

  /**
   * Loads the records that `expire` needs.
   * @returns the number of fields that it will remove, at most `max`.
   * @throws StrongroomError if a record cannot be read.
   */
  prepare(member: Buffer, max: number): number {
    this.index.rank(member);
    const hash = this.hashOf(member);
    const names = hash?.dueFields(max) ?? [];
    for (const name of names) hash?.load(name, 0);
    return names.length;
  }

  /**
   * Removes up to `max` expired fields from a member's key, and updates or removes the member.
   * @returns the number of removed fields.
   */
  expire(member: Buffer, max: number): number {
    const hash = this.hashOf(member);
    const fields = hash?.removeDue(max) ?? [];
    const removed = fields.length;
    if (removed > 0) {
      const { ids, listener } = this.owner;
      const keyspace = member.readUInt32BE();
      const key = member.subarray(idBytes);
      this.expired(keyspace, key, fields);
      if (hash?.exists === false) listener?.keyEvent("g", "del", ids.indexOf(keyspace), key);
    }
    const next = hash?.firstExpireAt ?? 0;
    if (next === 0) this.index.delete(member);
    else this.index.set(member, next);
    return removed;
  }
}
