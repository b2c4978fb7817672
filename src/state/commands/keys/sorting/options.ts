/**
 * The grammar of SORT and SORT_RO.
 * @module
 */
import type { Args } from "../../args.ts";
import type { KeySpec } from "../../command.ts";
import { syntaxError } from "../../errors.ts";
import { type Pattern, parsePattern } from "./patterns.ts";

/** Keys of BY and GET. Their names depend on the sorted elements. */
export const patternKeys: KeySpec = { flags: "RO access", keys: null };

export const storeKey: KeySpec = { flags: "OW update", keys: null };

export interface SortCall {
  readonly key: Buffer;
  /** Locates the weights. If null, the elements are their own weights. */
  by: Pattern | null;
  /** False after a BY that refers to no key, such as "nosort". */
  sorted: boolean;
  /** Null for a pattern that refers to no key. */
  readonly get: (Pattern | null)[];
  /** LIMIT: number of elements to skip. */
  offset: number;
  /** LIMIT: maximum number of elements. Negative means all. */
  count: number;
  descending: boolean;
  /** Weights are compared as bytes, not as numbers. */
  alpha: boolean;
  /** Key for the result of STORE. */
  store: Buffer | null;
}

/** Number of arguments after an option; -1 if the option does not exist. */
function operands(args: Args, at: number, readonly: boolean): number {
  if (args.is(at, "asc") || args.is(at, "desc") || args.is(at, "alpha")) return 0;
  if (args.is(at, "limit")) return 2;
  if (args.is(at, "by") || args.is(at, "get")) return 1;
  return args.is(at, "store") && !readonly ? 1 : -1;
}

/** If an option is repeated, the last one wins, except that GET adds a pattern. */
function addOption(call: SortCall, args: Args, at: number): void {
  if (args.is(at, "asc")) call.descending = false;
  else if (args.is(at, "desc")) call.descending = true;
  else if (args.is(at, "alpha")) call.alpha = true;
  else if (args.is(at, "get")) call.get.push(parsePattern(args.bytes(at + 1)));
  else if (args.is(at, "store")) call.store = args.bytes(at + 1);
  else if (args.is(at, "by")) {
    call.by = parsePattern(args.bytes(at + 1));
    if (call.by === null || call.by.isElement) call.sorted = false;
  } else {
    call.offset = args.long(at + 1);
    call.count = args.long(at + 2);
  }
}

/** @throws CommandError for an unknown option or one without its arguments. */
export function parseSort(args: Args, readonly: boolean): SortCall {
  const call: SortCall = {
    key: args.bytes(0),
    by: null,
    sorted: true,
    get: [],
    offset: 0,
    count: -1,
    descending: false,
    alpha: false,
    store: null,
  };
  for (let at = 1; at < args.count;) {
    const count = operands(args, at, readonly);
    if (count < 0 || at + count >= args.count) throw syntaxError();
    addOption(call, args, at);
    at += 1 + count;
  }
  return call;
}

/** Indices of the key and the last STORE key. Patterns are not keys. */
export function sortKeys(args: Args): number[] {
  let store = -1;
  for (let at = 1; at < args.count; at++) {
    if (args.is(at, "limit")) at += 2;
    else if (args.is(at, "get") || args.is(at, "by")) at += 1;
    else if (args.is(at, "store") && at + 1 < args.count) store = ++at;
  }
  return store < 0 ? [0] : [0, store];
}

/** The first BY with a star, or the first GET. As in Redis, GET # also counts. */
export function patternOption(args: Args): string | null {
  for (let at = 1; at + 1 < args.count; at++) {
    if (args.is(at, "get")) return "GET";
    if (args.is(at, "by") && args.bytes(at + 1).includes(0x2a)) return "BY";
    if (args.is(at, "by") || args.is(at, "store")) at++;
    else if (args.is(at, "limit")) at += 2;
  }
  return null;
}
