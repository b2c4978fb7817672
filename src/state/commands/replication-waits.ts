/**
 * The arguments of WAIT and WAITAOF, for connections and for scripts.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";
import type { Args } from "./args.ts";
import { timeoutMsAt } from "./blocking.ts";

export interface ReplicationWait {
  /** Number of other nodes. */
  readonly count: number;
  /** 0 means no limit. */
  readonly timeoutMs: number;
}

/** `numreplicas timeout` @throws CommandError */
export const parseWait = (args: Args): ReplicationWait => ({
  count: args.long(0),
  timeoutMs: timeoutMsAt(args, 1),
});

/** `numlocal numreplicas timeout` @throws CommandError */
export function parseWaitAof(args: Args): ReplicationWait {
  const local = args.long(0);
  if (local !== 0 && local !== 1)
    throw new CommandError("ERR value is out of range, value must between 0 and 1");
  const count = args.integer(1, "ERR value is out of range, must be positive", 0, 2 ** 63);
  return { count, timeoutMs: timeoutMsAt(args, 2) };
}
