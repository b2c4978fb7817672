/**
 * WATCH key [key ...]. +OK. If one of these keys changes, EXEC aborts.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { addWatch, isWatched, watchedBy } from "../../connection/watched.ts";
import { command } from "../define.ts";

/** Maximum number of keys that one connection may watch. */
const watchesMax = 100_000;

export const watch = command({
  name: "watch",
  keySpecs: [{ flags: "RO" }],
  arity: -2,
  flags: ["noscript", "loading", "stale", "fast", "allow_busy"],
  keys: { first: 1, last: -1, step: 1 },
  group: "transactions",
  since: "2.2.0",
  summary: "Makes the next EXEC fail if one of these keys changes",
  complexity: "O(1) per key",
  arguments: "key@0*",
  run: ({ server, client, args, reply }) => {
    const { session } = client;
    if (session.transaction !== null)
      throw new CommandError("ERR WATCH inside MULTI is not allowed");
    const known = watchedBy(session.watches);
    const isTooLarge = known.bytes + 4 * args.totalBytes > server.engine.memoryLimits.temporaryMax;
    if (isTooLarge || session.watches.length + args.count > watchesMax)
      throw new CommandError("ERR too many watched keys");
    for (let i = 0; i < args.count; i++) {
      const key = args.bytes(i);
      if (!isWatched(session.watches, session.db, key))
        addWatch(session.watches, server.engine.watch(session.db, key));
    }
    reply.ok();
  },
});
