/**
 * The data read of MEMORY USAGE: bytes of a key when it is resident, or nil.
 * @module
 */
import { type CommandSpec, defineCommand } from "../../../../state/commands/command.ts";

export const memoryUsage: CommandSpec = defineCommand<Buffer>({
  name: "memory|usage",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "server",
  summary: "Measures a key for MEMORY USAGE",
  parse: (args) => args.bytes(0),
  run: ({ db }, key, reply) => {
    const bytes = db.memoryBytes(key);
    if (bytes < 0) reply.nil();
    else reply.integer(bytes);
  },
}) as CommandSpec;
