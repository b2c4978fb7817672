/**
 * PFMERGE destkey [sourcekey ...]
 *
 * Reply: OK. Each register of the destination gets the greatest value that it has in any key. The
 * destination keeps its expiry.
 * https://redis.io/docs/latest/commands/pfmerge/
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { keysFrom } from "../key-args.ts";
import { dense, encodingAt, hyperLogLogAt, registerCount } from "./format.ts";
import { mergeRegisters, raisingUnits } from "./registers.ts";
import { sketch } from "./sketch.ts";

const registers = new Uint8Array(registerCount);

/** @returns whether any of the keys has the dense encoding. If so, the result is dense too. */
function mergeAll(db: Database, keys: readonly Buffer[]): boolean {
  registers.fill(0);
  let isDense = false;
  for (const key of keys) {
    const value = hyperLogLogAt(db, key);
    if (value === null) continue;
    if (value[encodingAt] === dense) isDense = true;
    mergeRegisters(value, value.length, registers);
  }
  return isDense;
}

export const pfmerge = defineCommand<readonly Buffer[]>({
  name: "pfmerge",
  code: 0x0b03,
  arity: -2,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [
    { flags: "RW access insert", keys: { first: 1, last: 1, step: 1 } },
    { flags: "RO access", keys: { first: 2, last: -1, step: 1 } },
  ],
  cost: { changes: "copies" },
  group: "hyperloglog",
  since: "2.8.9",
  summary: "Combines HyperLogLogs into one key",
  complexity: "O(registers) per key",
  arguments: "destkey@0 sourcekey@1?*",
  parse: (args) => keysFrom(args, 0),
  run({ keyspace, db }, keys, reply) {
    const [target] = keys as [Buffer];
    keyspace.budget.pay((keys.length + 2) * commandPrice.hyperLogLogRead);
    const isDense = countingHits(keyspace, () => mergeAll(db, keys));
    const old = hyperLogLogAt(db, target);
    const { hyperLogLogSparse } = keyspace.limits;
    let raised = 0;
    if (!isDense) for (const rank of registers) if (rank > 0) raised++;
    db.budget.pay(raisingUnits(old, raised, hyperLogLogSparse));
    sketch.open(old, hyperLogLogSparse);
    if (isDense) sketch.makeDense();
    for (let n = 0; n < registerCount; n++) {
      const rank = registers[n];
      if (rank > 0) sketch.raise(n, rank);
    }
    sketch.save(db, target, true);
    db.notify("$", "pfadd", target);
    reply.ok();
  },
});
