/**
 * BGSAVE [SCHEDULE]. A status line. The checkpoint runs in the background.
 * @module
 */
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { command } from "../define.ts";

export const bgsave = command({
  name: "bgsave",
  arity: -1,
  flags: ["admin", "noscript", "no_async_loading"],
  since: "1.0.0",
  summary: "Starts a checkpoint and replies immediately",
  arguments: "schedule=^3.2.2?",
  run: ({ server, args, reply }) => {
    if (args.count > 1 || (args.count === 1 && !args.is(0, "schedule"))) throw syntaxError();
    if (server.engine.checkpointing)
      throw new CommandError("ERR Background save already in progress");
    server.engine.checkpoint().catch((error) => server.host.report(error));
    reply.simple("Background saving started");
  },
});
