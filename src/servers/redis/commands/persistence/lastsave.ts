/**
 * LASTSAVE. The time of the store's last commit, in seconds since 1970.
 * @module
 */
import { command } from "../define.ts";

export const lastsave = command({
  name: "lastsave",
  tips: ["nondeterministic_output"],
  arity: 1,
  flags: ["loading", "stale", "fast"],
  since: "1.0.0",
  summary: "Shows the Unix time of the store's last commit",
  run: ({ server, reply }) => reply.integer(Math.floor(server.engine.lastCheckpointMs / 1000)),
});
