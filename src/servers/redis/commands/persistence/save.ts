/**
 * SAVE. +OK when all applied changes are in the store.
 * SAVE is not needed for durability, because the log contains these changes.
 * @module
 */
import { command } from "../define.ts";
import { requireNoCheckpoint, requireNoOldFiles } from "./flush.ts";

export const save = command({
  name: "save",
  arity: 1,
  flags: ["admin", "noscript", "no_async_loading", "no_multi"],
  since: "1.0.0",
  summary: "Writes all applied changes to the store, then replies",
  complexity: "O(changes that are not in the store)",
  run: async ({ server, reply }) => {
    requireNoCheckpoint(server);
    await server.engine.checkpoint();
    requireNoOldFiles(server);
    reply.ok();
  },
});
