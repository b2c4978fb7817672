/**
 * Sums up keys by their prefixes, types and times to live, in bounded memory. Every sum is exact: a
 * prefix is either tracked from its first key on, or counted only in its parent.
 * @module
 */
import type { Bytes } from "../data/bytes.ts";

export interface KeyFacts {
  readonly name: Bytes;
  readonly type: string;
  readonly bytes: number;
  /** Negative if the key does not expire. */
  readonly ttlMs: number;
}

export class Sum {
  keys = 0;
  bytes = 0;
  expiring = 0;

  add({ bytes, ttlMs }: KeyFacts): void {
    this.keys++;
    this.bytes += bytes;
    this.expiring += Number(ttlMs >= 0);
  }
}

export class Folder extends Sum {
  /** By their whole prefix, which ends with a colon. */
  readonly children = new Map<Bytes, Folder>();
  /** The keys directly in this folder. */
  readonly own = new Sum();
  /** The keys in folders that are not tracked. */
  readonly untracked = new Sum();
}

export const tallyLimits = {
  depthMax: 6,
  prefixBytesMax: 256,
  childrenMax: 5000,
  /** The top level is exempt, so that a large folder cannot hide the others. */
  foldersMax: 100_000,
  biggestMax: 20,
} as const;

const minuteMs = 60_000;
const dayMs = 1440 * minuteMs;

/** The exclusive upper bound of each range of times to live. */
export const ttlRanges = [
  ["No expiry", 0],
  ["Within a minute", minuteMs],
  ["Within an hour", 60 * minuteMs],
  ["Within a day", dayMs],
  ["Within a week", 7 * dayMs],
  ["Within 30 days", 30 * dayMs],
  ["Later", Infinity],
] as const;

export class Tally {
  readonly root = new Folder();
  readonly byType = new Map<string, Sum>();
  /** In the order of `ttlRanges`. */
  readonly byTtl = ttlRanges.map(() => new Sum());
  /** The biggest first. */
  biggest: KeyFacts[] = [];
  private folders = 0;

  add(key: KeyFacts): void {
    const ofType = this.byType.get(key.type) ?? new Sum();
    this.byType.set(key.type, ofType);
    ofType.add(key);
    this.byTtl[ttlRanges.findIndex(([, endMs]) => key.ttlMs < endMs)].add(key);
    const { biggestMax } = tallyLimits;
    if (key.bytes > (this.biggest[biggestMax - 1]?.bytes ?? 0))
      this.biggest = [...this.biggest, key].sort((a, b) => b.bytes - a.bytes).slice(0, biggestMax);
    this.addToFolders(key);
  }

  private addToFolders(key: KeyFacts): void {
    let folder = this.root;
    let end = 0;
    for (let depth = 0; ; depth++) {
      folder.add(key);
      end = key.name.indexOf(":", end) + 1;
      const child = end === 0 ? null : this.childOf(folder, key.name.slice(0, end), depth);
      if (child === null) {
        (end === 0 ? folder.own : folder.untracked).add(key);
        return;
      }
      folder = child;
    }
  }

  /** Null if there is no room for another folder. */
  private childOf({ children }: Folder, prefix: Bytes, depth: number): Folder | null {
    const known = children.get(prefix);
    if (known !== undefined) return known;
    const { depthMax, prefixBytesMax, childrenMax, foldersMax } = tallyLimits;
    if (depth === depthMax || prefix.length > prefixBytesMax) return null;
    if (children.size === childrenMax || (depth > 0 && this.folders >= foldersMax)) return null;
    const folder = new Folder();
    children.set(prefix, folder);
    this.folders++;
    return folder;
  }
}
