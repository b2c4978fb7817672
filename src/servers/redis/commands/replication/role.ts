/**
 * ROLE. On the leader, it returns "master", the applied index as the offset, and the other nodes.
 * On a follower, it returns "slave", the leader's address, the connection state and the applied
 * index. A leader without a valid lease replies like a follower without a leader.
 * @module
 */
import type { Call } from "../../context.ts";
import { type ClusterNode, isMaster, linkOf, nodesOf } from "../cluster/cluster/nodes-of.ts";
import { command } from "../define.ts";

function writeFollower({ reply, server }: Call): void {
  const { master, isUp } = linkOf(server);
  reply.array(5);
  reply.bulkText("slave");
  reply.bulkText(master?.host ?? "");
  reply.integer(master?.port ?? 0);
  reply.bulkText(isUp ? "connected" : "connect");
  reply.integer(server.engine.appliedIndex);
}

function writeLeader({ reply, server }: Call, replicas: readonly ClusterNode[]): void {
  reply.array(3);
  reply.bulkText("master");
  reply.integer(server.engine.appliedIndex);
  reply.array(replicas.length);
  for (const { host, port, offset } of replicas) {
    reply.array(3);
    reply.bulkText(host);
    reply.bulkText(String(port));
    reply.bulkText(String(offset));
  }
}

export const role = command({
  name: "role",
  arity: 1,
  flags: ["noscript", "loading", "stale", "fast"],
  since: "2.8.12",
  summary: "Shows whether this node is the leader or a follower, and its log index",
  complexity: "O(nodes)",
  run: (call) => {
    const { server } = call;
    const nodes = nodesOf(server, server.cluster);
    if (!isMaster(server)) writeFollower(call);
    else
      writeLeader(
        call,
        nodes.filter((node) => !node.isMaster && node.alive),
      );
  },
});
