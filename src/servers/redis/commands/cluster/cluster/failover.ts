/**
 * CLUSTER FAILOVER [FORCE | TAKEOVER]. The leader finishes the writes in flight and hands over to
 * the node that received the command, or to any other node if it received the command itself. FORCE
 * and TAKEOVER have no effect, because an unresponsive leader is replaced automatically.
 * @module
 */
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call } from "../../../context.ts";
import { clusterOf } from "./nodes-of.ts";

export async function clusterFailover(call: Call): Promise<void> {
  const { args } = call;
  clusterOf(call);
  if (args.count > 1 || (args.count === 1 && !args.is(0, "force") && !args.is(0, "takeover")))
    throw syntaxError();
  await handOver(call);
}

/** Also used by SENTINEL FAILOVER. */
export async function handOver(call: Call): Promise<void> {
  const { reply } = call;
  const cluster = clusterOf(call);
  const { members, self } = cluster.view;
  if (!members.some(({ alive, incarnation }) => alive && incarnation !== self.incarnation))
    throw new CommandError("ERR no other node could take over");
  await cluster.handOver().catch((error: Error) => {
    throw new CommandError(`ERR ${error.message}`);
  });
  reply.ok();
}
