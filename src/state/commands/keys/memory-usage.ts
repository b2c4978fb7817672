/**
 * MEMORY USAGE key [SAMPLES count], for clients and scripts: bytes of a key when it is resident, or
 * nil. The number depends only on the value.
 * @module
 */

import { type CommandSpec, defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";

export const memoryUsage: CommandSpec = defineCommand<Buffer>({
  name: "memory|usage",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RO" }],
  group: "server",
  summary: "Measures a key for MEMORY USAGE",
  parse(args) {
    for (let i = 1; i < args.count; i += 2) {
      if (!args.is(i, "samples") || i + 1 >= args.count) throw syntaxError();
      if (args.int64(i + 1) < 0n) throw syntaxError();
    }
    return args.bytes(0);
  },
  preload: { keys: ({ db }, key, needs) => needs.read(db, key) },
  run: ({ db }, key, reply) => {
    const bytes = db.memoryBytes(key);
    if (bytes < 0) reply.nil();
    else reply.integer(bytes);
  },
}) as CommandSpec;
