/**
 * DISCARD. +OK. Discards the queued commands and the watched keys.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { unwatchAll } from "../../connection/session.ts";
import { command } from "../define.ts";

export const discard = command({
  name: "discard",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast", "allow_busy"],
  group: "transactions",
  since: "2.0.0",
  summary: "Drops the queued commands and the watched keys",
  complexity: "O(queued commands)",
  when: "at-once",
  run: ({ client, reply }) => {
    if (client.session.transaction === null) throw new CommandError("ERR DISCARD without MULTI");
    client.session.transaction = null;
    unwatchAll(client.session);
    client.refresh();
    reply.ok();
  },
});
