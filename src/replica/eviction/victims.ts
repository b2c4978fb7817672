/**
 * Chooses the keys to evict. It walks the store's index, whose order is random, and takes the keys
 * with the lowest ranks. An index slot gives only a lower bound for the rank, because accesses in
 * memory do not update it. Each candidate is therefore read, to get its name and its true rank,
 * before it is chosen. See docs/decisions/0110-eviction.md.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { slotOf } from "../../state/commands/slot.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { treesForm } from "../../state/keyspace/pages/page/layout.ts";
import { pagesBytesIn } from "../../state/keyspace/resident/dropped.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import { typeString } from "../../state/keyspace/resident/entry-types.ts";
import type { Store } from "../../storage/store/store.ts";
import { BackgroundFetch } from "../records/background-fetch.ts";
import type { LoadedName, RecordLoader } from "../records/record-loader.ts";

/** Number of victims chosen from one sample. */
const victimsMax = 32;
/** The same while `isUrgent`, and the sample size per victim. */
const urgent = { victimsMax: 512, perVictim: 2 } as const;
/**
 * The sample size per victim, as a multiple of `maxmemory-samples`. This mirrors Redis's eviction
 * pool.
 */
const samplesFactor = 2;
/** Number of slots per step of the walk if every key is a candidate, and per sample. */
const stepSlots = 64;
const sampleSlotsMax = 512 * 1024;
/** If few keys have an expiry, the steps are longer, up to this factor. */
const stepFactorMax = 256;

export interface Victim {
  readonly database: number;
  readonly key: Buffer;
  readonly bytes: number;
  /** Its root and an estimate of its pages. */
  readonly records: number;
}

/** The measure of how much must be evicted. */
export type Unit = "bytes" | "records";

/** Estimates a number of pages from their size. It is rather too high, so that less is evicted. */
export const pagesIn = (bytes: number): number => Math.ceil(bytes / 2048);

interface Candidate {
  /** The physical key, in latin1. */
  readonly name: string;
  /** The lowest rank is evicted first. If `victim` is not set, the true rank may be higher. */
  rank: number;
  victim?: Victim;
  isFetched?: true;
}

export interface VictimsDeps {
  readonly databases: Databases;
  readonly store: Store;
  readonly recordLoader: RecordLoader;
  /**
   * Contains 1 for each of this group's hash slots, or is null if the group owns all slots. Keys in
   * other slots are still being copied.
   */
  readonly slots: () => Uint8Array | null;
}

/**
 * The position after all candidates with at least this rank. They are sorted by descending rank.
 */
function placeOf(rank: number, candidates: readonly Candidate[]): number {
  let low = 0;
  let high = candidates.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (candidates[middle].rank >= rank) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class Victims {
  /** Number of times that the walk has reached the end of the index since the last victim. */
  fruitlessWalks = 0;
  /**
   * Trades accuracy for speed. One large value can displace tens of thousands of keys, and if their
   * records are on disk, each log entry evicts only the victims of one sample.
   */
  isUrgent = false;
  private readonly deps: VictimsDeps;
  /** The physical keys that `choose` has returned since `forget`. */
  private readonly chosen = new Set<string>();

  private readonly fetch: BackgroundFetch;
  /** A sample whose records are being fetched. */
  private sampled: Candidate[] | null = null;
  /** How many of a sample's lowest-ranked records are fetched. Most of the others are not read. */
  private fetchedMax = Number.POSITIVE_INFINITY;
  private readonly resume: () => void;

  /** @param resume - Called when `isWaiting` has become false. */
  constructor(deps: VictimsDeps, resume: () => void) {
    this.deps = deps;
    this.resume = resume;
    this.fetch = new BackgroundFetch(deps.store.fetcher);
  }

  /** True while `choose` returns nothing because the sampled records are still on disk. */
  get isWaiting(): boolean {
    return this.fetch.isWaiting;
  }

  /** Call once the earlier victims have been deleted. */
  forget(): void {
    this.chosen.clear();
  }

  /**
   * Takes one sample, and returns its lowest-ranked keys until they add up to `amount`.
   * @param policy - A value of `maxmemory-policy`, except noeviction.
   */
  choose(policy: string, samples: number, amount: number, unit: Unit, nowMs: number): Victim[] {
    const [scope, order] = policy.split("-");
    const isVolatile = scope === "volatile";
    const compared = this.isUrgent ? urgent.perVictim : samplesFactor * Math.min(samples, 64);
    const perVictim = order === "random" ? 1 : compared;
    const count = perVictim * (this.isUrgent ? urgent.victimsMax : victimsMax);
    const { store } = this.deps;
    this.sampled ??= this.sample(isVolatile, order, count, nowMs);
    const candidates = this.sampled;
    const look = (): void => {
      for (const candidate of candidates.slice(-this.fetchedMax)) {
        store.want(Buffer.from(candidate.name, "latin1"), 0);
        candidate.isFetched = true;
      }
    };
    if (store.isCold && !this.fetch.isReady(look, this.resume)) return [];
    this.sampled = null;
    const victims: Victim[] = [];
    const wanted = Math.ceil(candidates.length / perVictim);
    const readsFetched = candidates.at(-1)?.isFetched === true;
    let examined = 0;
    for (let left = amount; left > 0 && victims.length < wanted; ) {
      const candidate = candidates.pop();
      if (candidate === undefined) break;
      if (candidate.victim !== undefined) {
        victims.push(candidate.victim);
        this.chosen.add(candidate.name);
        left -= candidate.victim[unit];
      } else if (readsFetched && candidate.isFetched !== true) {
        // The ranks in the index were too low, so the next sample is fetched completely.
        examined = Number.POSITIVE_INFINITY;
        break;
      } else {
        examined++;
        if (this.examine(candidate, isVolatile, order, nowMs))
          candidates.splice(placeOf(candidate.rank, candidates), 0, candidate);
      }
    }
    this.fetchedMax = Math.max(examined, victimsMax) + victimsMax / 4;
    if (victims.length > 0 || examined === Number.POSITIVE_INFINITY) this.fruitlessWalks = 0;
    return victims;
  }

  private sample(isVolatile: boolean, order: string, count: number, nowMs: number): Candidate[] {
    const { databases, store } = this.deps;
    const found = new Map<string, Candidate>();
    const visit = (physical: Buffer, keyspace: number, expiry: number, access: number): void => {
      if (!databases.ids.includes(keyspace)) return;
      const name = physical.toString("latin1");
      const rank = order === "ttl" ? expiry - 1 : databases.accesses.rankOf(access, nowMs);
      if (!this.chosen.has(name)) found.set(name, { name, rank: order === "random" ? 0 : rank });
    };
    const slots = isVolatile ? stepSlots * this.stepFactor : stepSlots;
    const stepsMax = sampleSlotsMax / slots;
    for (let steps = 0, ends = 0; steps < stepsMax && found.size < count && ends < 2; steps++) {
      if (!store.sample(slots, isVolatile, visit)) continue;
      ends++;
      this.fruitlessWalks++;
    }
    return [...found.values()].sort((one, other) => other.rank - one.rank);
  }

  /** The number of records in the index for each key with an expiry, within limits. */
  private get stepFactor(): number {
    const { databases, store } = this.deps;
    const expiring = databases.ids.reduce((sum, keyspace) => sum + store.expiring(keyspace), 1);
    return Math.min(Math.ceil((store.indexRecords + 1) / expiring), stepFactorMax);
  }

  /** Looks up the key's name and true rank. @returns false if the key must not be evicted. */
  private examine(candidate: Candidate, isVolatile: boolean, order: string, nowMs: number) {
    const { databases, store, slots } = this.deps;
    const { entries } = databases.resident;
    const physical = Buffer.from(candidate.name, "latin1");
    const root = this.read(physical);
    if (root === null || !databases.ids.includes(root.keyspace)) return false;
    const { buffer, keyStart, valueStart, valueEnd, keyspace } = root;
    const key = Buffer.from(buffer.subarray(keyStart, valueStart));
    const id = entries.find(
      entries.hashOf(keyspace, key, 0, key.length),
      keyspace,
      key,
      0,
      key.length,
    );
    // The store has an older version. The key can be chosen after the next flush.
    if (id !== 0 && (entries.flags(id) & (flag.dirty | flag.frozen | flag.deleted)) !== 0)
      return false;
    if ((isVolatile && root.expireAt === 0) || slots()?.[slotOf(key)] === 0) return false;
    const used = order === "lrm" ? 0 : id === 0 ? root.access : entries.access(id);
    // The slot records loads of the key, but not writes to it.
    const access = databases.accesses.since(
      used,
      id !== 0 && used !== 0 && !databases.accesses.policy.counts ? 0 : root.writtenMs,
    );
    store.setAccess(physical, 0, access);
    if (order === "ttl") candidate.rank = root.expireAt / 1000;
    else if (order !== "random") candidate.rank = databases.accesses.rankOf(access, nowMs);
    const hasPages = root.type !== typeString && buffer[valueStart] === treesForm;
    const pagesBytes = hasPages ? pagesBytesIn(buffer.subarray(valueStart, valueEnd)) : 0;
    const bytes = store.lengthOf(physical, 0) + pagesBytes;
    const records = 1 + pagesIn(pagesBytes);
    candidate.victim = { database: databases.ids.indexOf(keyspace), key, bytes, records };
    return true;
  }

  /** Also null for a corrupted record. The error is reported to the clients that read it. */
  private read(physical: Buffer): LoadedName | null {
    try {
      return this.deps.recordLoader.loadPhysical(physical, 0);
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return null;
    }
  }
}
