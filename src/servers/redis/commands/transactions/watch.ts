/**
 * WATCH key [key ...]. +OK. A change of one of these keys then stops EXEC.
 * @module
 */
import { shortNameBytesMax } from "../../../../base/long-names.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { WatchToken } from "../../engine-api.ts";
import { command } from "../define.ts";

/** Maximum number of keys that one connection may watch. */
const watchesMax = 100_000;
/** Database and name of the watched keys. An entry is freed with its list of watches. */
const names = new WeakMap<readonly WatchToken[], Set<string>>();

function namesOf(watches: readonly WatchToken[]): Set<string> {
  const found = names.get(watches) ?? new Set<string>();
  if (found.size === 0) names.set(watches, found);
  return found;
}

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
    if (session.watches.length + args.count > watchesMax)
      throw new CommandError("ERR too many watched keys");
    const known = namesOf(session.watches);
    for (let i = 0; i < args.count; i++) {
      const key = args.bytes(i);
      // A second watch of a key is harmless, so long names are not compared.
      const name = key.length > shortNameBytesMax ? "" : `${session.db} ${key.toString("latin1")}`;
      if (name !== "" && known.has(name)) continue;
      session.watches.push(server.engine.watch(session.db, key));
      known.add(name);
    }
    reply.ok();
  },
});
