/**
 * READWRITE. Ends READONLY: reads are linearizable again.
 * @module
 */
import { command } from "../define.ts";

export const readwrite = command({
  name: "readwrite",
  arity: 1,
  flags: ["loading", "stale", "fast"],
  group: "cluster",
  since: "3.0.0",
  summary: "Makes the reads of this connection linearizable again",
  run: ({ client, reply }) => {
    client.session.localReads = false;
    reply.ok();
  },
});
