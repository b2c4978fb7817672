/**
 * FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]. An error, as from a Redis
 * master without replicas.
 * @module
 */
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call } from "../../context.ts";
import { command } from "../define.ts";

/** Checks the options. @returns whether ABORT was given. */
function aborts({ args }: Call): boolean {
  if (args.count === 1 && args.is(0, "abort")) return true;
  const seen = new Set<string>();
  for (let i = 0; i < args.count; i++) {
    const option = args.beginning(i, 8).toLowerCase();
    const left = args.count - i - 1;
    if (seen.has(option)) throw syntaxError();
    seen.add(option);
    if (option === "timeout" && left >= 1) {
      if (args.int64(++i) <= 0n)
        throw new CommandError("ERR FAILOVER timeout must be greater than 0");
    } else if (option === "to" && left >= 2) {
      args.int64(i + 2);
      i += 2;
    } else if (option !== "force") throw syntaxError();
  }
  return false;
}

export const failover = command({
  name: "failover",
  arity: -1,
  flags: ["admin", "noscript", "stale"],
  since: "6.2.0",
  summary: "Fails like a Redis server without replicas; see CLUSTER FAILOVER",
  arguments: "target=TO?{host port:integer force=?} abort=? milliseconds:integer=TIMEOUT?",
  run: (call) => {
    if (aborts(call)) throw new CommandError("ERR No failover in progress.");
    throw new CommandError("ERR FAILOVER requires connected replicas.");
  },
});
