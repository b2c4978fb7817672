/**
 * QUIT. +OK, then the connection is closed.
 * @module
 */
import { command, entryFlags } from "../define.ts";

export const quit = command({
  name: "quit",
  arity: -1,
  flags: entryFlags,
  group: "connection",
  since: "1.0.0",
  deprecated: { since: "7.2.0", use: "the end of the connection" },
  summary: "Replies OK and closes this connection",
  run: ({ client, reply }) => {
    reply.ok();
    client.closeAfterReplies();
  },
});
