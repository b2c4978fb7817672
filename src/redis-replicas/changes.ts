/**
 * Collects what a log entry changes, and encodes the resulting state as one Redis transaction.
 * Because the state is sent instead of the commands, scripts, random choices, expiry and eviction
 * need no special handling. See docs/design/backup.md#redis-replicas.
 *
 * Hazards: the internal database holds users, secrets and queues, so only its function libraries
 * may be sent. The observer methods run inside a write, where an exception would halt the node.
 * @module
 */
import { assert } from "../base/assert.ts";
import { isLibrariesKey, librarySources } from "../state/commands/scripting/libraries.ts";
import { slotOf } from "../state/commands/slot.ts";
import type { Databases } from "../state/keyspace/databases.ts";
import { internalKeyspace } from "../state/keyspace/internal-database.ts";
import { collectionBytes, collectionOffset } from "../state/keyspace/pages/root.ts";
import { type EntryTable, flag } from "../state/keyspace/resident/entries.ts";
import type { ChangeObserver } from "../state/keyspace/resident/ports.ts";
import { hasPages, typeBlob, typeList, typeString } from "../state/keyspace/resident/resident.ts";
import type { SlotTable } from "../state/keyspace/slots/state.ts";
import { contentBytesOf } from "../state/keyspace/types/copy.ts";
import type { CommandWriter } from "./command-writer.ts";
import { ElementEdits } from "./element-edits.ts";
import { isDestination } from "./series-commands.ts";
import { type StoredKey, writeEdits, writeValue } from "./value-commands.ts";

/** The memory for the edits of one log entry. Beyond it, whole values are sent. */
const editBytesMax = 256 << 20;

/** A collection with pages that the replica already has. */
interface KnownCollection {
  /** The resident entry of the key that holds it on the replica. */
  entry: number;
  readonly hadExpiry: boolean;
  readonly edits: ElementEdits;
}

function keyOf(entries: EntryTable, id: number): Buffer {
  const at = entries.keyAt(id);
  return Buffer.from(entries.buffer(id).subarray(at, at + entries.keyLength(id)));
}

function collectionIdOf(entries: EntryTable, id: number): string {
  const at = entries.valueAt(id) + collectionOffset;
  return entries.buffer(id).toString("latin1", at, at + collectionBytes);
}

export class ChangeCollector implements ChangeObserver {
  private readonly databases: Databases;
  private readonly entries: EntryTable;
  private readonly slots: SlotTable | null;
  private readonly out: CommandWriter;
  /** The keyspace of each changed entry. A changed entry stays resident until it is flushed. */
  private readonly keys = new Map<number, number>();
  /** By collection id. */
  private readonly collections = new Map<string, KnownCollection>();
  private readonly allowance = { bytes: editBytesMax };
  /** Keys that compaction has discarded after they expired. */
  private discarded: { readonly keyspace: number; readonly key: Buffer }[] = [];
  /** The keyspace id of each database on the replica. */
  private keyspaces: number[];
  private isRemapped = false;
  private hasNewLibraries = false;
  /** The database that the transaction has selected, or -1 before its first SELECT. */
  private selected = -1;

  /** Must be called between entries. @param slots - The slots to send, or null for all. */
  constructor(databases: Databases, slots: SlotTable | null, out: CommandWriter) {
    this.databases = databases;
    this.entries = databases.resident.entries;
    this.slots = slots;
    this.out = out;
    this.keyspaces = [...databases.allIds];
    databases.resident.changeObservers.add(this);
  }

  stop(): void {
    const { changeObservers } = this.databases.resident;
    changeObservers.delete(this);
    this.clear();
  }

  get isEmpty(): boolean {
    const hasKeys = this.keys.size > 0 || this.discarded.length > 0;
    return !hasKeys && !this.isRemapped && !this.hasNewLibraries;
  }

  /** Called before a change, so a collection with pages is still unchanged. */
  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace === internalKeyspace) this.hasNewLibraries ||= isLibrariesKey(buffer, start, end);
    if (keyspace >= internalKeyspace) return;
    const { entries } = this;
    const hash = entries.hashOf(keyspace, buffer, start, end);
    const id = entries.find(hash, keyspace, buffer, start, end);
    if (this.keys.get(id) === keyspace) return;
    if (this.slots !== null && this.slots[slotOf(buffer.subarray(start, end))] !== 1) return;
    this.keys.set(id, keyspace);
    if (id !== 0 && hasPages(entries, id)) this.watch(id);
  }

  private watch(entry: number): void {
    const { entries } = this;
    const id = collectionIdOf(entries, entry);
    const edits = new ElementEdits((entries.flags(entry) & flag.type) === typeList, this.allowance);
    const hadExpiry = entries.expireAt(entry) !== 0;
    this.collections.set(id, { entry, hadExpiry, edits });
    this.databases.resident.changeObservers.ofElements.set(id, edits);
  }

  allChanged(): void {
    this.isRemapped = true;
  }

  /** A replica keeps an expired key until it is told to delete it. The key is copied. */
  noteDiscarded(keyspace: number, key: Buffer): void {
    if (keyspace >= internalKeyspace || this.slots?.[slotOf(key)] === 0) return;
    this.discarded.push({ keyspace, key: Buffer.from(key) });
  }

  private clear(): void {
    const { ofElements } = this.databases.resident.changeObservers;
    for (const id of this.collections.keys()) ofElements.delete(id);
    this.collections.clear();
    this.keys.clear();
    this.discarded = [];
    this.allowance.bytes = editBytesMax;
    this.isRemapped = this.hasNewLibraries = false;
  }

  /**
   * Writes the changes since the last call. Must run inside a read, at the time of the last entry.
   * @throws REDIS_REPLICA_TOO_SLOW if they are too large; STORE_*.
   */
  write(): void {
    const { out, databases } = this;
    assert(!this.keys.has(0), "a changed key is not resident");
    this.selected = -1;
    out.command("MULTI");
    if (this.isRemapped) this.writeDatabases();
    if (this.hasNewLibraries) this.writeLibraries();
    if (this.collections.size > 0) this.writeRenames();
    this.writeKeys();
    for (const { keyspace, key } of this.discarded) {
      if (!this.select(keyspace)) continue;
      this.databases.beginCommand(false);
      if (!databases.database(this.selected).exists(key)) out.command("UNLINK", key);
    }
    out.command("EXEC");
    this.clear();
  }

  /** FLUSHDB gives a database a new keyspace id, and SWAPDB exchanges two ids. */
  private writeDatabases(): void {
    const { out, keyspaces } = this;
    const { ids, allIds } = this.databases;
    for (let number = 0; number < ids.length; number++) {
      if (ids.includes(keyspaces[number])) continue;
      out.command("SELECT", number);
      out.command("FLUSHDB", "ASYNC");
    }
    for (const [number, id] of ids.entries()) {
      const former = keyspaces.indexOf(id);
      if (former < 0 || former === number) continue;
      out.command("SWAPDB", number, former);
      keyspaces[former] = keyspaces[number];
      keyspaces[number] = id;
    }
    this.keyspaces = [...allIds];
  }

  private writeLibraries(): void {
    this.databases.beginCommand(false);
    this.out.command("FUNCTION", "FLUSH");
    for (const { source } of librarySources(this.databases))
      this.out.command("FUNCTION", "LOAD", source);
  }

  /** @returns false if FLUSHDB has dropped the keyspace. */
  private select(keyspace: number): boolean {
    if (this.selected >= 0 && this.keyspaces[this.selected] === keyspace) return true;
    const number = this.databases.numberOf(keyspace);
    if (number < 0) return false;
    this.out.command("SELECT", number);
    this.selected = number;
    return true;
  }

  private isAlive(id: number): boolean {
    const expireAt = this.entries.expireAt(id);
    if (expireAt !== 0 && expireAt <= this.databases.nowMs) return false;
    return (this.entries.flags(id) & flag.deleted) === 0;
  }

  private knownCollectionOf(id: number): KnownCollection | undefined {
    const { entries } = this;
    return hasPages(entries, id) ? this.collections.get(collectionIdOf(entries, id)) : undefined;
  }

  /** The key must be alive, and its database must be selected. */
  private storedKey(id: number): StoredKey {
    const { databases, entries } = this;
    this.databases.beginCommand(false);
    const db = databases.database(this.selected);
    const key = keyOf(entries, id);
    const type = db.typeOf(key);
    assert(type !== null, "a changed key has disappeared");
    const pagedBytes = hasPages(entries, id) ? contentBytesOf(databases.resident, id) : 0;
    return { db, key, type, expireAt: entries.expireAt(id), pagedBytes };
  }

  /** The collections that have a new key, by the entry of that key. */
  private renamedCollections(): Map<number, KnownCollection> {
    const renamed = new Map<number, KnownCollection>();
    for (const [id, keyspace] of this.keys) {
      if (this.databases.numberOf(keyspace) < 0 || !this.isAlive(id)) continue;
      const known = this.knownCollectionOf(id);
      if (known === undefined || known.entry === id) continue;
      // The replica lacks a hash whose fields had all expired when it was sent.
      if ((this.entries.flags(id) & flag.timed) === 0) renamed.set(id, known);
    }
    return renamed;
  }

  /**
   * Renames form chains and cycles. A chain is sent from its end, so that no value is overwritten.
   * Only a cycle needs a temporary key, whose name begins like the real one, because a bridge may
   * filter by prefix or route by hash tag.
   */
  private writeRenames(): void {
    const { entries, out } = this;
    const pending = this.renamedCollections();
    const sources = new Set([...pending.values()].map(({ entry }) => entry));
    const chainEnds = [...pending.keys()].filter((id) => !sources.has(id));
    for (const end of [...chainEnds, ...pending.keys()]) {
      if (!pending.has(end)) continue;
      this.select(this.keys.get(end) as number);
      let savedAs = keyOf(entries, end);
      if (sources.has(end)) {
        savedAs = Buffer.concat([savedAs, Buffer.from(out.uniqueName())]);
        out.command("RENAME", keyOf(entries, end), savedAs);
      }
      for (let to = end; pending.has(to);) {
        const known = pending.get(to) as KnownCollection;
        const from = known.entry;
        out.command("RENAME", from === end ? savedAs : keyOf(entries, from), keyOf(entries, to));
        pending.delete(to);
        known.entry = to;
        to = from;
      }
    }
  }

  /** The destinations of rules come last. See series-commands.ts. */
  private writeKeys(): void {
    const last: [id: number, keyspace: number][] = [];
    for (const [id, keyspace] of this.keys) {
      if (!this.select(keyspace)) continue;
      if (this.isDestination(id)) last.push([id, keyspace]);
      else this.writeKey(id);
    }
    for (const [id, keyspace] of last) if (this.select(keyspace)) this.writeKey(id);
  }

  private isDestination(id: number): boolean {
    if ((this.entries.flags(id) & flag.type) !== typeBlob || !this.isAlive(id)) return false;
    const { db, key } = this.storedKey(id);
    return isDestination(db, key);
  }

  private writeKey(id: number): void {
    const { entries, out } = this;
    if (!this.isAlive(id)) out.command("UNLINK", keyOf(entries, id));
    else if ((entries.flags(id) & flag.type) === typeString) {
      const key = entries.keyAt(id);
      const value = entries.valueAt(id);
      const end = value + entries.valueLength(id);
      out.set(
        entries.buffer(id),
        key,
        key + entries.keyLength(id),
        value,
        end,
        entries.expireAt(id),
      );
    } else {
      const stored = this.storedKey(id);
      const known = this.knownCollectionOf(id);
      if (known === undefined || !this.writeKnown(id, stored, known)) writeValue(out, stored);
    }
  }

  /** @returns false if the whole value must be sent. */
  private writeKnown(id: number, stored: StoredKey, known: KnownCollection): boolean {
    const { out } = this;
    const { key, expireAt } = stored;
    if (known.entry !== id) return false;
    const { length } = out;
    if (!known.edits.isComplete || !writeEdits(out, stored, known.edits)) {
      out.truncate(length);
      return false;
    }
    if (expireAt > 0) out.command("PEXPIREAT", key, expireAt);
    else if (known.hadExpiry) out.command("PERSIST", key);
    return true;
  }
}
