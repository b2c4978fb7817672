/**
 * The names and memory use of the keys that a connection watches.
 * @module
 */
import type { WatchToken } from "../engine-api.ts";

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
