/**
 * Hands a group's leadership to another node. The leader first answers the writes in flight.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import {
  AdminService,
  type FailoverRequest,
  type FailoverResponse,
} from "../../proto/strongroom/admin/v1/admin_pb.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import type { OtherGroups } from "./groups.ts";

const pollMs = 50;
const pollsMax = 300;
/** A node may have a stale view of the leader, and a slow successor may miss its chance. */
const attemptsMax = 3;
const retryMs = 500;

async function askLeader(
  cluster: ClusterMembership,
  groups: OtherGroups,
  request: FailoverRequest,
) {
  const method = AdminService.method.failover;
  const passed = create(method.input, { ...request, onlyHere: true });
  const retryIf = (error: Error): boolean => isStrongroomError(error, "NODE_NOT_LEADER");
  const ask = () => groups.call(cluster.groups?.own ?? 0, method, passed);
  const answer = await retry(keepAliveTime, { backoff: retryMs, attemptsMax, retryIf }, ask);
  return (answer as FailoverResponse).leader;
}

/** The id of the next leader, which may be this node again. @throws CLUSTER_NO_LEADER. */
async function nextLeader(cluster: ClusterMembership): Promise<string> {
  for (let polls = 0; polls < pollsMax; polls++) {
    await delay(pollMs);
    const { leader, leads, self } = cluster;
    if (leader !== null && (leads || leader.nodeId !== self.nodeId)) return leader.nodeId;
  }
  throw new StrongroomError("CLUSTER_NO_LEADER");
}

/**
 * @returns the id of the new leader.
 * @throws CLUSTER_NO_SUCCESSOR, CLUSTER_NO_LEADER, NODE_NOT_LEADER, PEER_UNREACHABLE.
 */
export async function failOver(
  cluster: ClusterMembership,
  groups: OtherGroups,
  request: FailoverRequest,
): Promise<string> {
  const own = cluster.self.nodeId;
  const { nodeId, onlyHere } = request;
  if (!cluster.leads && onlyHere) throw new StrongroomError("NODE_NOT_LEADER");
  if (!cluster.leads) return askLeader(cluster, groups, request);
  if (nodeId === own) return own;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const successor = cluster.members
      .filter((one) => one.alive && one.waits !== true && one.nodeId !== own)
      .find((one) => nodeId === "" || one.nodeId === nodeId);
    if (successor === undefined) break;
    await cluster.resign(nodeId === "" ? undefined : successor.incarnation);
    const leader = await nextLeader(cluster);
    if (leader !== own) return leader;
  }
  throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
}
