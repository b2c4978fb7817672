/**
 * CLUSTER SHARDS. A map for each group: its slots, and its nodes with their roles.
 * @module
 */
import type { Call } from "../../../context.ts";
import { type ClusterNode, shardsOf } from "./nodes-of.ts";

function writeNode({ reply }: Call, node: ClusterNode): void {
  const { id, plainPort, tlsPort, host, isMaster, offset, alive } = node;
  const fields: [string, string | number][] = [
    ["id", id],
    ...(plainPort === tlsPort ? [] : [["port", plainPort] as [string, number]]),
    ...(tlsPort === undefined ? [] : [["tls-port", tlsPort] as [string, number]]),
    ["ip", host],
    ["endpoint", host],
    ["role", isMaster ? "master" : "replica"],
    ["replication-offset", offset],
    ["health", alive ? "online" : "fail"],
  ];
  reply.map(fields.length);
  for (const [name, value] of fields) {
    reply.bulkText(name);
    if (typeof value === "number") reply.integer(value);
    else reply.bulkText(value);
  }
}

export function shards(call: Call): void {
  const { reply } = call;
  const all = shardsOf(call);
  reply.array(all.length);
  for (const { ranges, nodes } of all) {
    reply.map(2);
    reply.bulkText("slots");
    reply.array(2 * ranges.length);
    for (const slot of ranges.flat()) reply.integer(slot);
    reply.bulkText("nodes");
    reply.array(nodes.length);
    for (const node of nodes) writeNode(call, node);
  }
}
