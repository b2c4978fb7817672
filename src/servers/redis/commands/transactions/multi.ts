/**
 * MULTI. +OK; commands are queued until EXEC or DISCARD.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { newTransaction } from "../../connection/session.ts";
import { command } from "../define.ts";

export const multi = command({
  name: "multi",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast", "allow_busy"],
  group: "transactions",
  since: "1.2.0",
  summary: "Queues the following commands until EXEC",
  when: "at-once",
  run: ({ client, reply }) => {
    const { session } = client;
    if (session.transaction !== null) throw new CommandError("ERR MULTI calls can not be nested");
    session.transaction = newTransaction(session.db);
    client.refresh();
    reply.ok();
  },
});
