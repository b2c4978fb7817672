/**
 * FUNCTION LOAD [REPLACE] function-code
 *
 * Stores a library of functions. Reply: its name.
 * https://redis.io/docs/latest/commands/function-load/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";
import { needsInterpreter } from "../define.ts";
import { innerOf } from "../evaluate.ts";
import { addLibraries, readLibrary } from "../libraries.ts";

interface Parsed {
  readonly source: Buffer;
  readonly replaces: boolean;
}

export const load = defineCommand<Parsed>({
  name: "function|load",
  code: 0x0c06,
  arity: -3,
  flags: ["write", "denyoom", "noscript"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  group: "scripting",
  since: "7.0.0",
  summary: "Compiles and stores a library",
  complexity: "O(bytes of the source)",
  arguments: "replace=? function-code",
  preload: { keys: needsInterpreter },
  parse(args) {
    const last = args.count - 1;
    for (let n = 0; n < last; n++)
      if (!args.is(n, "replace"))
        throw new CommandError(`ERR Unknown option given: ${args.beginningInC(n)}`);
    return { source: args.bytes(last), replaces: last > 0 };
  },
  run(context, { source, replaces }, reply) {
    const { scripts } = innerOf(context);
    const library = readLibrary(context.keyspace, scripts, source);
    addLibraries(context.keyspace, scripts, [library], replaces ? "replace" : "append");
    reply.bulkText(library.name);
  },
});
