/**
 * Raises a group's feature level. Hazard: a node that does not support the new level would halt at
 * the entry and could not start again, so every known node must be running and support it.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { proposeChange } from "../control/start.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { requireLevelAtMembers } from "./members.ts";
import { doneBefore, type KeyRequests } from "./requests.ts";

/**
 * Implements `KeyOperations.raiseLevel`.
 * @throws UPGRADE_REFUSED, UPGRADE_NEEDS_KEYS, CONTROL_FEATURE_BACKWARDS.
 */
export function raiseLevel(
  requests: KeyRequests,
  request: RequestId,
  level: number,
): Promise<Applied> {
  const { replica } = requests;
  return requests.mutate(request, doneBefore("feature-level"), async (id) => {
    const { featureLevel } = replica.control;
    if (level === featureLevel)
      return { appliedIndex: replica.machine.appliedIndex, changed: false };
    if (level < featureLevel)
      throw new StrongroomError("CONTROL_FEATURE_BACKWARDS", `the level is ${featureLevel}`);
    // The entry would be ignored, and leave a gap in its session that halts every follower.
    if (!replica.control.bootstrapped) throw new StrongroomError("UPGRADE_NEEDS_KEYS");
    await requireLevelAtMembers(replica, level);
    // A backup gives a control entry the time of the entry before it. Without this one, a restore
    // to any time since the last write would have the new level, which the old version cannot read.
    if (replica.maintenance.canPropose) replica.maintenance.commitTime();
    const raiseTo = (next: number, step: Buffer): Promise<Applied> =>
      requests.entry({
        stamp: requests.stamp(step),
        make: (stamp) => proposeChange({ kind: "feature-level", level: next }, stamp),
      });
    // No level is skipped, because a lagging backup counts these entries to find an earlier level.
    for (let next = featureLevel + 1; next < level; next++)
      await raiseTo(next, requests.stepOf(id, `level ${next}`));
    return raiseTo(level, id);
  });
}
