/**
 * Libraries of functions. They are replicated state: the hash "libraries" of the internal database
 * maps a name to `SHA-1 of the source 20 | source`, and the hash "functions" maps the name of each
 * function to `is read-only u8 | name of its library`.
 * @module
 */

import type { Keyspace } from "../../keyspace/api.ts";
import { type Budget, OverBudget, price, storedBytes } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { LoadedLibrary } from "../../lua/engine.ts";
import { type LibraryFunction, namePattern, wrongName } from "../../lua/register-function.ts";
import type { ScriptRuntime } from "../../lua/runtime.ts";
import { compiled } from "./compiling.ts";
import { shebangBytesMax } from "./shebang.ts";
import { functionsKey, librariesKey } from "./stored-scripts.ts";

const digestBytes = 20;
const line = 10;

export interface Library {
  readonly name: string;
  readonly source: Buffer;
  readonly functions: ReadonlyMap<string, LibraryFunction>;
}

interface FoundFunction {
  readonly isReadOnly: boolean;
  readonly library: string;
}

/** How to handle conflicts between new and stored libraries. */
export type LibraryPolicy = "append" | "replace" | "flush";

const nameOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const bytesOf = (name: string): Buffer => Buffer.from(name, "latin1");

/** The name in the first line, `#!lua name=mylib`. @throws CommandError */
function libraryName(source: Buffer): string {
  const end = source.indexOf(line);
  const text = end > shebangBytesMax ? "" : source.toString("latin1", 0, Math.max(end, 0));
  const [engine = "", ...options] = text.split(" ");
  if (!engine.startsWith("#!")) throw new CommandError("ERR Missing library metadata");
  let name: string | null = null;
  for (const option of options.filter((each) => each !== "")) {
    if (!option.startsWith("name="))
      throw new CommandError(`ERR Invalid metadata value given: ${option}`);
    if (name !== null)
      throw new CommandError("ERR Invalid metadata value, name argument was given multiple times");
    name = option.slice("name=".length);
  }
  if (name === null) throw new CommandError("ERR Library name was not given");
  if (!namePattern.test(name)) throw new CommandError(wrongName);
  if (engine.toLowerCase() !== "#!lua")
    throw new CommandError(`ERR Engine '${engine.slice(2)}' not found`);
  return name;
}

function load(
  budget: Budget,
  scripts: ScriptRuntime,
  digest: string,
  source: Buffer,
): LoadedLibrary {
  const code = (): Buffer => source.subarray(source.indexOf(line));
  return compiled(budget, `library ${digest}`, (fuel, heapBytesMax) =>
    scripts.loadLibrary(digest, code, fuel, heapBytesMax),
  );
}

/** Checks and runs the source of a new library. @throws CommandError */
export function readLibrary({ budget }: Keyspace, scripts: ScriptRuntime, source: Buffer): Library {
  const name = libraryName(source);
  budget.pay(source.length * price.examinedByte);
  const { functions } = load(budget, scripts, scripts.sha1(source), source);
  return { name, source, functions };
}

/** As in Redis, the case of the name does not matter. */
export function findFunction({ internal }: Keyspace, name: string): FoundFunction | null {
  const row = internal.hash(functionsKey).get(bytesOf(name.toLowerCase()));
  return row === null ? null : { isReadOnly: row[0] === 1, library: nameOf(row.subarray(1)) };
}

/** The source of the library that defines a function, or null if there is none. */
export function sourceOfFunction(keyspace: Keyspace, name: string): Buffer | null {
  const found = findFunction(keyspace, name);
  const row = found && keyspace.internal.hash(librariesKey).get(bytesOf(found.library));
  return row?.subarray(digestBytes) ?? null;
}

/** A stored library, ready to run. */
export function openLibrary(
  { internal, budget }: Keyspace,
  scripts: ScriptRuntime,
  name: string,
): LoadedLibrary {
  const row = internal.hash(librariesKey).get(bytesOf(name)) as Buffer;
  return load(budget, scripts, row.toString("hex", 0, digestBytes), row.subarray(digestBytes));
}

/** True if `buffer[start, end)` is the key of the libraries in the internal database. */
export function isLibrariesKey(buffer: Buffer, start: number, end: number): boolean {
  return end - start === librariesKey.length && librariesKey.compare(buffer, start, end) === 0;
}

/** The stored form of all libraries, in the order of their names. */
export function librarySources({ internal }: Keyspace) {
  const hash = internal.hash(librariesKey);
  const found: { name: string; digest: string; source: Buffer }[] = [];
  hash.visit(0, hash.length, (names, from, to, rows, start, end) => {
    found.push({
      name: names.toString("latin1", from, to),
      digest: rows.toString("hex", start, start + digestBytes),
      source: Buffer.from(rows.subarray(start + digestBytes, end)),
    });
  });
  return found.sort((one, other) => (one.name < other.name ? -1 : 1));
}

/**
 * The libraries whose names pass a test, in the order of their names.
 * @throws CommandError that names a library which was stored with more memory than there is now.
 */
export function matchingLibraries(
  keyspace: Keyspace,
  scripts: ScriptRuntime,
  matches: (name: string) => boolean,
): Library[] {
  const sources = librarySources(keyspace).filter(({ name }) => matches(name));
  return sources.map(({ name, digest, source }) => {
    try {
      return { name, source, functions: load(keyspace.budget, scripts, digest, source).functions };
    } catch (error) {
      // It was loaded when it was stored, so only a lower memory limit can have stopped it.
      if (!(error instanceof CommandError) || error instanceof OverBudget) throw error;
      throw new CommandError(
        `ERR [SCRIPT_TOO_LARGE] the library '${name}' does not fit into this node's memory; its ` +
          "source is still stored, and FUNCTION DUMP returns it; add memory, replace or delete " +
          "that library, or list the others with LIBRARYNAME",
      );
    }
  });
}

/** @throws CommandError if a name is in use. In that case nothing has changed. */
function checkNames(keyspace: Keyspace, added: readonly Library[], policy: LibraryPolicy): void {
  const stored = keyspace.internal.hash(librariesKey);
  const names = new Set<string>();
  const functionNames = new Set<string>();
  for (const { name } of added) {
    const exists = policy === "append" && stored.valueLength(bytesOf(name)) >= 0;
    if (exists || names.has(name)) throw new CommandError(`ERR Library '${name}' already exists`);
    names.add(name);
  }
  for (const { functions } of added)
    for (const each of functions.keys()) {
      const old = policy === "flush" ? null : findFunction(keyspace, each);
      const isKept = old !== null && !names.has(old.library);
      if (isKept || functionNames.has(each.toLowerCase()))
        throw new CommandError(`ERR Function ${each} already exists`);
      functionNames.add(each.toLowerCase());
    }
}

/** Stores libraries. @throws CommandError before any change. */
export function addLibraries(
  keyspace: Keyspace,
  scripts: ScriptRuntime,
  added: readonly Library[],
  policy: LibraryPolicy,
): void {
  checkNames(keyspace, added, policy);
  const { internal, budget } = keyspace;
  // Replacing a library requires a pass over all functions.
  let functionCount = internal.hash(functionsKey).length;
  for (const { functions } of added) functionCount += functions.size;
  const replacing = added.filter(
    ({ name }) => internal.hash(librariesKey).valueLength(bytesOf(name)) >= 0,
  );
  let bytes = 0;
  for (const { name, source, functions } of added) {
    bytes += source.length;
    // Each function's row identifies its library.
    for (const each of functions.keys()) bytes += storedBytes(each.length + name.length);
  }
  budget.need(functionCount * (2 * price.change + replacing.length * price.search), bytes);
  if (policy === "flush") removeLibraries(keyspace);
  for (const { name, source, functions } of added) {
    removeLibrary(keyspace, name);
    const digest = Buffer.from(scripts.sha1(source), "hex");
    internal.hash(librariesKey).set(bytesOf(name), Buffer.concat([digest, source]));
    const rows = internal.hash(functionsKey);
    for (const { name: each, flags } of functions.values()) {
      const isReadOnly = Buffer.of(flags.includes("no-writes") ? 1 : 0);
      rows.set(bytesOf(each.toLowerCase()), Buffer.concat([isReadOnly, bytesOf(name)]));
    }
  }
}

/** @returns whether the library existed. */
export function removeLibrary({ internal }: Keyspace, name: string): boolean {
  if (!internal.hash(librariesKey).delete(bytesOf(name))) return false;
  const rows = internal.hash(functionsKey);
  const owned: Buffer[] = [];
  rows.visit(0, rows.length, (names, from, to, values, start, end) => {
    internal.budget.charge(price.search);
    if (end - start - 1 === name.length && values.toString("latin1", start + 1, end) === name)
      owned.push(Buffer.from(names.subarray(from, to)));
  });
  for (const each of owned) rows.delete(each);
  return true;
}

export function removeLibraries({ internal }: Keyspace): void {
  internal.delete(librariesKey);
  internal.delete(functionsKey);
}
