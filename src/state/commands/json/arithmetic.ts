/**
 * JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY key path number
 *
 * Reply: the new numbers, as JSON text in RESP2 and as an array in RESP3. Two integers give an
 * exact integer or an error, and all other operands give a double.
 * https://redis.io/docs/latest/commands/json.numincrby/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { canonicalText } from "../../json/canonical.ts";
import { power } from "../../json/power.ts";
import { type Range, wholeOf } from "../../json/text.ts";
import { doubleText, integerOf, kindOf, numberOf, startsNumber } from "../../json/values.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { jsonPrice } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type CommandDefinition, defineCommand } from "../command.ts";
import { editsDocument, type Target } from "./documents.ts";
import { type Edited, editMatches, lastResult, replyWithAll } from "./editing.ts";

type JsonNumber = bigint | number;

interface Parsed extends Target {
  readonly values: readonly [Buffer];
}

interface Operation {
  /** Null if the result is not an integer. */
  ofIntegers(left: bigint, right: bigint): bigint | null;
  ofDoubles(left: number, right: number, budget: Budget): number;
}

const fitsInt64 = (value: bigint): boolean => BigInt.asIntN(64, value) === value;

/** A bigint for a signed 64-bit integer, and otherwise a double. */
export function jsonNumberOf(text: Buffer, value: Range): JsonNumber {
  const integer = kindOf(text, value) === "integer" ? integerOf(text, value) : null;
  return integer !== null && fitsInt64(integer) ? integer : numberOf(text, value);
}

/** A bigint for any integer, which the canonical text limits to less than 2^64. */
function exactNumberOf(text: Buffer, value: Range): JsonNumber {
  return kindOf(text, value) === "integer" ? integerOf(text, value) : numberOf(text, value);
}

export function replyWithNumber(reply: Reply, value: JsonNumber): void {
  if (typeof value !== "bigint") reply.double(value);
  else if (fitsInt64(value)) reply.integer(value);
  else reply.bigNumber(String(value));
}

/** As in Redis, signed operands overflow at 2^63. With an unsigned one, the limit is 2^64. */
function overflows(result: bigint, left: JsonNumber, right: JsonNumber): boolean {
  const isUnsigned = left >= 2n ** 63n || right >= 2n ** 63n;
  return !fitsInt64(result) && !(isUnsigned && BigInt.asUintN(64, result) === result);
}

const textOf = (value: JsonNumber): string =>
  typeof value === "bigint" ? String(value) : doubleText(value);

/** @throws CommandError if the result is out of range. */
function compute(operation: Operation, left: JsonNumber, right: JsonNumber, budget: Budget) {
  // For the operand, the stored result and the reply.
  budget.pay(3 * jsonPrice.conversion);
  const areIntegers = typeof left === "bigint" && typeof right === "bigint";
  const integer = areIntegers ? operation.ofIntegers(left, right) : null;
  if (integer !== null && overflows(integer, left, right))
    throw new CommandError("ERR numeric overflow");
  const result = integer ?? operation.ofDoubles(Number(left), Number(right), budget);
  if (!Number.isFinite(Number(result))) throw new CommandError("ERR result is not a number");
  return result;
}

function replyWithResults(reply: Reply, edited: Edited<JsonNumber>): void {
  if (reply.resp3) replyWithAll(reply, edited, (result) => replyWithNumber(reply, result));
  else if (edited.path.isLegacy) reply.bulkText(textOf(lastResult(edited) as JsonNumber));
  else {
    const texts = edited.results.map((each) => (each === undefined ? "null" : textOf(each!)));
    reply.bulkText(`[${texts.join(",")}]`);
  }
}

const define = (
  own: Pick<CommandDefinition, "name" | "code" | "summary" | "deprecated">,
  operation: Operation,
) =>
  defineCommand<Parsed>({
    ...editsDocument,
    ...own,
    arity: 4,
    flags: ["write"],
    since: "1.0.0",
    arguments: "key@0 path number:double",
    parse: (args) => ({ key: args.bytes(0), path: args.bytes(1), values: [args.bytes(2)] }),
    run({ db }, parsed, reply) {
      const given = canonicalText(parsed.values[0], db.budget);
      if (!startsNumber(given[0])) throw new CommandError("ERR bad input number");
      const read = db.has("json-unsigned-arithmetic") ? exactNumberOf : jsonNumberOf;
      const operand = read(given, wholeOf(given));
      const edited = editMatches<JsonNumber>(db, parsed, {
        event: own.name,
        kinds: ["integer", "number"],
        // The grammatical error is part of Redis's reply.
        mismatch: "does not contains a number",
        edit(out, text, value) {
          const result = compute(operation, read(text, value), operand, out.budget);
          out.ascii(textOf(result));
          return result;
        },
      });
      replyWithResults(reply, edited);
    },
  });

export const numincrby = define(
  { name: "json.numincrby", code: 0x0e08, summary: "Adds a number to JSON numbers" },
  { ofIntegers: (left, right) => left + right, ofDoubles: (left, right) => left + right },
);

export const nummultby = define(
  { name: "json.nummultby", code: 0x0e09, summary: "Multiplies JSON numbers by a number" },
  { ofIntegers: (left, right) => left * right, ofDoubles: (left, right) => left * right },
);

export const numpowby = define(
  { name: "json.numpowby", code: 0x0e0a, summary: "Raises JSON numbers to a power" },
  {
    // From 64 on, only the parity of the exponent matters: any base but -1, 0 and 1 overflows.
    ofIntegers: (base, exponent) =>
      exponent < 0n ? null : base ** (exponent < 64n ? exponent : 64n + (exponent % 2n)),
    ofDoubles(base, exponent, budget) {
      budget.pay(jsonPrice.power);
      return power(base, exponent);
    },
  },
);
