/**
 * Finds the commands that scripts call.
 * @module
 */
import type { Args } from "../commands/args.ts";
import type { CommandSpec } from "../commands/command.ts";
import { subcommandOf } from "../commands/container.ts";
import { commandNamed } from "../commands/table.ts";

/** Commands of Redis 7.0 that concern a connection or the server. */
const clientCommands: ReadonlySet<string> = new Set(
  [
    "acl asking auth bgrewriteaof bgsave client cluster command config debug discard exec failover",
    "hello info lastsave latency lolwut memory migrate module monitor multi psubscribe psync",
    "pubsub punsubscribe quit readonly readwrite replconf replicaof reset restore-asking role",
    "save shutdown slaveof slowlog ssubscribe subscribe sunsubscribe sync unsubscribe unwatch",
    "wait watch",
  ].flatMap((line) => line.split(" ")),
);

/** See `InnerCommands.find`. */
export function findCallable(name: string, args: Args): CommandSpec | null | undefined {
  const spec = commandNamed(name);
  if (spec === undefined) return clientCommands.has(name) ? null : undefined;
  if (spec.subcommands === undefined || args.count === 0) return spec;
  const found = subcommandOf(spec, args);
  args.first++;
  args.count--;
  return found;
}
