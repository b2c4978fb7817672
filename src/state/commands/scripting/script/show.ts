/**
 * SCRIPT SHOW sha1
 *
 * Reply: the source of a stored script. Only Valkey has this command.
 * https://valkey.io/commands/script-show/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";
import { digestIn } from "../evaluate.ts";
import { findScript } from "../stored-scripts.ts";

export const show = defineCommand<string>({
  name: "script|show",
  code: 0,
  arity: 3,
  flags: ["noscript"],
  keys: { first: 0, last: 0, step: 0 },
  group: "scripting",
  summary: "Returns the source of a stored script",
  complexity: "O(length of the script)",
  arguments: "sha1",
  parse: (args) => digestIn(args.bytes(0)),
  run({ keyspace }, name, reply) {
    const source = findScript(keyspace, name);
    if (source === null) throw new CommandError("NOSCRIPT No matching script.");
    reply.bulk(source);
  },
});
