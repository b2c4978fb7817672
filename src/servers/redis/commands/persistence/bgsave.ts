/**
 * BGSAVE [SCHEDULE | CANCEL]. A status line. The checkpoint runs in the background. Valkey's CANCEL
 * always fails, because a checkpoint cannot be interrupted.
 * @module
 */
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { command } from "../define.ts";
import { requireNoCheckpoint, requireNoOldFiles } from "./flush.ts";

const nothingToCancel = "ERR Background saving is currently not in progress or scheduled";
const cannotCancel = "ERR Background saving cannot be cancelled. It does not block clients";

export const bgsave = command({
  name: "bgsave",
  arity: -1,
  flags: ["admin", "noscript", "no_async_loading"],
  since: "1.0.0",
  summary: "Starts a checkpoint and replies immediately",
  arguments: "schedule=^3.2.2?",
  run: ({ server, args, reply }) => {
    if (args.count === 1 && args.is(0, "cancel"))
      throw new CommandError(server.engine.checkpointing ? cannotCancel : nothingToCancel);
    if (args.count > 1 || (args.count === 1 && !args.is(0, "schedule"))) throw syntaxError();
    requireNoCheckpoint(server);
    // A failed flush raises its own alarm.
    server.engine.checkpoint().catch(() => {});
    requireNoOldFiles(server);
    reply.simple("Background saving started");
  },
});
