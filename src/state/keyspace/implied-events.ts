/**
 * Reports the keyspace events that follow from the data: "new" for a created key, "expired" when a
 * write finds an expired key, "overwritten" and "type_changed" for a replaced value, and "keymiss".
 * Commands report all other events. It is active only while there are subscribers, and never
 * changes the replicated state.
 * @module
 */

import { isStrongroomError } from "../../base/errors.ts";
import { shortNameBytesMax } from "../../base/long-names.ts";
import type { EventClass } from "./collections.ts";
import { existsByIndex, unreadable } from "./removal.ts";
import { flag } from "./resident/entries.ts";
import { type ResidentSet, typeString, visibleType } from "./resident/resident.ts";

export interface KeyEventListener {
  /** True if any subscriber is interested in events of this class. */
  wants(type: EventClass): boolean;
  /** @param database - Number of the database. */
  keyEvent(
    type: EventClass,
    event: string,
    database: number,
    key: Uint8Array,
    fields?: readonly Uint8Array[],
  ): void;
}

/** The state of the databases that the events depend on. */
interface Observed {
  readonly resident: ResidentSet;
  /** Keyspace id of each database. */
  readonly ids: Uint32Array;
  readonly nowMs: number;
  readonly listener: KeyEventListener | null;
}

/** Expired keys that have been reported but not yet deleted. */
const reportedMax = 10_000;

/** Redis reports a replaced value after these events, and before any other. */
const eventsBeforeReplacement = ["rename_from", "rename_to", "copy_to", "restore"];

export class ImpliedEvents {
  /** True while a write command runs. */
  writing = false;
  /** The key that the current command deleted most recently, with its keyspace id. */
  private removed: Buffer | null = null;
  private removedFrom = 0;
  /** The type of its value, or 0 if the value was not replaced entirely. */
  private removedType = 0;
  /** A replaced value that is reported with the next event of the command. */
  private replaced: { database: number; key: Buffer; isRetyped: boolean } | null = null;
  private readonly owner: Observed;
  private readonly reported = new Set<string>();

  constructor(owner: Observed) {
    this.owner = owner;
  }

  /** Called when a lookup finds no key. */
  missed(database: number, buffer: Buffer, start: number, end: number): void {
    const { owner } = this;
    if (database < 0) return;
    if (this.writing) this.findExpired(database, buffer, start, end);
    if (owner.resident.execution.countsHits)
      this.report("m", "keymiss", database, buffer.subarray(start, end));
  }

  /**
   * Called when a key's value is about to be replaced by a string or a document.
   * @param isUpdate - See `SetOptions`.
   */
  replacing(
    database: number,
    buffer: Buffer,
    start: number,
    end: number,
    isUpdate: boolean,
    type = typeString,
  ): void {
    if (database < 0 || !(this.wants("n") || this.wants("x") || this.wantsReplacements)) return;
    const key = buffer.subarray(start, end);
    if (this.isLive(database, buffer, start, end)) {
      if (!isUpdate) this.replaces(database, key, this.typeBefore(database, key), type);
      return;
    }
    this.findExpired(database, buffer, start, end);
    this.created(database, key);
    if (this.wasRemoved(this.owner.ids[database], key))
      this.replaces(database, key, this.removedType, type);
  }

  /** Called when a command deletes a key, if it exists, and recreates it with this type. */
  recreating(database: number, key: Buffer, type: number): void {
    this.findExpired(database, key, 0, key.length);
    this.created(database, key);
    this.replaces(database, key, this.typeBefore(database, key), type);
  }

  /** Called when a command reports an event of its own. */
  announce(
    type: EventClass,
    event: string,
    database: number,
    key: Uint8Array,
    fields?: readonly Uint8Array[],
  ): void {
    const isEarly = type === "n" || eventsBeforeReplacement.includes(event);
    if (!isEarly) this.reportReplaced();
    this.owner.listener?.keyEvent(type, event, database, key, fields);
    if (type !== "n" && event !== "rename_from") this.reportReplaced();
  }

  private reportReplaced(): void {
    if (this.replaced === null) return;
    const { database, key, isRetyped } = this.replaced;
    this.replaced = null;
    this.report("o", "overwritten", database, key);
    if (isRetyped) this.report("c", "type_changed", database, key);
  }

  private wants(type: EventClass): boolean {
    return this.owner.listener?.wants(type) === true;
  }

  private get wantsReplacements(): boolean {
    return this.wants("o") || this.wants("c");
  }

  /**
   * Returns the type of a key's value, 0 if it has no value or no subscriber needs the type, or -1
   * if it is unknown.
   */
  typeBefore(database: number, key: Buffer): number {
    if (database < 0 || !this.wantsReplacements) return 0;
    if (!this.isLive(database, key, 0, key.length)) return 0;
    if (!this.wants("c")) return -1;
    const { ids, nowMs, resident } = this.owner;
    try {
      const id = resident.lookup(ids[database], key, 0, key.length, nowMs);
      return visibleType(resident.entries.flags(id) & flag.type);
    } catch (error) {
      if (!isStrongroomError(error, ...unreadable)) throw error;
      return -1;
    }
  }

  private replaces(database: number, key: Buffer, oldType: number, type: number): void {
    if (oldType !== 0)
      this.replaced = { database, key, isRetyped: oldType > 0 && oldType !== type };
  }

  private wasRemoved(keyspace: number, key: Buffer): boolean {
    return this.removedFrom === keyspace && this.removed?.equals(key) === true;
  }

  /** Call before each command. */
  begin(): void {
    this.removed = this.replaced = null;
  }

  /** Called when a command creates a key. */
  created(database: number, key: Buffer): void {
    this.reported.delete(nameOf(this.owner.ids[database], key));
    this.report("n", "new", database, key);
  }

  /**
   * Called when a command adds the first element to a key. The key is not new if the same command
   * has deleted it, because commands such as SINTERSTORE replace a value in this way.
   */
  createdCollection(keyspace: number, key: Buffer, type: number): void {
    const database = this.owner.ids.indexOf(keyspace);
    if (this.wasRemoved(keyspace, key)) this.replaces(database, key, this.removedType, type);
    else this.created(database, key);
  }

  /**
   * Called when a command has deleted a key. @param type - Result of `typeBefore`, if it replaces
   * the value.
   */
  deleted(keyspace: number, key: Buffer, type = 0): void {
    this.removedType = type;
    this.removed = key;
    this.removedFrom = keyspace;
  }

  /** Called when the state machine has deleted an expired key. */
  expired(database: number, buffer: Buffer, start: number, end: number): void {
    const key = buffer.subarray(start, end);
    if (this.reported.delete(nameOf(this.owner.ids[database], key))) return;
    this.report("x", "expired", database, key);
  }

  /**
   * Reports a key that has expired but has not been deleted yet. Each key is reported only once.
   */
  private findExpired(database: number, buffer: Buffer, start: number, end: number): void {
    const { ids, nowMs, resident } = this.owner;
    const keyspace = ids[database];
    let expireAt = 0;
    try {
      const id = resident.lookup(keyspace, buffer, start, end, 0);
      if (id !== 0) expireAt = resident.entries.expireAt(id);
    } catch (error) {
      // The key is treated as deleted, and its record is lost.
      if (!isStrongroomError(error, ...unreadable)) throw error;
    }
    if (expireAt === 0 || expireAt > nowMs) return;
    const key = buffer.subarray(start, end);
    const name = nameOf(keyspace, key);
    if (this.reported.has(name)) return;
    if (this.reported.size >= reportedMax) this.reported.clear();
    this.reported.add(name);
    this.report("x", "expired", database, key);
  }

  /** Checks whether a key exists. Loads its record only if the store's index is inconclusive. */
  private isLive(database: number, buffer: Buffer, start: number, end: number): boolean {
    const { ids, nowMs, resident } = this.owner;
    const keyspace = ids[database];
    const id = resident.peek(keyspace, buffer, start, end, nowMs);
    if (id !== 0) return id > 0;
    const known = existsByIndex(resident, keyspace, buffer, start, end, nowMs, nowMs);
    if (known !== null) return known;
    try {
      return resident.lookup(keyspace, buffer, start, end, nowMs) !== 0;
    } catch (error) {
      if (!isStrongroomError(error, ...unreadable)) throw error;
      return true;
    }
  }

  private report(type: EventClass, event: string, database: number, key: Buffer): void {
    // The internal database has the number -1 and does not generate events.
    if (database >= 0) this.owner.listener?.keyEvent(type, event, database, key);
  }
}

/** Long keys that differ only in their middle are treated as the same key. */
function nameOf(keyspace: number, key: Buffer): string {
  if (key.length <= shortNameBytesMax) return `${keyspace} ${key.toString("latin1")}`;
  const half = shortNameBytesMax / 2;
  const ends = key.toString("latin1", 0, half) + key.toString("latin1", key.length - half);
  return `${keyspace}:${key.length} ${ends}`;
}
