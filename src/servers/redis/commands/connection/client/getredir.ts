/**
 * CLIENT GETREDIR. The id of the connection that receives CLIENT TRACKING messages. 0 means this
 * connection, and -1 that tracking is off.
 * @module
 */
import { command, sessionFlags } from "../../define.ts";

export const getredir = command({
  name: "getredir",
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "6.0.0",
  summary: "Shows which connection receives this one's invalidations",
  run: ({ client, reply }) => reply.integer(client.session.tracking?.redirect ?? -1),
});
