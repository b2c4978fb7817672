/**
 * RESET. +RESET. Restores the initial state of the connection.
 * @module
 */
import { loginByDefault } from "../../connection/login.ts";
import { newSession, unwatchAll } from "../../connection/session.ts";
import { command, entryFlags } from "../define.ts";

export const reset = command({
  name: "reset",
  arity: 1,
  flags: entryFlags,
  group: "connection",
  since: "6.2.0",
  summary: "Resets this connection to its initial state",
  run: ({ server, client, reply }) => {
    server.pubsub.dropAll(client);
    if (server.monitors.delete(client)) server.updateProbe();
    server.tracking.disable(client);
    // After CLIENT REPLY SKIP, the reply to RESET itself is still suppressed.
    if (client.session.replies === "off") client.mute(false);
    unwatchAll(client.session);
    Object.assign(client.session, newSession(server.users));
    client.protocol = 2;
    client.refresh();
    reply.simple("RESET");
    return loginByDefault(server, client);
  },
});
