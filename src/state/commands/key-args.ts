/**
 * Parses lists of keys, and of keys with values.
 * @module
 */
import { type Database, prefetchKeysMax } from "../keyspace/api.ts";
import type { Args } from "./args.ts";
import { wrongArity } from "./errors.ts";

/** Views of the arguments from index `first` on. */
export function keysFrom(args: Args, first: number): Buffer[] {
  const keys: Buffer[] = [];
  for (let i = first; i < args.count; i++) keys.push(args.bytes(i));
  return keys;
}

/** Calls `visit` for each key in order. Prefetches several keys at a time. */
export function eachKey(db: Database, keys: readonly Buffer[], visit: (key: Buffer) => void): void {
  for (let n = 0; n < keys.length; n++) {
    if (n % prefetchKeysMax === 0) db.prefetch(keys, n);
    visit(keys[n]);
  }
}

/** Returns key, value, key, value … @throws CommandError for an odd number of arguments. */
export function pairsOf(args: Args, command: string): Buffer[] {
  if (args.count % 2 !== 0) throw wrongArity(command);
  return keysFrom(args, 0);
}

/** Sets keys to values, for MSET and MSETNX. @param pairs - Key, value, key, value … */
export function setPairs(db: Database, pairs: readonly Buffer[]): void {
  for (let i = 0; i < pairs.length; i += 2) {
    const key = pairs[i];
    db.setString(key, pairs[i + 1]);
    db.notify("$", "set", key);
  }
}
