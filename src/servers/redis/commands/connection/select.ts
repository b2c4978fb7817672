/**
 * SELECT index. +OK.
 * @module
 */
import { databaseAt } from "../../../../state/commands/keys/database.ts";
import { databasesDefault } from "../../../../state/keyspace/encoding-limits.ts";
import { requireKnown } from "../../known-state.ts";
import { command } from "../define.ts";

export const select = command({
  name: "select",
  arity: 2,
  flags: ["loading", "stale", "fast"],
  group: "connection",
  since: "1.0.0",
  summary: "Switches this connection to another database",
  arguments: "index:integer",
  when: "at-once",
  run: ({ server, client, args, reply }) => {
    // Every group has these databases, so a client can connect to a node that knows nothing.
    const isCertain = databaseAt(args, 0) < databasesDefault;
    const count = isCertain ? databasesDefault : requireKnown(server.engine).databaseCount;
    client.session.db = databaseAt(args, 0, count);
    reply.ok();
  },
});
