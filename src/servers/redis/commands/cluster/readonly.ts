/**
 * READONLY. Makes this connection's reads local, so that they do not wait for a barrier.
 * @module
 */
import { command } from "../define.ts";

export const readonly = command({
  name: "readonly",
  arity: 1,
  flags: ["loading", "stale", "fast"],
  group: "cluster",
  since: "3.0.0",
  summary: "Lets this connection read local data, which may be stale",
  run: ({ server, client, reply }) => {
    server.hasLocalReaders = true;
    client.session.localReads = true;
    client.session.countingLeader = null;
    reply.ok();
  },
});
