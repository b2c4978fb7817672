/**
 * PFDEBUG GETREG | DECODE | ENCODING | TODENSE key
 *
 * GETREG replies with the 16,384 registers, DECODE with the runs of the sparse encoding, and
 * ENCODING with its name. TODENSE and GETREG change the value to the dense encoding. TODENSE
 * replies with whether the encoding changed.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { dense, encodingAt, headerBytes, hyperLogLogAt, registerCount } from "./format.ts";
import { bytesOfRun, isValueRun, lengthOfRun, registersOf, valueOfRun } from "./registers.ts";
import { sketch } from "./sketch.ts";

interface Parsed {
  readonly subcommand: string;
  readonly key: Buffer;
}

/** @returns whether the encoding was sparse. */
function makeDense({ keyspace, db }: CommandContext, key: Buffer, value: Buffer): boolean {
  if (value[encodingAt] === dense) return false;
  sketch.open(value, keyspace.limits.hyperLogLogSparse);
  sketch.makeDense();
  sketch.save(db, key, false);
  return true;
}

/** Such as "Z:100 v:3,1 z:5": long and short runs of zeros, and runs of a value. */
function decoded(value: Buffer): string {
  const runs: string[] = [];
  for (let at = headerBytes; at < value.length;) {
    const first = value[at];
    const length = lengthOfRun(value, at, value.length);
    if (isValueRun(first)) runs.push(`v:${valueOfRun(first)},${length}`);
    else runs.push(`${bytesOfRun(first) === 2 ? "Z" : "z"}:${length}`);
    at += bytesOfRun(first);
  }
  return runs.join(" ");
}

export const pfdebug = defineCommand<Parsed>({
  name: "pfdebug",
  code: 0x0b04,
  arity: 3,
  flags: ["write", "denyoom", "admin"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RW access" }],
  group: "hyperloglog",
  since: "2.8.9",
  summary: "Shows or converts the encoding of a HyperLogLog",
  complexity: "O(registers)",
  arguments: "subcommand key@0",
  isSystem: true,
  parse: (args) => ({ subcommand: args.text(0), key: args.bytes(1) }),
  run(context, { subcommand, key }, reply) {
    const value = hyperLogLogAt(context.db, key);
    if (value === null) throw new CommandError("ERR The specified key does not exist");
    context.db.budget.pay(20 * Math.max(registerCount, value.length) + subcommand.length);
    const name = subcommand.toLowerCase();
    if (name === "getreg") {
      makeDense(context, key, value);
      reply.array(registerCount);
      const stored = hyperLogLogAt(context.db, key) as Buffer;
      for (const rank of registersOf(stored)) reply.integer(rank);
    } else if (name === "decode") {
      if (value[encodingAt] === dense) throw new CommandError("ERR HLL encoding is not sparse");
      reply.bulkText(decoded(value));
    } else if (name === "encoding") reply.simple(value[encodingAt] === dense ? "dense" : "sparse");
    else if (name === "todense") reply.integer(makeDense(context, key, value) ? 1 : 0);
    else {
      const [given] = subcommand.split("\0", 1);
      throw new CommandError(`ERR Unknown PFDEBUG subcommand '${given}'`);
    }
  },
});
