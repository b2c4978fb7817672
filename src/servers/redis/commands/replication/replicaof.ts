/**
 * REPLICAOF host port | NO ONE, and SLAVEOF. This node is a master, so NO ONE changes
 * nothing. It cannot copy the data of a Redis server.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand } from "../../context.ts";
import { command } from "../define.ts";

const badPort = "ERR Invalid master port";

function run({ args, reply }: Call): void {
  if (!args.is(0, "no") || !args.is(1, "one")) {
    args.integer(1, badPort, 0, 65_535);
    throw new CommandError("ERR this server cannot be a replica of a Redis server");
  }
  reply.ok();
}

function named(name: string, since: string): ServerCommand {
  return command({
    name,
    arity: 3,
    flags: ["admin", "noscript", "stale", "no_async_loading"],
    since,
    summary: "Accepts only NO ONE, because this server cannot replicate from Redis",
    arguments: "args{host-port{host port:integer}|no-one{no= one=}}",
    run,
  });
}

export const replicaof = named("replicaof", "5.0.0");
export const slaveof = {
  ...named("slaveof", "1.0.0"),
  deprecated: { since: "5.0.0", use: "REPLICAOF" },
};
