/**
 * Bounds the size of the values that a pop may take from a key, so that a connection knows how many
 * pops it can have in flight. Hazard: the pop runs after the pending writes, which may put larger
 * values under that key.
 * @module
 */
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import type { Pending } from "../../state/keyspace/dry-run/renamed.ts";
import { collectionOffset } from "../../state/keyspace/pages/root.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import { smallPageBytes } from "../../state/keyspace/resident/largest-pages.ts";
import { hasChunks, hasPages } from "../../state/keyspace/resident/resident.ts";
import { allPagesBytes } from "../../state/keyspace/types/changed-pages.ts";

/** True for LMOVE and its variants. */
export const movesElement = ({ group, keys }: CommandSpec): boolean =>
  group === "list" && keys.last === 2;

/** True if a write may put a whole value under another key. */
export const movesValues = ({ runsScripts, cost, preload }: CommandSpec): boolean =>
  runsScripts === true || cost.changes === "copies" || preload.moves !== undefined;

export class PopSizes {
  private readonly databases: Databases;
  private readonly pending: Pending;
  /** The largest value that the writes before number `largeEnd` may store. */
  private largeBytes = 0;
  private largeEnd = 0;
  /** The writes before this number may make a string much longer than their arguments. */
  private growingEnd = 0;

  constructor(databases: Databases, pending: Pending) {
    this.databases = databases;
    this.pending = pending;
  }

  /** The size of the largest string or element that has been in memory, or a little more. */
  get nodeBytes(): number {
    const { chunkedBytesSeen, entries } = this.databases.resident;
    return Math.max(chunkedBytesSeen, entries.arena.largeBytesSeen, entries.arena.slotBytesSeen);
  }

  private get pendingBytes(): number {
    return this.applied < this.largeEnd ? this.largeBytes : 0;
  }

  private get applied(): number {
    return this.pending.written - this.pending.writes;
  }

  /** Call before the write, or its transaction, is proposed. */
  noteWrite(spec: CommandSpec, args: Args): void {
    if (spec.cost.stringEnd !== undefined) this.growingEnd = this.pending.written + 1;
    const bytes =
      movesValues(spec) || movesElement(spec) ? Number.POSITIVE_INFINITY : args.totalBytes;
    if (bytes <= smallPageBytes) return;
    this.largeBytes = Math.max(this.pendingBytes, bytes);
    this.largeEnd = this.pending.written + 1;
  }

  /** The size of the largest value that a pop may find under the key after the pending writes. */
  bytesAt(pop: CommandSpec, db: number, key: Buffer): number {
    if (pop.group === "string" && this.applied < this.growingEnd) return this.nodeBytes;
    const bytes = Math.max(smallPageBytes, this.pendingBytes, this.storedBytes(db, key));
    return Math.min(bytes, this.nodeBytes);
  }

  private storedBytes(db: number, key: Buffer): number {
    const { resident, ids } = this.databases;
    const { entries } = resident;
    const id = resident.peek(ids[db], key, 0, key.length, 0);
    if (id === 0 && resident.holds !== "all") return Number.POSITIVE_INFINITY;
    if (id <= 0) return 0;
    if (!hasPages(entries, id)) return entries.valueLength(id);
    if (hasChunks(entries.flags(id) & flag.type)) return allPagesBytes(entries, id);
    return resident.largestPages.of(entries.buffer(id), entries.valueAt(id) + collectionOffset);
  }
}
