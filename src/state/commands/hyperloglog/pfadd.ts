/**
 * PFADD key [element ...]
 *
 * Reply: 1 if a register changed or the key was created, else 0.
 * https://redis.io/docs/latest/commands/pfadd/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { hyperLogLogAt, registerCount } from "./format.ts";
import { placeOf } from "./murmur.ts";
import { raisingUnits } from "./registers.ts";
import { sketch } from "./sketch.ts";

export const pfadd = defineCommand<Args>({
  name: "pfadd",
  code: 0x0b01,
  arity: -2,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "hyperloglog",
  since: "2.8.9",
  summary: "Records elements in a HyperLogLog",
  complexity: "O(1) per element",
  arguments: "key@0 element?*",
  parse: (args) => args,
  run({ keyspace, db }, args, reply) {
    const key = args.bytes(0);
    const value = hyperLogLogAt(db, key);
    let bytes = 0;
    for (let n = 1; n < args.count; n++) bytes += args.length(n);
    db.budget.pay(raisingUnits(value, args.count - 1, keyspace.limits.hyperLogLogSparse) + bytes);
    let changed = value === null;
    sketch.open(value, keyspace.limits.hyperLogLogSparse);
    for (let n = 1; n < args.count; n++) {
      const place = placeOf(args.buffer, args.start(n), args.end(n));
      if (sketch.raise(place % registerCount, Math.floor(place / registerCount))) changed = true;
    }
    if (changed) {
      sketch.save(db, key, true);
      db.notify("$", "pfadd", key);
    }
    reply.integer(changed ? 1 : 0);
  },
});
