/**
 * SCRIPT LOAD script
 *
 * Stores a script for EVALSHA. Reply: the SHA-1 of its source.
 * https://redis.io/docs/latest/commands/script-load/
 * @module
 */
import { defineCommand } from "../../command.ts";
import { needsInterpreter } from "../define.ts";
import { innerOf, isReadOnly, loadScript } from "../evaluate.ts";
import { storeScript } from "../stored-scripts.ts";

export const load = defineCommand<Buffer>({
  name: "script|load",
  code: 0x0c03,
  arity: 3,
  flags: ["noscript", "stale"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
  group: "scripting",
  since: "2.6.0",
  summary: "Stores a script for EVALSHA and replies with its SHA-1",
  complexity: "O(bytes of the source)",
  arguments: "script",
  parse: (args) => args.bytes(0),
  preload: { keys: needsInterpreter },
  run(context, source, reply) {
    const { scripts } = innerOf(context);
    const name = scripts.sha1(source);
    isReadOnly(source);
    loadScript(context, name, source);
    storeScript(context.keyspace, name, source, true);
    reply.bulkText(name);
  },
});
