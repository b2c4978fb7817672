/**
 * Asks other nodes how far they have come in the log. `cluster/peer-service.ts` answers.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import type { Position } from "../../control/positions.ts";
import { type ClusterLog, type Member, otherLeader } from "../../storage/log/cluster-log.ts";
import { definePeerCall } from "../peers/peer-call.ts";
import type { Peers } from "../peers/peers.ts";
import type { PositionReport } from "./recovery-api.ts";

export interface PositionSource {
  /**
   * Returns the node's position, and which of the `others` its history includes. A node responds
   * even while it is waiting.
   */
  position(others: readonly Position[]): Promise<PositionReport>;
  /**
   * The index up to which the node's store is durable, after a flush that this call may start.
   * @throws the reason why the node waits.
   */
  durable(): Promise<LogIndex>;
}

export const positionCall = definePeerCall(
  "position",
  { idempotent: true },
  (node: PositionSource, others: readonly Position[]) => node.position(others),
);

export const durableCall = definePeerCall("durable", { idempotent: true }, (node: PositionSource) =>
  node.durable(),
);

export interface PositionAnswer {
  readonly member: Member;
  /** Null if the node did not answer in time. */
  readonly report: PositionReport | null;
}

const timeoutMs = 3000;

/** Asks several nodes concurrently. */
export function askPositions(
  peers: Peers,
  members: readonly Member[],
  others: readonly Position[] = [],
): Promise<PositionAnswer[]> {
  const ask = async (member: Member): Promise<PositionAnswer> => {
    const report = peers.atNode(member, positionCall, others, { timeoutMs });
    return { member, report: await report.catch(() => null) };
  };
  return Promise.all(members.map(ask));
}

interface ClusterNode {
  readonly cluster: ClusterLog | null;
  readonly node: { readonly peers: Peers };
}

/** True if another node is the leader and confirms that it has applied the entry. */
export async function leaderHasApplied(
  { cluster, node }: ClusterNode,
  index: number,
): Promise<boolean> {
  if (cluster === null) return false;
  const answers = await askPositions(node.peers, otherLeader(cluster));
  return answers.some(({ report }) => report?.follows === true && report.position.index >= index);
}
