/**
 * Shared grammar of SCAN, HSCAN, SSCAN and ZSCAN: the cursor, and MATCH, COUNT and TYPE.
 * https://redis.io/docs/latest/commands/scan/
 * @module
 */
import { type Budget, price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import type { Args } from "./args.ts";
import { syntaxError } from "./errors.ts";
import { matchesAll, paidMatch } from "./glob.ts";

export interface ScanOptions {
  readonly count: number;
  /** Null: everything matches. */
  readonly pattern: Buffer | null;
  /** In lower case. Only for SCAN. */
  readonly type: string | null;
}

const countDefault = 10;
const uint64 = 2n ** 64n;

/**
 * Like strtoul of C: accepts a sign and ends at a zero byte, but refuses a leading space.
 * @throws CommandError
 */
export function scanCursor(args: Args, i: number): bigint {
  const text = args.beginningInC(i, 64);
  const match = /^([+-]?)(\d+)$/.exec(text);
  if (text === "") return 0n;
  const value = match ? BigInt(match[2]) : uint64;
  if (value >= uint64) throw new CommandError("ERR invalid cursor");
  return match?.[1] === "-" ? BigInt.asUintN(64, -value) : value;
}

/**
 * Parses the options from argument `first` on.
 * @param ofKeys - True for SCAN, which has the option TYPE.
 * @throws CommandError
 */
export function scanOptions(args: Args, first: number, ofKeys: boolean): ScanOptions {
  let count = countDefault;
  let pattern: Buffer | null = null;
  let type: string | null = null;
  for (let at = first; at < args.count; at += 2) {
    if (at + 1 >= args.count) throw syntaxError();
    if (args.is(at, "count")) {
      count = args.long(at + 1);
      if (count < 1) throw syntaxError();
    } else if (args.is(at, "match")) {
      pattern = args.bytes(at + 1);
      if (matchesAll(pattern)) pattern = null;
    } else if (args.is(at, "type") && ofKeys) {
      type = args.beginning(at + 1, 64).toLowerCase();
    } else throw syntaxError();
  }
  return { count, pattern, type };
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
