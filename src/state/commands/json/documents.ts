/**
 * What the JSON commands have in common: their arguments, finding the matches of a path, storing a
 * document, and Redis's errors. Paths and values are parsed in `run`, where the budget applies.
 * See docs/json.md.
 * @module
 */

import { assert } from "../../../base/assert.ts";
import { pathBytesMax } from "../../json/limits.ts";
import { compilePath, type JsonPath } from "../../json/path.ts";
import { type Match, select } from "../../json/select.ts";
import { minus } from "../../json/text.ts";
import type { Kind } from "../../json/values.ts";
import type { Database } from "../../keyspace/api.ts";
import { jsonPrice, keyOverheadBytes, keyUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import type { CommandContext, KeyPreload } from "../command.ts";
import { wrongArity } from "../errors.ts";

export interface Target {
  readonly key: Buffer;
  readonly path: Buffer;
  /** The JSON arguments of a write. */
  readonly values?: readonly Buffer[];
}

/** The legacy path of the whole document. */
export const defaultPath = Buffer.from(".");

/**
 * Parses `key [path]`.
 * @param countMax - Maximum number of arguments, including these two.
 */
export function targetOf(args: Args, command: string, countMax = 2): Target {
  if (args.count > countMax) throw wrongArity(command);
  return { key: args.bytes(0), path: args.count > 1 ? args.bytes(1) : defaultPath };
}

/** @throws CommandError for an invalid path; OverBudget. */
export function paidPath(bytes: Buffer, db: Database): JsonPath {
  db.budget.pay(Math.min(bytes.length, pathBytesMax) * jsonPrice.pathByte);
  return compilePath(bytes, db);
}

export interface Found {
  readonly path: JsonPath;
  /** Null if the key does not exist. It is valid until the first change. */
  readonly text: Buffer | null;
  readonly matches: readonly Match[];
}

/** A write must call this inside `budget.reading`. @throws CommandError; OverBudget */
export function find(db: Database, target: Target): Found {
  const path = paidPath(target.path, db);
  const text = db.getJson(target.key);
  return { path, text, matches: text === null ? [] : select(text, path, db.budget) };
}

export interface Change {
  readonly key: Buffer;
  readonly text: Buffer;
}

/** Stores all documents or none of them. @throws OverBudget */
export function store(db: Database, changes: readonly Change[]): void {
  let units = 0;
  let bytes = 0;
  for (const { key, text } of changes) {
    assert(text.length > 0, "a JSON document is empty");
    units += 2 * keyUnits(key.length);
    bytes += keyOverheadBytes + key.length + text.length;
  }
  db.budget.need(units, bytes);
  for (const { key, text } of changes) db.setJson(key, text);
}

/** Stores one document and reports the event. @throws OverBudget */
export function save(db: Database, key: Buffer, text: Buffer, event: string): void {
  store(db, [{ key, text }]);
  db.notify("d", event, key);
}

/** A path without any of these has at most one match. */
const multipliers = ["*", "..", "?", ",", ":"].map((text) => Buffer.from(text));

/**
 * The sizes of the key and the arguments do not bound the work of a path with many matches, nor of
 * one with several negative indexes, each of which reads its whole array.
 */
export function preloadTarget({ db }: CommandContext, target: Target, needs: KeyPreload): void {
  const path = target.path.subarray(0, pathBytesMax);
  needs.read(db, target.key);
  const rereads = path.indexOf(minus) !== path.lastIndexOf(minus);
  if (rereads || multipliers.some((part) => path.includes(part))) needs.requestDryRun();
}

/** A typical upper bound for the work per byte of a JSON argument. */
const valueByteUnits = 16;

export function valueUnits({ values = [] }: Target): number {
  return values.reduce((sum, value) => sum + value.length * valueByteUnits, 0);
}

/** The parts of the definition that all commands on one document share. */
const onDocument = {
  keys: { first: 1, last: 1, step: 1 },
  group: "json",
  complexity: "O(size of the document)",
} as const;

export const readsDocument = { ...onDocument, code: 0, flags: ["readonly"] } as const;

export const editsDocument = {
  ...onDocument,
  cost: { ranges: true, unitsMax: valueUnits },
  preload: { keys: preloadTarget },
} as const;

/**
 * The permissions of a write that returns no values, and whose second argument is a path. With a
 * condition in that path, its number of matches would let a client search for any value.
 */
export function writesUnlessQueried(how: "update" | "delete") {
  const hasCondition = (args: Args): boolean =>
    args.count > 1 && /\[ *\?/.test(args.beginning(1, pathBytesMax));
  return {
    keySpecs: [{ flags: `RW ${how}` }],
    keyFlags: (args: Args): string => (hasCondition(args) ? `RW access ${how}` : `RW ${how}`),
  };
}

export const noDocument = (): CommandError =>
  new CommandError("ERR could not perform this operation on a key that doesn't exist");

/** @param otherwise - What else may be wrong, such as "not an array". */
export const noMatch = ({ text }: JsonPath, otherwise?: string): CommandError =>
  new CommandError(`ERR Path '${text}' does not exist${otherwise ? ` or ${otherwise}` : ""}`);

export const wrongKind = (expected: Kind, found: Kind): CommandError =>
  new CommandError(`WRONGTYPE wrong type of path value - expected ${expected} but found ${found}`);

export const unsupportedFormat = (): CommandError =>
  new CommandError("ERR the FORMAT option is not supported. Omit it to use JSON text.");
