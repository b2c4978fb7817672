/**
 * BITOP AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE destkey key [key ...]
 *
 * With X as the first source and Y as the OR of the others, DIFF is X AND NOT Y, DIFF1 is NOT X AND
 * Y, and ANDOR is X AND Y. ONE has the bits that are set in exactly one source.
 *
 * Reply: the length of the result, which is that of the longest source. Shorter sources and absent
 * keys are extended with zero bytes. An empty result deletes the destination.
 * https://redis.io/docs/latest/commands/bitop/
 * @module
 */

import type { Database, Keyspace } from "../../keyspace/api.ts";
import { price, ValueSize } from "../../keyspace/budget.ts";
import type { PieceVisitor } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { shortStringBytesMax } from "../../keyspace/pages/chunks.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { syntaxError } from "../errors.ts";
import { keysFrom } from "../key-args.ts";
import { invertBytes, type Merge, mergeBytes } from "./words.ts";

/** These treat the first source differently from the others. */
const ofFirst = ["diff", "diff1", "andor"] as const;
const operations = ["and", "or", "xor", "not", "one", ...ofFirst] as const;
type Operation = (typeof operations)[number];

interface Parsed {
  readonly operation: Operation;
  readonly target: Buffer;
  readonly sources: Buffer[];
}

const zeros = (length: number): Buffer => Buffer.from(new ArrayBuffer(length));

/** Visits a source. A short one is not kept resident if memory is full. @returns its length. */
function visitSource(db: Database, key: Buffer, visit: PieceVisitor): number {
  const length = Math.max(0, db.stringLength(key));
  if (length > shortStringBytesMax) db.string(key).visit(0, length, visit);
  else if (length > 0) visit(db.getString(key) as Buffer, 0);
  return length;
}

/** Merges each source into `result`. */
function merged(db: Database, op: Merge, result: Buffer, sources: readonly Buffer[]): Buffer {
  // Beyond the shortest source so far, the result of AND is zero.
  let shared = result.length;
  for (const key of sources) {
    const length = visitSource(db, key, (piece, offset) =>
      mergeBytes(op, offset === 0 ? result : result.subarray(offset), piece, piece.length),
    );
    if (op !== "and" || length >= shared) continue;
    result.fill(0, length, shared);
    shared = length;
  }
  return result;
}

function exactlyOne(db: Database, sources: readonly Buffer[], length: number): Buffer {
  const seen = zeros(length);
  const result = zeros(length);
  for (const key of sources)
    visitSource(db, key, (piece, offset) => {
      for (let n = 0, at = offset; n < piece.length; n++, at++) {
        result[at] = (result[at] & ~piece[n]) | (piece[n] & ~seen[at]);
        seen[at] |= piece[n];
      }
    });
  return result;
}

/**
 * Holds only one chunk of one source at a time, so that memory use does not grow with the number of
 * sources.
 */
function combine(db: Database, { operation, sources }: Parsed, length: number): Buffer {
  if (operation === "and") return merged(db, "and", zeros(length).fill(0xff), sources);
  if (operation === "one") return exactlyOne(db, sources, length);
  if (operation === "or" || operation === "xor")
    return merged(db, operation, zeros(length), sources);
  const first = sources.slice(0, 1);
  const others = sources.slice(1);
  const result = merged(db, "or", zeros(length), operation === "not" ? first : others);
  if (operation === "diff1") return merged(db, "clear", result, first);
  if (operation !== "andor") invertBytes(result);
  if (operation === "not") return result;
  return merged(db, "and", result, first);
}

function compute(keyspace: Keyspace, db: Database, call: Parsed): Buffer {
  const { target, sources } = call;
  let length = 0;
  let bytes = 0;
  const long: Buffer[] = [];
  countingHits(keyspace, () => {
    for (const key of sources) {
      const own = Math.max(0, db.stringLength(key));
      length = Math.max(length, own);
      bytes += own;
      if (own > shortStringBytesMax) long.push(key);
    }
  });
  const bytePrice = call.operation === "one" ? price.examinedByte : price.copiedByte;
  db.budget.pay((bytes + length) * 2 * bytePrice);
  // Flushing the result needs another copy.
  db.budget.hold((call.operation === "one" ? 3 : 2) * length);
  // These lookups have already counted as accesses.
  keyspace.execution.ignoreAccesses();
  // A dry run ends at `reserve`, and must have read the chunks by then.
  for (const key of long) db.string(key).visit(0, length, () => true);
  db.reserve(target, ValueSize.ofString(length));
  return combine(db, call, length);
}

export const bitop = defineCommand<Parsed>({
  name: "bitop",
  code: 0x0302,
  arity: -4,
  flags: ["write", "denyoom"],
  keys: { first: 2, last: -1, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "OW update", keys: { first: 2, last: 2, step: 1 } },
    { flags: "RO access", keys: { first: 3, last: -1, step: 1 } },
  ],
  group: "bitmap",
  since: "2.6.0",
  summary: "Combines strings bit by bit, and stores the result",
  complexity: "O(bytes of all sources)",
  arguments: "operation{and=|or=|xor=|not=|diff=|diff1=|andor=|one=} destkey@0 key@1*",
  parse(args) {
    const operation = operations.find((name) => args.is(0, name));
    if (operation === undefined) throw syntaxError();
    if (operation === "not" && args.count !== 3)
      throw new CommandError("ERR BITOP NOT must be called with a single source key.");
    if (ofFirst.some((name) => name === operation) && args.count < 4)
      throw new CommandError(
        `ERR BITOP ${operation.toUpperCase()} must be called with at least two source keys.`,
      );
    return { operation, target: args.bytes(1), sources: keysFrom(args, 2) };
  },
  preload: {
    keys({ db }, { target, sources }, needs) {
      for (const key of sources) needs.read(db, key);
      needs.deletes(db, target);
    },
  },
  run({ keyspace, db }, call, reply) {
    const { target } = call;
    const result = compute(keyspace, db, call);
    if (result.length === 0) {
      if (db.delete(target)) db.notify("g", "del", target);
    } else {
      db.setString(target, result, { isRaw: true });
      db.notify("$", "set", target);
    }
    reply.integer(result.length);
  },
});
