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
const words = new Int32Array(registers.buffer);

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

/** The numbers of the registers that are not zero, in ascending order. */
function usedRegisters(): number[] {
  const used: number[] = [];
  for (let word = 0; word < registerCount / 4; word++) {
    if (words[word] === 0) continue;
    for (let n = 4 * word; n < 4 * word + 4; n++) if (registers[n] > 0) used.push(n);
  }
  return used;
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
    const raised = isDense ? [] : usedRegisters();
    db.budget.pay(raisingUnits(old, raised.length, hyperLogLogSparse));
    sketch.open(old, hyperLogLogSparse);
    // The destination is among the merged keys, so none of its registers is lowered.
    if (isDense) sketch.setDense(registers);
    for (const n of raised) sketch.raise(n, registers[n]);
    sketch.save(db, target, true);
    db.notify("$", "pfadd", target);
    reply.ok();
  },
});
