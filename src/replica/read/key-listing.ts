/**
 * Collects the names in a keyspace that match a pattern, in steps between which the data changes.
 * Hazard: KEYS is atomic, so it must neither miss a renamed key nor return both of its names. Keys
 * that change are therefore looked up again, and the result is the state at the last step.
 * @module
 */
import { matchesAll, paidMatch } from "../../state/commands/glob.ts";
import type { Budget } from "../../state/keyspace/budget.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { DistinctMembers, Members } from "../../state/keyspace/members.ts";
import type { ChangeObserver } from "../../state/keyspace/resident/ports.ts";
import type { NodeKeyCatalog } from "../records/key-catalog.ts";
import { eachName, type NameVisitor } from "../records/resident-keys.ts";

/** One step visits this many entries of a complete cache, or else this many keys of the store. */
export const stepEntries = 16_384;
export const stepKeys = 512;
/** The expiry that marks a name as deleted. */
const deleted = -1;

/** The part of the keyspace that is still to be visited. */
export interface ListingPosition {
  /** The highest unvisited entry, or null once the cache has been incomplete. */
  readonly entry: number | null;
  readonly cursor: bigint;
}

export class KeyListing implements ChangeObserver {
  readonly keyspace: number;
  private readonly databases: Databases;
  private readonly catalog: NodeKeyCatalog;
  /** Null for RANDOMKEY, which takes any key, and misses none. */
  private readonly pattern: Buffer | null;
  private readonly budget: Budget;
  /** The score of a name is its expiry. */
  private readonly found: DistinctMembers;
  private changes = new Members(null);
  /** The time of the last step. */
  private nowMs = 0;

  constructor(
    databases: Databases,
    catalog: NodeKeyCatalog,
    db: number,
    pattern: Buffer | null,
    budget: Budget,
  ) {
    this.keyspace = databases.ids[db];
    this.databases = databases;
    this.catalog = catalog;
    this.pattern = pattern;
    this.budget = budget;
    this.found = new DistinctMembers({ budget, secret: databases.resident.entries.secret });
  }

  changed(keyspace: number, buffer: Buffer, start: number, end: number): void {
    if (keyspace === this.keyspace) this.changes.add(buffer, start, end);
  }

  /** FLUSHDB and SWAPDB change which keyspace a database has, but not what a keyspace contains. */
  allChanged(): void {}

  /**
   * A step that has needed the disk can be repeated.
   * @returns the next position, or null at the end.
   */
  step({ entry, cursor }: ListingPosition): ListingPosition | null {
    const { resident, nowMs } = this.databases;
    this.nowMs = nowMs;
    const { length, bytes, starts, ends } = this.changes;
    for (let n = 0; n < length; n++) this.update(bytes, starts[n], ends[n]);
    this.changes = new Members(null);
    if (entry !== null && resident.holds === "all") {
      const last = Math.min(entry, resident.entries.top);
      const rest = Math.max(0, last - stepEntries);
      eachName(resident.entries, this.keyspace, nowMs, this.visit, rest + 1, last);
      return rest === 0 ? null : { entry: rest, cursor };
    }
    const isChecked = this.pattern !== null;
    const next = this.catalog.scanNames(this.keyspace, cursor, stepKeys, this.visit, isChecked);
    return next === 0n ? null : { entry: null, cursor: next };
  }

  private matches(buffer: Buffer, start: number, end: number): boolean {
    const { pattern, budget } = this;
    return (
      pattern === null || matchesAll(pattern) || paidMatch(budget, pattern, buffer, start, end)
    );
  }

  private readonly visit: NameVisitor = (buffer, start, end, expireAt) => {
    if (this.matches(buffer, start, end)) this.found.add(buffer, start, end, expireAt);
  };

  private update(buffer: Buffer, start: number, end: number): void {
    if (!this.matches(buffer, start, end)) return;
    const { found } = this;
    const { resident } = this.databases;
    const id = resident.lookup(this.keyspace, buffer, start, end, this.nowMs);
    const expireAt = id === 0 ? deleted : resident.entries.expireAt(id);
    const n =
      id === 0 ? found.indexOf(buffer, start, end) : found.add(buffer, start, end, expireAt);
    if (n >= 0) found.members.scores[n] = expireAt;
  }

  /** The names that existed at the last step. */
  finish(): Members {
    const { members } = this.found;
    const { starts, ends, scores } = members;
    let count = 0;
    for (let n = 0; n < scores.length; n++) {
      if (scores[n] !== 0 && scores[n] <= this.nowMs) continue;
      starts[count] = starts[n];
      ends[count++] = ends[n];
    }
    for (const column of [starts, ends, scores]) column.length = count;
    return members;
  }
}
