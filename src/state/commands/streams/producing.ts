/**
 * The options IDMP and IDMPAUTO of XADD.
 * @module
 */
import { type Budget, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Message } from "../../keyspace/streams/production.ts";
import type { Args } from "../args.ts";
import { xxh3, xxh3Units } from "../xxh3.ts";

export interface GivenMessage {
  readonly producer: Buffer;
  /** If null, the id is derived from the fields. */
  readonly name: Buffer | null;
}

export const wrongProduction = (text: string): CommandError =>
  new CommandError(`ERR syntax error, ${text}`);

/**
 * Parses IDMP or IDMPAUTO at position `at`, or returns null if that argument is something else.
 * @param earlier - The command's previous such option, if any, which makes this one an error.
 * @throws CommandError
 */
export function messageAt(
  args: Args,
  at: number,
  earlier: GivenMessage | null,
): GivenMessage | null {
  const isNamed = at + 2 < args.count && args.is(at, "idmp");
  if (!isNamed && !(at + 1 < args.count && args.is(at, "idmpauto"))) return null;
  if (earlier !== null) throw wrongProduction("IDMP/IDMPAUTO specified multiple times");
  if (args.length(at + 1) === 0)
    throw wrongProduction(`${isNamed ? "IDMP" : "IDMPAUTO"} requires a non-empty producer ID`);
  if (isNamed && args.length(at + 2) === 0)
    throw wrongProduction("IDMP requires a non-empty idempotent ID");
  return { producer: args.bytes(at + 1), name: isNamed ? args.bytes(at + 2) : null };
}

/**
 * Without a name, a message is identified by a hash of its fields, in any order.
 * @param fields - Name, value, name, value …
 * @throws OverBudget
 */
export function messageOf(budget: Budget, given: GivenMessage, fields: readonly Buffer[]): Message {
  const { producer, name } = given;
  if (name !== null) return { producer, name };
  const hashes = fields.map((part) => {
    budget.pay(xxh3Units(part.length + 16));
    return xxh3(part);
  });
  const pairs = hashes.flatMap((hash, n) => (n % 2 === 0 ? [hash + hashes[n + 1]] : []));
  budget.pay(sortingUnits(pairs.length, 32 * pairs.length));
  return { producer, name: Buffer.from(xxh3(Buffer.from(pairs.sort().join(""), "hex")), "hex") };
}
