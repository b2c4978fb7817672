/**
 * Hands a group's leadership to another node. The leader first answers the writes in flight.
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import {
  AdminService,
  type FailoverRequest,
  type FailoverResponse,
} from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { electionWait, resignationsMax, transferLeadership } from "../../replica/api/handover.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import type { OtherGroups } from "./groups.ts";

/** A node may have a stale view of the leader. */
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

/** Lets the followers elect a leader. @returns its id. */
async function resignToAny(cluster: ClusterMembership): Promise<string> {
  const own = cluster.self.nodeId;
  for (let left = resignationsMax; left > 0; left--) {
    await cluster.resign();
    let next = own;
    const isElected = await waitUntil(keepAliveTime, electionWait, () => {
      next = cluster.leader?.nodeId ?? own;
      return next !== own || cluster.leads;
    });
    if (!isElected) throw new StrongroomError("CLUSTER_NO_LEADER");
    if (next !== own) return next;
  }
  throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
}

/**
 * @returns the id of the new leader.
 * @throws CLUSTER_NO_LEADER, NODE_NOT_LEADER, and the errors of `transferLeadership`.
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
  const successor = cluster.members
    .filter((one) => one.alive && one.waits !== true)
    .find((one) => (nodeId === "" ? one.nodeId !== own : one.nodeId === nodeId));
  if (successor === undefined) throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
  if (nodeId === "") return resignToAny(cluster);
  await transferLeadership(keepAliveTime, cluster, successor);
  return nodeId;
}
