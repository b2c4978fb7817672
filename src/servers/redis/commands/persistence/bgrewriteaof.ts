/**
 * BGREWRITEAOF. Starts a checkpoint. Afterwards the log can be truncated, which is the
 * purpose of a rewrite.
 * @module
 */
import { command } from "../define.ts";
import { requireNoOldFiles } from "./flush.ts";

export const bgrewriteaof = command({
  name: "bgrewriteaof",
  arity: 1,
  flags: ["admin", "noscript", "no_async_loading"],
  since: "1.0.0",
  summary: "Starts a checkpoint, after which the log can be truncated",
  run: ({ server, reply }) => {
    // A failed flush raises its own alarm.
    if (!server.engine.checkpointing) server.engine.checkpoint().catch(() => {});
    requireNoOldFiles(server);
    reply.simple("Background append only file rewriting started");
  },
});
