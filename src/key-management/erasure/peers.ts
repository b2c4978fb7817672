/**
 * The calls that an erasure makes to the nodes in its group, and to the leaders of the other
 * groups. A single node is the only member of the only group.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { longCallMsMax, type PeerCall } from "../../replica/peers/peer-call.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { requireAllRunning } from "../members.ts";
import type { ErasureReplica } from "./erasure-replica.ts";

/** Each step of an erasure looks only at rows and files, so it is safe to repeat. */
export const erasureStep = { idempotent: true, timeoutMs: longCallMsMax };

export const ownGroup = ({ node }: ErasureReplica): number => node.cluster?.groups?.own ?? 0;

/** All group numbers, in order. A group that the log lists is included even if etcd hides it. */
export function allGroups(replica: ErasureReplica): number[] {
  const shown = replica.node.cluster?.groups?.all.map(({ group }) => group);
  if (shown === undefined) return [ownGroup(replica)];
  const all = new Set([ownGroup(replica), ...shown]);
  for (const [group, { removed }] of readGroupList(replica.engine.slots.rows))
    if (!removed) all.add(group);
  return [...all].sort((one, other) => one - other);
}

function blockedAt(place: string, error: unknown): never {
  if (!isStrongroomError(error)) throw error;
  const reason = error.code === "ERASE_BLOCKED" ? error.detail : error.message;
  throw new StrongroomError("ERASE_BLOCKED", `${place}: ${reason}`, { cause: error });
}

/**
 * Runs a call on every node in this group, all of which must be running.
 * @throws KEY_NODE_DOWN; ERASE_BLOCKED with the node that failed.
 */
export async function atEveryNode<Request, Result>(
  replica: ErasureReplica,
  call: PeerCall<never, Request, Result>,
  request: Request,
): Promise<Result[]> {
  const { peers, identity } = replica.node;
  await requireAllRunning(replica);
  return peers.atEveryNode(call, request, (error, member) =>
    blockedAt(`node ${member?.nodeId ?? identity.id}`, error),
  );
}

/** Runs a call once on the leader of each other group. @throws ERASE_BLOCKED with the group. */
export async function atOtherGroups<Request, Result>(
  replica: ErasureReplica,
  call: PeerCall<never, Request, Result>,
  request: Request,
): Promise<Result[]> {
  const { peers, cluster } = replica.node;
  const groups = cluster?.groups;
  if (groups === undefined) return [];
  await groups.refresh();
  // The list also contains this group, as soon as the node has discovered the groups.
  if (groups.all.length === 0) throw new StrongroomError("CLUSTER_NOT_JOINED");
  const ask = (group: number): Promise<Result> =>
    peers
      .atGroup(group, call, request, { waitMs: 0 })
      .catch((error) => blockedAt(`group ${group}`, error));
  const others = allGroups(replica).filter((group) => group !== groups.own);
  return Promise.all(others.map(ask));
}
