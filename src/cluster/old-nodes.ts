/**
 * Refuses to start among nodes whose version is too old to work with this one, although it has the
 * same protocol version. The measure is the highest feature level that a node supports.
 *
 * Only a node's own answer is evidence, so the liveness record of a stopped or killed node prevents
 * no start. Hazard: an old node that starts by mistake must not keep upgraded ones from restarting,
 * so it does not count while a current node leads its group.
 *
 * This check does not protect against an old node that is unreachable or starts later. The messages
 * of such a node are refused because they lack required fields.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Topology } from "../replica/peers/peers.ts";
import type { Replica } from "../replica/replica.ts";
import { statusCall } from "../replica/status.ts";
import { liveOthers, type Member } from "../storage/log/cluster-log.ts";
import { inTime } from "./doctor/examination.ts";

const answerMsMax = 2000;

/**
 * Asks the nodes of this group and the leaders of the others.
 * @throws CLUSTER_VERSIONS_MIXED.
 */
export async function requireNoOldNodes({ node, control }: Replica, view: Topology): Promise<void> {
  const { peers, scheduler, build } = node;
  // An old node cannot run at such a level.
  if (control.featureLevel >= build.peerLevelMin) return;
  const { groups, leader } = view;
  const otherLeaders = (groups?.all ?? []).flatMap(({ group, leader }) =>
    group === groups?.own || leader === null ? [] : [{ ...leader, group }],
  );
  const ask = async (member: Member) => {
    const status = await inTime(() => peers.atNode(member, statusCall), scheduler, answerMsMax);
    return status instanceof Error ? [] : [{ ...member, level: status.featureLevelMax }];
  };
  const [own, others] = await Promise.all(
    [liveOthers(view), otherLeaders].map(async (members) =>
      (await Promise.all(members.map(ask))).flat(),
    ),
  );
  const isOld = ({ level }: { level: number }): boolean => level < build.peerLevelMin;
  const hasCurrentLeader = own.some(
    (one) => one.incarnation === leader?.incarnation && !isOld(one),
  );
  const names = [...(hasCurrentLeader ? [] : own), ...others]
    .filter(isOld)
    .map((one) => `node ${one.nodeId} at ${one.peerAddress} supports only level ${one.level}`);
  if (names.length === 0) return;
  const needed = `this version needs nodes that support feature level ${build.peerLevelMin}`;
  throw new StrongroomError("CLUSTER_VERSIONS_MIXED", `${names.join(", ")}; ${needed}`);
}
