/**
 * SYNC, PSYNC and REPLCONF, which Redis replicas, `redis-cli --rdb` and `redis-cli --replica` use
 * to request the data. They are refused, because the reply would be a plaintext copy of the
 * database in Redis's file format.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { ServerCommand } from "../../context.ts";
import { command } from "../define.ts";

const refusal =
  "ERR this server does not send its data to Redis replicas or redis-cli --rdb. To back it up, " +
  "copy its data directory; to copy keys to Redis, use SCAN and DUMP";

function refused(
  name: string,
  arity: number,
  since: string,
  flags: readonly string[],
): ServerCommand {
  const summary = "Always fails, because this server does not support Redis replicas";
  const run = (): never => {
    throw new CommandError(refusal);
  };
  return command({ name, arity, since, flags: ["admin", "noscript", ...flags], summary, run });
}

export const sync = refused("sync", 1, "1.0.0", ["no_async_loading", "no_multi"]);
export const psync = {
  ...refused("psync", -3, "2.8.0", ["no_async_loading", "no_multi"]),
  arguments: "replicationid offset:integer",
};
export const replconf: ServerCommand = {
  ...refused("replconf", -1, "3.0.0", ["loading", "stale", "allow_busy"]),
  isSystem: true,
};
