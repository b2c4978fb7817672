/**
 * CLUSTER NODES, REPLICAS and SLAVES. One line per node, as in the configuration file
 * of a Redis cluster: id, address, flags, master, times of ping and pong, epoch, link, slots.
 * @module
 */
import { formatRange } from "../../../../../base/slots.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call } from "../../../context.ts";
import { type ClusterNode, type ClusterShard, shardsOf } from "./nodes-of.ts";

function line(node: ClusterNode, { nodes: all, ranges }: ClusterShard): string {
  const { id, host, port, peerPort, isMaster, isSelf, alive } = node;
  const role = isMaster ? "master" : "slave";
  const flags = `${isSelf ? "myself," : ""}${role}${alive ? "" : ",fail"}`;
  const link = alive ? "connected" : "disconnected";
  const slots = isMaster ? ranges.map((range) => ` ${formatRange(range)}`).join("") : "";
  const followed = isMaster ? "-" : (all.find((one) => one.isMaster)?.id ?? "-");
  return `${id} ${host}:${port}@${peerPort} ${flags} ${followed} 0 0 0 ${link}${slots}`;
}

export function nodes(call: Call): void {
  const lines = shardsOf(call).flatMap((shard) => shard.nodes.map((node) => line(node, shard)));
  call.reply.verbatim("txt", lines.map((text) => `${text}\n`).join(""));
}

export function replicas(call: Call): void {
  const { args, reply } = call;
  const asked = args.text(0);
  const shard = shardsOf(call).find(({ nodes: all }) => all.some(({ id }) => id === asked));
  if (shard === undefined) throw new CommandError(`ERR Unknown node ${args.beginning(0, 128)}`);
  const [master, ...found] = shard.nodes as [ClusterNode, ...ClusterNode[]];
  if (master.id !== asked || !master.isMaster)
    throw new CommandError("ERR The specified node is not a master");
  reply.array(found.length);
  for (const replica of found) reply.bulkText(line(replica, shard));
}
