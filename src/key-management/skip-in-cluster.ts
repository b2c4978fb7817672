/**
 * Lets a halted node of a cluster continue without the log entry at which it halted. If another
 * node has applied the entry, only this node has a problem: it takes the data of that one, and no
 * write is lost. If no node could apply it, the entry and all later ones are deleted. No client has
 * a reply from them, because replies follow the application. Hazard: a node that does not run may
 * have applied the entry and answered clients. So all nodes of the cluster must run.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { LogIndex } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import { markIncoming } from "../replica/api/data-directory.ts";
import type { Applied } from "../replica/api/key-api.ts";
import type { Replica } from "../replica/replica.ts";
import { appliedByMembers } from "./members.ts";

/**
 * @param index - The entry at which this node halted.
 * @param reason - For the log of this node.
 * @throws KEY_SKIP_REFUSED, KEY_NODE_DOWN, PEER_UNREACHABLE, LOG_UNREACHABLE.
 */
export async function skipInCluster(
  replica: Replica,
  index: number,
  reason: string,
): Promise<Applied> {
  const { disk, options, alarm } = replica.node;
  const { cluster } = replica;
  assert(cluster !== null);
  const isAhead = (applied: readonly number[]): boolean => applied.some((at) => at >= index);
  if (isAhead(await appliedByMembers(replica, false))) {
    markIncoming(disk, options.dataDir);
    alarm("entry-skipped", `entry ${index}, by copying another node: ${reason}`);
  } else {
    if (
      isAhead(await appliedByMembers(replica, true)) ||
      !(await cluster.discard(index as LogIndex))
    )
      throw new StrongroomError("KEY_SKIP_REFUSED", "the log has changed: repeat the command");
    alarm("entry-skipped", `entry ${index} and all later ones: ${reason}`);
  }
  await replica.reopen();
  return { appliedIndex: index, changed: true };
}
