/**
 * Active expiry: finds expired keys, resident or not, and proposes their deletion. It does not
 * delete them itself. Each replica deletes a key when it applies the entry, if the key's expiry is
 * still at or before the entry's time. The more expired keys a step finds, the sooner the next step
 * follows, so that the rate of expiry follows the rate at which keys expire.
 * @module
 */

import { isStrongroomError } from "../../base/errors.ts";
import { stepNamesBytes } from "../../base/long-names.ts";
import { expireFieldsCode } from "../../formats/codec/batch.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import type { Store } from "../../storage/store/store.ts";
import { BackgroundFetch, prefetchFrom, wantAll } from "./background-fetch.ts";
import { FieldExpiry } from "./field-expiry.ts";
import type { RecordLoader } from "./record-loader.ts";

/** Number of entries and index slots checked in one step. */
const residentStep = 20_000;
const storeStep = 500;
const storeStepsMax = 100;
/** Number of keys proposed in one step. Keys in the store are read from disk first. */
const residentKeysMax = 4000;
const storeKeysMax = 1000;
/** If a step finds at least this many keys, the next step is scheduled sooner. */
const manyKeys = 50;
/** Weight of the newest step in `stalePercent`, as in Redis. */
const newShare = 0.05;
/** Number of visits after which a key has little weight in the average lifetime. */
const visitsMax = 4096;

/** Proposes deleting whichever of these keys have expired. */
interface ExpiryProposer {
  expire(db: number, keys: readonly Buffer[], code?: number): void;
}

export class ExpiryCycle {
  /** True if the last step found so many keys that the next one should follow soon. */
  busy = false;
  readonly lifetimes = new Lifetimes();
  /** Number of steps that found `storeKeysMax` expired keys and probably left some behind. */
  limited = 0;
  /** Moving average of the percentage of visited keys with an expiry that had expired. */
  stalePercent = 0;
  private alive = 0;
  private readonly databases: Databases;
  private readonly store: Store;
  private readonly recordLoader: RecordLoader;
  private readonly proposer: ExpiryProposer;
  private readonly fields: FieldExpiry;
  private readonly fetch: BackgroundFetch;
  private readonly fieldsFetch: BackgroundFetch;
  /** Physical keys of expired records whose names are not read yet. */
  private readonly unread: Buffer[] = [];
  private hand = 0;
  private readonly lull = new Lull();
  /** True while `pass` runs. */
  private isPassing = false;

  constructor(
    databases: Databases,
    store: Store,
    recordLoader: RecordLoader,
    proposer: ExpiryProposer,
  ) {
    this.databases = databases;
    this.store = store;
    this.recordLoader = recordLoader;
    this.proposer = proposer;
    this.fetch = new BackgroundFetch(store.fetcher);
    this.fieldsFetch = new BackgroundFetch(store.fetcher);
    this.fields = new FieldExpiry(databases, (names) =>
      proposer.expire(0, names, expireFieldsCode),
    );
  }

  /**
   * Checks the next part of the resident set and of the store.
   * @returns the number of keys that it proposed to delete.
   */
  step(nowMs: number): number {
    this.busy = false;
    if (this.isPassing) return 0;
    const found = new FoundKeys();
    const { resident } = this.databases;
    const version = resident.index + this.store.durable.appliedIndex + resident.entries.renumbered;
    const holdsAll = resident.holds === "all";
    const isQuiet = this.lull.holds(version, resident.entries.top, holdsAll, nowMs);
    let count = isQuiet ? 0 : this.sweepResident(nowMs, found);
    // Even if the store has no other keys, a short walk keeps the average lifetimes current.
    const steps = isQuiet || holdsAll ? 1 : storeStepsMax;
    // The store would mostly find the same keys, and has to read each record to get its name.
    if (count < manyKeys && !found.isFull) count += this.sweepStore(nowMs, found, steps);
    this.propose(found);
    const { fields, fieldsFetch, store } = this;
    const isReady = !store.isCold || fieldsFetch.isReady(() => fields.look(nowMs));
    const isMany = (isReady ? fields.step(nowMs) : 0) + count >= manyKeys;
    this.busy = isMany || found.isFull || !isReady || this.unread.length > 0;
    this.measure(count);
    return count;
  }

  /**
   * Proposes deleting all keys that have expired by `nowMs`, a few in each step. A key that leaves
   * the resident set in the meantime is in the store, so the store is scanned last.
   */
  *pass(nowMs: number): Generator<void> {
    const { entries } = this.databases.resident;
    this.isPassing = true;
    try {
      for (let end = entries.top; end > 0; yield) {
        const found = new FoundKeys();
        end = Math.min(end, entries.top);
        for (let n = 0; n < residentKeysMax && end > 0 && !found.isFull; n++) {
          this.hand = --end;
          this.sweepResident(nowMs, found, 1);
        }
        this.propose(found);
      }
      // The first pass over the store begins at an arbitrary position.
      for (let ends = 0; ends < 2; yield) {
        let found = new FoundKeys();
        const due: Buffer[] = [];
        const visit = (physical: Buffer): void => void due.push(Buffer.from(physical));
        // The store rounds expiries up to seconds.
        for (let n = 0; n < storeStepsMax && due.length < storeKeysMax && ends < 2; n++)
          if (this.store.expired(nowMs + 1000, storeStep, visit, () => {})) ends++;
        while (!this.fetch.isReady(() => wantAll(this.store, due))) yield;
        for (const physical of due) {
          const root = this.expiredRoot(physical, nowMs);
          if (root !== null) found.add(root.keyspace, root.buffer, root.keyStart, root.valueStart);
          if (!found.isFull) continue;
          this.propose(found);
          found = new FoundKeys();
          yield;
        }
        this.propose(found);
      }
      yield* this.fields.pass(nowMs);
    } finally {
      this.isPassing = false;
    }
  }

  private propose(found: FoundKeys): void {
    for (const [keyspace, keys] of found.byKeyspace) {
      const db = this.databases.ids.indexOf(keyspace);
      if (db >= 0) this.proposer.expire(db, keys);
    }
  }

  /**
   * Null if the key has not expired. A corrupted record is skipped, and the error is left to the
   * clients that read it.
   */
  private expiredRoot(physical: Buffer, nowMs: number): ReturnType<RecordLoader["loadPhysical"]> {
    try {
      const root = this.recordLoader.loadPhysical(physical, 0);
      return root === null || root.expireAt === 0 || root.expireAt > nowMs ? null : root;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      if (error.code === "STORE_RECORD_COLD") this.unread.push(physical);
      return null;
    }
  }

  private measure(expired: number): void {
    if (expired >= storeKeysMax) this.limited++;
    const visited = expired + this.alive;
    const percent = visited === 0 ? 0 : (100 * expired) / visited;
    this.stalePercent += (percent - this.stalePercent) * newShare;
    this.alive = 0;
  }

  private sweepResident(nowMs: number, found: FoundKeys, slots = residentStep): number {
    const { entries } = this.databases.resident;
    let count = 0;
    const steps = Math.min(slots, entries.top);
    for (let n = 0; n < steps && count < residentKeysMax && !found.isFull; n++) {
      this.hand = this.hand >= entries.top ? 1 : this.hand + 1;
      const id = this.hand;
      const expireAt = entries.expireAt(id);
      const flags = entries.flags(id);
      this.lull.entriesLeft--;
      if (expireAt === 0 || flags === 0 || (flags & flag.deleted) !== 0) continue;
      this.lull.noteExpiry(expireAt);
      if (expireAt > nowMs) continue;
      const at = entries.keyAt(id);
      const end = at + entries.keyLength(id);
      found.add(entries.keyspace(id), entries.buffer(id), at, end);
      count++;
    }
    return count;
  }

  private sweepStore(nowMs: number, found: FoundKeys, steps: number): number {
    if (this.unread.length === 0) this.findExpired(nowMs, steps);
    let count = 0;
    const load = (): void => {
      count += this.loadUnread(nowMs, found);
    };
    // The second call finds records only if fetching them has not helped.
    if (this.fetch.isReady(load)) load();
    return count;
  }

  /**
   * Reads the records of `unread`, and leaves those there that the fetcher has queued. They enter
   * the cache, so that their deletion need not read them again.
   */
  private loadUnread(nowMs: number, found: FoundKeys): number {
    const { store, databases } = this;
    const { resident } = databases;
    const physicals = this.unread.splice(0);
    let count = 0;
    for (const [n, physical] of physicals.entries()) {
      if (found.isFull) {
        this.unread.push(...physicals.slice(n));
        break;
      }
      prefetchFrom(store, physicals, n);
      const root = this.expiredRoot(physical, nowMs);
      if (root === null || !databases.isLive(root.keyspace)) continue;
      const { buffer, keyStart, valueStart, keyspace } = root;
      // A resident entry may be newer, and is left to `sweepResident`.
      if (resident.peek(keyspace, buffer, keyStart, valueStart, 0) !== 0) continue;
      if (!resident.isOverfull) resident.adopt(root);
      found.add(keyspace, buffer, keyStart, valueStart);
      count++;
    }
    return count;
  }

  /** Fills `unread` from the next part of the index. */
  private findExpired(nowMs: number, steps: number): void {
    const { unread } = this;
    const visit = (physical: Buffer): void => void unread.push(Buffer.from(physical));
    const alive = (keyspace: number, leftMs: number): void => {
      this.alive++;
      this.lifetimes.add(keyspace, leftMs);
      this.lull.noteExpiry(nowMs + leftMs);
    };
    let isAtEnd = false;
    for (let n = 0; n < steps && !isAtEnd && unread.length < storeKeysMax; n++)
      isAtEnd = this.store.expired(nowMs, storeStep, visit, alive);
    if (isAtEnd) this.lull.walkEndsLeft--;
    if (unread.length > 0) this.lull.noteExpiry(nowMs);
    this.lifetimes.keep(this.databases.ids);
  }
}

/** Recognizes when no key can be due, so that an idle node does not keep searching its keys. */
class Lull {
  /** What the search must still cover: resident entries, and ends of the walk through the store. */
  entriesLeft = 0;
  walkEndsLeft = 0;
  private version = -1;
  private firstExpiryMs = 0;

  noteExpiry(expireAt: number): void {
    if (expireAt < this.firstExpiryMs) this.firstExpiryMs = expireAt;
  }

  /**
   * True if the search has seen every key since the data last changed, and none is due yet.
   * @param version - Increases with each applied entry and each flush, and when ids change.
   * @param holdsAll - True if the store has no keys other than the resident ones.
   */
  holds(version: number, entries: number, holdsAll: boolean, nowMs: number): boolean {
    if (version === this.version && nowMs < this.firstExpiryMs)
      return this.entriesLeft <= 0 && (holdsAll || this.walkEndsLeft <= 0);
    this.version = version;
    this.firstExpiryMs = Number.POSITIVE_INFINITY;
    this.entriesLeft = entries;
    // The first walk starts at an arbitrary position.
    this.walkEndsLeft = 2;
    return false;
  }
}

/** The names that one step proposes to delete. */
class FoundKeys {
  readonly byKeyspace = new Map<number, Buffer[]>();
  private bytes = 0;

  get isFull(): boolean {
    return this.bytes >= stepNamesBytes;
  }

  add(keyspace: number, buffer: Buffer, start: number, end: number): void {
    const keys = this.byKeyspace.get(keyspace) ?? [];
    if (keys.length === 0) this.byKeyspace.set(keyspace, keys);
    keys.push(Buffer.from(buffer.subarray(start, end)));
    this.bytes += end - start;
  }
}

/** Moving averages of the visited keys' remaining TTL, for INFO keyspace. */
export class Lifetimes {
  /** Keyed by keyspace id. */
  private readonly averages = new Map<number, { ms: number; visits: number }>();

  add(keyspace: number, leftMs: number): void {
    let average = this.averages.get(keyspace);
    if (average === undefined) {
      average = { ms: 0, visits: 0 };
      this.averages.set(keyspace, average);
    }
    average.visits = Math.min(average.visits + 1, visitsMax);
    average.ms += (leftMs - average.ms) / average.visits;
  }

  /** In whole milliseconds, or 0 if no key was visited. */
  of(keyspace: number): number {
    return Math.round(this.averages.get(keyspace)?.ms ?? 0);
  }

  /** Removes the keyspaces that are no longer used by any database. */
  keep(live: Uint32Array): void {
    if (this.averages.size <= live.length) return;
    for (const keyspace of this.averages.keys())
      if (!live.includes(keyspace)) this.averages.delete(keyspace);
  }
}
