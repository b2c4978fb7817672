/**
 * The scripts that EVALSHA finds. They are replicated state: the hash "scripts" of the internal
 * database maps the SHA-1 of a source to `is kept u8 | source`. The list "evaluated" contains the
 * digests of those that only EVAL has stored, in order. Only the newest of them are kept, because
 * some programs put their data into the source.
 * @module
 */
import type { Keyspace } from "../../keyspace/api.ts";
import { clock } from "./calls/clock.ts";

const scripts = Buffer.from("scripts");
const evaluated = Buffer.from("evaluated");
export const librariesKey = Buffer.from("libraries");
export const functionsKey = Buffer.from("functions");
/** Names of all keys of scripts in the internal database. */
export const scriptKeys: readonly Buffer[] = [
  ...[scripts, evaluated, clock, librariesKey, functionsKey],
];
export interface ScriptCounts {
  readonly scripts: number;
  readonly libraries: number;
  readonly functions: number;
}

/** As in later versions of Redis. */
const evaluatedMax = 500;
const nameLength = 40;

/** A digest in hexadecimal as bytes; null if its length is wrong. */
function digestOf(name: string): Buffer | null {
  const digest = Buffer.from(name, "hex");
  return name.length === nameLength && digest.length * 2 === nameLength ? digest : null;
}

/** The source of a script; null if it is not stored. The view is valid until the next change. */
export function findScript({ internal }: Keyspace, name: string): Buffer | null {
  const digest = digestOf(name);
  const value = digest === null ? null : internal.hash(scripts).get(digest);
  return value === null ? null : value.subarray(1);
}

/** Stores a script. @param isKept - True for SCRIPT LOAD, false for EVAL. */
export function storeScript(
  { internal }: Keyspace,
  name: string,
  source: Buffer,
  isKept: boolean,
): void {
  const digest = digestOf(name) as Buffer;
  const hash = internal.hash(scripts);
  const old = hash.get(digest);
  if (old !== null && (!isKept || old[0] === 1)) return;
  hash.set(digest, Buffer.concat([Buffer.of(isKept ? 1 : 0), source]));
  if (isKept) return;
  const list = internal.list(evaluated);
  list.insert(list.length, digest);
  if (list.length <= evaluatedMax) return;
  const oldest = Buffer.from(list.get(0) as Buffer);
  list.delete(0, 1);
  if (hash.get(oldest)?.[0] === 0) hash.delete(oldest);
}

/** The number of stored scripts, libraries and functions. */
export function countScripts({ internal }: Keyspace): ScriptCounts {
  return {
    scripts: internal.hash(scripts).length,
    libraries: internal.hash(librariesKey).length,
    functions: internal.hash(functionsKey).length,
  };
}

/** SCRIPT FLUSH. */
export function removeScripts({ internal }: Keyspace): void {
  internal.delete(scripts);
  internal.delete(evaluated);
}

/** Removes the scripts that only EVAL has stored. @returns false if EVAL has stored none. */
export function removeEvaluated({ internal }: Keyspace): boolean {
  const list = internal.list(evaluated);
  const digests = Array.from({ length: list.length }, (_, n) => Buffer.from(list.get(n) as Buffer));
  const hash = internal.hash(scripts);
  for (const digest of digests) if (hash.get(digest)?.[0] === 0) hash.delete(digest);
  return internal.delete(evaluated);
}
