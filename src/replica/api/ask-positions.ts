/**
 * Asks several nodes for their positions at once.
 * @module
 */

import type { Scheduler } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
import { type ClusterLog, type Member, otherLeader } from "../../storage/log/cluster-log.ts";
import type { ClusterParts } from "./peer-api.ts";
import type { PositionReport } from "./recovery-api.ts";

export interface PositionAnswer {
  readonly member: Member;
  /** Null if the node did not answer in time. */
  readonly report: PositionReport | null;
}

const answerMsMax = 3000;

export function askPositions(
  members: readonly Member[],
  ask: (member: Member) => Promise<PositionReport>,
  scheduler: Scheduler,
): Promise<PositionAnswer[]> {
  return Promise.all(
    members.map(async (member) => {
      const asking = withTimeout(scheduler, answerMsMax, () => ask(member));
      return { member, report: (await asking.catch(() => null)) ?? null };
    }),
  );
}

interface ClusterNode {
  readonly cluster: ClusterLog | null;
  readonly node: { readonly cluster: ClusterParts | null; readonly scheduler: Scheduler };
}

/** True if another node leads and confirms that it has applied the entry. */
export async function leaderHasApplied(
  { cluster, node }: ClusterNode,
  index: number,
): Promise<boolean> {
  const peers = node.cluster?.peers;
  if (cluster === null || peers === undefined) return false;
  const ask = (member: Member) => peers.to(member).position([]);
  const answers = await askPositions(otherLeader(cluster), ask, node.scheduler);
  return answers.some(({ report }) => report?.follows === true && report.position.index >= index);
}
