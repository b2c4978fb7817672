/**
 * SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]. Stops the process cleanly, without a reply. All
 * data is durable, so SAVE and NOSAVE are equivalent, and NOW and FORCE have nothing to skip. ABORT
 * must be the only argument and fails, because a shutdown cannot be aborted. Valkey's SAFE and
 * FAILOVER ask for what a node of a cluster always does: a leader hands over before it stops.
 * @module
 */
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { adminFlags, command } from "../define.ts";

const words = ["nosave", "save", "now", "force", "safe", "failover", "abort"] as const;

export const shutdown = command({
  name: "shutdown",
  arity: -1,
  flags: [...adminFlags, "no_multi", "allow_busy"],
  since: "1.0.0",
  summary: "Stops this node cleanly",
  arguments: "save-selector?{nosave=|save=} now=^7.0.0? force=^7.0.0? abort=^7.0.0?",
  audited: () => null,
  endsProcess: true,
  run: ({ server, args }) => {
    const given = new Set<string>();
    for (let i = 0; i < args.count; i++) {
      const word = words.find((each) => args.is(i, each));
      if (word === undefined) throw syntaxError();
      given.add(word);
    }
    if (given.has("nosave") && given.has("save")) throw syntaxError();
    if (given.has("abort") && given.size > 1) throw syntaxError();
    if (given.has("abort")) throw new CommandError("ERR No shutdown in progress.");
    if (given.has("failover") && server.cluster === null)
      throw new CommandError("ERR SHUTDOWN FAILOVER is only supported in cluster mode.");
    return server.engine.shutdown();
  },
});
