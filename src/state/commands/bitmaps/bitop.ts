/**
 * BITOP AND | OR | XOR | NOT destkey key [key ...]
 *
 * Reply: the length of the result, which is that of the longest source. Shorter sources and absent
 * keys are extended with zero bytes. An empty result deletes the destination.
 * https://redis.io/docs/latest/commands/bitop/
 * @module
 */

import type { Database, Keyspace } from "../../keyspace/api.ts";
import { price, ValueSize } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { syntaxError } from "../errors.ts";
import { keysFrom } from "../key-args.ts";
import { invertBytes, mergeBytes } from "./words.ts";

type Operation = "and" | "or" | "xor" | "not";

interface Parsed {
  readonly operation: Operation;
  readonly target: Buffer;
  readonly sources: Buffer[];
}

const none = Buffer.alloc(0);
const operations = ["and", "or", "xor", "not"] as const;

/** Holds only one source at a time, as a view, so that memory does not grow with their number. */
function compute(
  operation: Operation,
  keyspace: Keyspace,
  db: Database,
  { target, sources }: Parsed,
): Buffer {
  let length = 0;
  let bytes = 0;
  countingHits(keyspace, () => {
    for (const key of sources) {
      const own = Math.max(0, db.stringLength(key));
      length = Math.max(length, own);
      bytes += own;
    }
  });
  db.budget.pay((bytes + length) * 2 * price.copiedByte);
  db.reserve(target, ValueSize.ofString(length));
  // These look-ups were also the accesses.
  keyspace.accesses.noting = false;
  const result = Buffer.from(new ArrayBuffer(length));
  // Length of the shortest source so far. Behind it the result of AND is zero.
  let shared = length;
  for (const [n, key] of sources.entries()) {
    const value = db.getString(key) ?? none;
    const common = Math.min(shared, value.length);
    if (n === 0) result.set(value);
    else if (operation === "and") {
      mergeBytes("and", result, value, common);
      result.fill(0, common, shared);
    } else if (operation !== "not") mergeBytes(operation, result, value, value.length);
    shared = common;
  }
  if (operation === "not") invertBytes(result);
  return result;
}

export const bitop = defineCommand<Parsed>({
  name: "bitop",
  code: 0x0302,
  arity: -4,
  flags: ["write", "denyoom"],
  keys: { first: 2, last: -1, step: 1 },
  changes: "copies",
  keySpecs: [
    { flags: "OW update", keys: { first: 2, last: 2, step: 1 } },
    { flags: "RO access", keys: { first: 3, last: -1, step: 1 } },
  ],
  group: "bitmap",
  since: "2.6.0",
  summary: "Stores the AND, OR, XOR or NOT of strings",
  complexity: "O(bytes of all sources)",
  arguments: "operation destkey@0 key@1*",
  parse(args) {
    const operation = operations.find((name) => args.is(0, name));
    if (operation === undefined) throw syntaxError();
    if (operation === "not" && args.count !== 3)
      throw new CommandError("ERR BITOP NOT must be called with a single source key.");
    return { operation, target: args.bytes(1), sources: keysFrom(args, 2) };
  },
  preload({ db }, { target, sources }, needs) {
    for (const key of sources) needs.read(db, key);
    needs.deletes(db, target);
  },
  run({ keyspace, db }, call, reply) {
    const { operation, target } = call;
    const result = compute(operation, keyspace, db, call);
    if (result.length === 0) {
      if (db.delete(target)) db.notify("g", "del", target);
    } else {
      // Removes the expiry. The edit sets the encoding to raw, as in Redis.
      db.setString(target, result);
      db.editString(target, result.length);
      db.notify("$", "set", target);
    }
    reply.integer(result.length);
  },
});
