/**
 * PFCOUNT key [key ...]
 *
 * Reply: the estimated number of distinct elements in the union of all keys. With one key, the
 * result is cached in the value, which is a write. https://redis.io/docs/latest/commands/pfcount/
 * @module
 */
import { commandPrice } from "../../keyspace/budget.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { keysFrom } from "../key-args.ts";
import { estimate } from "./estimate.ts";
import { cacheCount, cachedCount, hyperLogLogAt, registerCount } from "./format.ts";
import { mergeRegisters } from "./registers.ts";

const registers = new Uint8Array(registerCount);

function countAll({ keyspace, db }: CommandContext, keys: readonly Buffer[]): bigint {
  keyspace.budget.pay((keys.length + 1) * commandPrice.hyperLogLogRead);
  registers.fill(0);
  for (const key of keys) {
    const value = hyperLogLogAt(db, key);
    if (value !== null) mergeRegisters(value, value.length, registers);
  }
  return estimate(registers);
}

export const pfcount = defineCommand<readonly Buffer[]>({
  name: "pfcount",
  code: 0x0b02,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [
    {
      flags: "RW access",
    },
  ],
  group: "hyperloglog",
  since: "2.8.9",
  summary: "Estimates how many distinct elements HyperLogLogs have recorded",
  complexity: "O(registers) per key, or O(1) with a cached result",
  arguments: "key@0*",
  parse: (args) => keysFrom(args, 0),
  changesNothing({ db }, keys) {
    if (keys.length > 1) return true;
    const value = hyperLogLogAt(db, keys[0]);
    return value === null || cachedCount(value) !== null;
  },
  run(context, keys, reply) {
    const { keyspace, db } = context;
    if (keys.length > 1) {
      reply.integer(countingHits(keyspace, () => countAll(context, keys)));
      return;
    }
    const key = keys[0];
    const value = countingHits(keyspace, () => hyperLogLogAt(db, key));
    let count = value === null ? 0n : cachedCount(value);
    if (count === null) {
      count = countAll(context, keys);
      cacheCount(db.string(key), count);
    }
    reply.integer(count);
  },
});
