/**
 * SCRIPT DEBUG YES | SYNC | NO
 *
 * There is no debugger, so only NO is accepted.
 * https://redis.io/docs/latest/commands/script-debug/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";

export const debug = defineCommand<null>({
  name: "script|debug",
  code: 0,
  arity: 3,
  flags: ["noscript"],
  keys: { first: 0, last: 0, step: 0 },
  group: "scripting",
  since: "3.2.0",
  summary: "Accepts only NO, because there is no debugger",
  complexity: "O(1)",
  arguments: "mode{yes=|sync=|no=}",
  parse(args) {
    if (args.is(0, "no")) return null;
    if (args.is(0, "yes") || args.is(0, "sync"))
      throw new CommandError("ERR this server has no debugger for scripts");
    throw new CommandError("ERR Use SCRIPT DEBUG YES/SYNC/NO");
  },
  run(_context, _parsed, reply) {
    reply.ok();
  },
});
