/**
 * UNWATCH. +OK.
 * @module
 */
import { unwatchAll } from "../../connection/session.ts";
import { command } from "../define.ts";

export const unwatch = command({
  name: "unwatch",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast", "allow_busy"],
  group: "transactions",
  since: "2.2.0",
  summary: "Stops watching all keys on this connection",
  complexity: "O(watched keys)",
  when: "at-once",
  run: ({ client, reply }) => {
    unwatchAll(client.session);
    reply.ok();
  },
});
