/**
 * The names and memory use of the keys that a connection watches.
 * @module
 */
import { shortNameBytesMax } from "../../../base/long-names.ts";
import type { WatchToken } from "../../../replica/api/watch-api.ts";
import { nameOverheadBytes } from "../client-eviction.ts";

interface Watched {
  /** Database and name of each key. */
  readonly names: Set<string>;
  /** The memory used by the watches. */
  bytes: number;
}

/** An entry is freed together with its list of watches. */
const watched = new WeakMap<readonly WatchToken[], Watched>();

/** @param watches - The list in the session. */
export function watchedBy(watches: readonly WatchToken[]): Watched {
  const found = watched.get(watches) ?? { names: new Set<string>(), bytes: 0 };
  watched.set(watches, found);
  return found;
}

/** Watching a key twice is harmless, so long names are not compared, and have an empty name. */
function nameOf(db: number, key: Buffer): string {
  return key.length > shortNameBytesMax ? "" : `${db} ${key.toString("latin1")}`;
}

export function isWatched(watches: readonly WatchToken[], db: number, key: Buffer): boolean {
  const name = nameOf(db, key);
  return name !== "" && watchedBy(watches).names.has(name);
}

export function addWatch(watches: WatchToken[], token: WatchToken): void {
  const known = watchedBy(watches);
  const name = nameOf(token.db, token.key);
  watches.push(token);
  known.names.add(name);
  // Both the connection and the engine keep a table of the keys.
  known.bytes += token.key.length + name.length + 2 * nameOverheadBytes;
}
