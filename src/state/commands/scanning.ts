/**
 * Grammar shared by SCAN, HSCAN, SSCAN and ZSCAN: the cursor, and the options.
 * https://redis.io/docs/latest/commands/scan/
 * @module
 */
import type { KeyCatalog } from "../keyspace/api.ts";
import { type Budget, price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { type Args, parseUint64 } from "./args.ts";
import { syntaxError } from "./errors.ts";
import { matchesAll, paidMatch } from "./glob.ts";

export interface ScanOptions {
  readonly count: number;
  /** If null, everything matches. */
  readonly pattern: Buffer | null;
  /** In lower case. Only for SCAN. */
  readonly type: string | null;
  /** NOVALUES of HSCAN, or NOSCORES of ZSCAN, which only Valkey has. */
  readonly namesOnly: boolean;
}

const countDefault = 10;

/** @throws CommandError */
export function scanCursor(args: Args, i: number): bigint {
  const cursor = parseUint64(args.beginningInC(i, 64));
  if (cursor === null) throw new CommandError("ERR invalid cursor");
  return cursor;
}

/** Parses the options after the cursor. @throws CommandError */
export function scanOptions(
  args: Args,
  command: "scan" | "hscan" | "sscan" | "zscan",
): ScanOptions {
  let count = countDefault;
  let pattern: Buffer | null = null;
  let type: string | null = null;
  let namesOnly = false;
  for (let at = command === "scan" ? 1 : 2; at < args.count; at++) {
    const hasValue = at + 1 < args.count;
    if (hasValue && args.is(at, "count")) {
      count = args.long(++at);
      if (count < 1) throw syntaxError();
    } else if (hasValue && args.is(at, "match")) {
      pattern = args.bytes(++at);
      if (matchesAll(pattern)) pattern = null;
    } else if (hasValue && args.is(at, "type") && command === "scan") {
      type = args.beginningInC(++at, 64).toLowerCase();
    } else if (args.is(at, "novalues")) {
      if (command !== "hscan")
        throw new CommandError("ERR NOVALUES option can only be used in HSCAN");
      namesOnly = true;
    } else if (args.is(at, "noscores") && command === "zscan") namesOnly = true;
    else throw syntaxError();
  }
  return { count, pattern, type, namesOnly };
}

/** True if the element is part of the reply. */
export function scanMatches(
  budget: Budget,
  { pattern }: ScanOptions,
  element: Uint8Array,
): boolean {
  const matches = pattern === null || paidMatch(budget, pattern, element);
  if (matches) budget.pay(price.kept);
  return matches;
}

/** One page of a client's listing. The catalog of a logged script fails at a corrupted record. */
export function listedPage(catalog: KeyCatalog, db: number, cursor: bigint, count: number) {
  return catalog.checkedScan?.(db, cursor, count) ?? catalog.scan(db, cursor, count);
}
