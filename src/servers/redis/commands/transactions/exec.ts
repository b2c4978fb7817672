/**
 * EXEC. Cost of the queued commands. An array of their replies; nil if a watched key has changed.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { releaseExecWatches, unwatchAll } from "../../connection/session.ts";
import { prepareExec } from "../../monitor/monitor.ts";
import { command } from "../define.ts";

export const exec = command({
  name: "exec",
  arity: 1,
  flags: ["noscript", "loading", "stale", "skip_slowlog"],
  group: "transactions",
  since: "1.2.0",
  summary: "Runs the queued commands atomically, unless a watched key has changed",
  complexity: "That of the queued commands",
  when: "at-once",
  run: ({ server, client, args }) => {
    const { session } = client;
    const { transaction, watches } = session;
    if (transaction === null) throw new CommandError("ERR EXEC without MULTI");
    session.transaction = null;
    if (transaction.aborted) unwatchAll(session);
    else session.watches = [];
    client.refresh();
    if (transaction.aborted)
      throw new CommandError("EXECABORT Transaction discarded because of previous errors.");
    prepareExec(server, client, args);
    if (watches.length > 0)
      session.watchedExec = { transaction, watches, caching: session.tracking?.caching ?? null };
    try {
      if (client.submitExec(transaction, watches) !== "waiting") return;
    } catch (error) {
      releaseExecWatches(session);
      throw error;
    }
    Object.assign(session, { transaction, watches, watchedExec: null });
    client.refresh();
  },
});
