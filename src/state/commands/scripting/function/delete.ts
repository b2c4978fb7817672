/**
 * FUNCTION DELETE library-name
 *
 * Removes a library with its functions.
 * https://redis.io/docs/latest/commands/function-delete/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";
import { removeLibrary } from "../libraries.ts";

export const deleteLibrary = defineCommand<string>({
  name: "function|delete",
  code: 0x0c07,
  arity: 3,
  flags: ["write", "noscript"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  frees: true,
  group: "scripting",
  since: "7.0.0",
  summary: "Removes one library with its functions",
  complexity: "O(functions of all libraries)",
  arguments: "library-name",
  parse: (args) => args.text(0),
  run({ keyspace }, name, reply) {
    if (!removeLibrary(keyspace, name)) throw new CommandError("ERR Library not found");
    reply.ok();
  },
});
