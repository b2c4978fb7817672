/**
 * CLUSTER SLOTS. An array of ranges of slots, each with its first and last slot, the
 * master and the replicas.
 * @module
 */
import type { Call } from "../../../context.ts";
import { type ClusterNode, shardsOf } from "./nodes-of.ts";

function writeNode({ reply }: Call, { host, port, id }: ClusterNode): void {
  reply.array(4);
  reply.bulkText(host);
  reply.integer(port);
  reply.bulkText(id);
  reply.array(0);
}

export function slots(call: Call): void {
  const { reply } = call;
  const rows = shardsOf(call).flatMap(({ ranges, nodes }) => {
    const alive = nodes.filter((node) => node.alive);
    // If there is no master, clients must retry later.
    return alive[0]?.isMaster === true ? ranges.map((range) => ({ range, alive })) : [];
  });
  rows.sort((one, other) => one.range[0] - other.range[0]);
  reply.array(rows.length);
  for (const { range, alive } of rows) {
    reply.array(2 + alive.length);
    reply.integer(range[0]);
    reply.integer(range[1]);
    for (const node of alive) writeNode(call, node);
  }
}
