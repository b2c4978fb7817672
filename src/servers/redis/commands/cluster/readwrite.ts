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
  summary: "Makes this connection's reads linearizable again",
  run: ({ server, client, reply, isQueued }) => {
    const { session } = client;
    const wasAnnouncedHere = session.localReads && session.tracking?.mode === "broadcast";
    session.localReads = false;
    if (isQueued || !server.relays || !wasAnnouncedHere) return reply.ok();
    // The leader reports changes from now on, but changes made in the meantime were never reported.
    return client
      .synchronize()
      .finally(() => server.tracking.report(client, null))
      .then(
        () => reply.ok(),
        (error) => {
          session.localReads = true;
          throw error;
        },
      );
  },
});
