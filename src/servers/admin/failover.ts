/**
 * Hands a group's leadership to another node. The leader first answers the writes in flight.
 * @module
 */

import { create } from "@bufbuild/protobuf";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { inTime } from "../../cluster/doctor/examination.ts";
import { acceptsWrites } from "../../cluster/peer-status.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import {
  AdminService,
  type FailoverRequest,
  type FailoverResponse,
} from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { electionWait, resignationsMax, transferLeadership } from "../../replica/api/handover.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import { liveOthers, type Member, mayLead, priorityOf } from "../../storage/log/cluster-log.ts";
import type { OtherGroups } from "./groups.ts";

/** A node may have a stale view of the leader. */
const attemptsMax = 3;
const retryMs = 500;
const askMsMax = 3000;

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

/** Another node that could lead, preferably on a machine that votes and is not slow. */
async function chooseSuccessor(cluster: ClusterMembership): Promise<Member> {
  const learners = cluster.machines?.learners ?? [];
  let fallback: Member | undefined;
  for (const member of liveOthers(cluster).sort((a, b) => priorityOf(a) - priorityOf(b))) {
    const status = await inTime(() => cluster.statusOf(member), keepAliveTime.scheduler, askMsMax);
    if (status instanceof Error || !acceptsWrites(status)) continue;
    const votes = !learners.includes(member.peerAddress);
    if (votes && !status.cluster?.speed?.slowness) return member;
    fallback ??= member;
  }
  if (fallback === undefined) throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
  return fallback;
}

/**
 * Runs on the leader. etcd's leader moves first, because the handover needs several of its commits.
 * @returns the id of the leader.
 */
async function moveAway(cluster: ClusterMembership, nodeId: string): Promise<string> {
  const { self, machines } = cluster;
  const member = cluster.members.findLast((one) => one.nodeId === nodeId);
  // A very slow node loses its liveness record, although its etcd member may still lead.
  const address =
    member?.peerAddress ?? (await machines?.list())?.find((one) => one.nodeId === nodeId)?.address;
  if (address === undefined) throw new StrongroomError("CLUSTER_NODE_UNKNOWN", nodeId);
  const leader = nodeId === self.nodeId ? await chooseSuccessor(cluster) : self;
  await machines?.moveEtcdLeader(address, leader.peerAddress);
  await transferLeadership(keepAliveTime, cluster, leader);
  return leader.nodeId;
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
  if (request.awayFrom !== "") return moveAway(cluster, request.awayFrom);
  const successor = cluster.members
    .filter((one) => one.alive && one.waits !== true)
    .find((one) => (nodeId === "" ? one.nodeId !== own && mayLead(one) : one.nodeId === nodeId));
  if (successor === undefined) throw new StrongroomError("CLUSTER_NO_SUCCESSOR");
  if (nodeId === "") return resignToAny(cluster);
  await transferLeadership(keepAliveTime, cluster, successor);
  return nodeId;
}
