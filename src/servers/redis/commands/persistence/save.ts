/**
 * SAVE. O(N) changes that are not in the store yet. +OK when all applied changes are in the store.
 * SAVE is not needed for durability, because the log contains these changes.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { command } from "../define.ts";

export const save = command({
  name: "save",
  arity: 1,
  flags: ["admin", "noscript", "no_async_loading", "no_multi"],
  since: "1.0.0",
  summary: "Synchronously save the dataset to disk",
  complexity: "O(N) where N is the total number of keys in all databases",
  run: async ({ server, reply }) => {
    if (server.engine.checkpointing)
      throw new CommandError("ERR Background save already in progress");
    await server.engine.checkpoint();
    reply.ok();
  },
});
