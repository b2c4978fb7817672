/**
 * Before a group is recovered, compares the hash slots that its data contains with the slots of the
 * other groups. Hazard: a restored backup or an outdated node may predate a slot migration. The
 * group would then serve slots that it has handed over, or lack those that it has received. The
 * groups publish their slots in an etcd that they share (the directory etcd). Those records are not
 * authenticated, so they can stop a recovery, but a group gives up a slot only if the operator
 * names it with `--give-up-slots`. See docs/design/groups.md#the-directory-etcd.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { difference, formatSlots, intersection, parseSlots, union } from "../../base/slots.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import type { Replica } from "../../replica/replica.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { SlotState, type SlotTable } from "../../state/keyspace/slots/state.ts";
import type { SlotClaim } from "../../storage/log/cluster-directory.ts";
import { claimedDocument } from "../keyring/document.ts";

const unionOf = (tables: readonly SlotTable[]) => tables.reduce(union, parseSlots("none"));

/**
 * The hash slots that the group owns, plus those that it is about to own because a migration has
 * copied all their keys to it. Migrations from the group `except` are left out.
 */
function prospectiveSlots(state: SlotState, except: number): SlotTable {
  const moves = state.sources.filter((source) => source !== except).map((n) => state.incoming(n));
  return unionOf([
    state.owned,
    ...moves.flatMap((one) => (one?.state === "complete" ? [one.slots] : [])),
  ]);
}

/**
 * The hash slots that would have no owner after the recovery: this group last published them as its
 * own, but its recovered data lacks them, and no other group has them.
 */
function missingSlots(own: number, state: SlotState, claims: readonly SlotClaim[]): SlotTable {
  const others = claims.filter(({ group }) => group !== own);
  const last = claims.find(({ group }) => group === own);
  // Report no slots as missing if another group also awaits a recovery, because that group may be
  // restored to the same point in time, at which it owned them.
  if (last === undefined || others.some(({ awaitsRecovery }) => awaitsRecovery)) return unionOf([]);
  const given = state.outgoing?.state === "given" ? [state.outgoing.slots] : [];
  const placed = [state.owned, ...given, ...others.map(({ slots }) => slots)];
  return difference(last.slots, unionOf(placed));
}

/**
 * Compares the hash slots in a group's recovered data with those that all groups have published.
 * @param accepted - The slots that the operator has agreed to lose (`--give-up-slots`).
 * @returns the slots that the group must give up, because other groups own them.
 * @throws RECOVERY_SLOTS_DIFFER.
 */
export function contestedSlots(
  own: number,
  state: SlotState,
  published: readonly SlotClaim[],
  accepted: SlotTable,
): SlotTable {
  const list = readGroupList(state.rows);
  const claims = published.filter(({ group }) => list.get(group)?.removed !== true);
  const overlaps = claims
    .filter(({ group, awaitsRecovery }) => group !== own && !awaitsRecovery)
    .map(({ group, slots }) => ({
      group,
      slots: intersection(slots, prospectiveSlots(state, group)),
    }))
    .filter(({ slots }) => slots.includes(1));
  const contested = unionOf(overlaps.map(({ slots }) => slots));
  const missing = missingSlots(own, state, claims);
  const differing = union(contested, missing);
  if (!difference(differing, accepted).includes(1)) return contested;
  const facts = overlaps.map(
    ({ group, slots }) => `it has the slots ${formatSlots(slots)}, which group ${group} owns`,
  );
  if (missing.includes(1)) facts.push(`it lacks this group's slots ${formatSlots(missing)}`);
  const flag = `the flag would be --give-up-slots ${formatSlots(differing)}`;
  throw new StrongroomError("RECOVERY_SLOTS_DIFFER", [...facts, flag].join("; "));
}

/**
 * Detects a node that was started with the wrong `--group` number. All hash slots in its data would
 * then seem to belong to another group, and an operator who followed the advice to give those slots
 * up would delete all the keys.
 * @throws RECOVERY_WRONG_GROUP, and the errors of `ClusterGroups.keyring`.
 */
async function requireOwnNumber({ cluster, keeper }: NodeContext, claims: readonly SlotClaim[]) {
  assert(cluster?.groups != null);
  const { groups, root } = cluster;
  for (const { group } of claims) {
    if (group === groups.own) continue;
    const document = claimedDocument(await groups.keyring(group), { ...root.place, group });
    if (document?.cluster.equals(keeper.document.cluster))
      throw new StrongroomError("RECOVERY_WRONG_GROUP", `group ${group}, not ${groups.own}`);
  }
}

/**
 * Publishes which hash slots the group will own after the recovery, in the etcd that all groups
 * share (the directory etcd).
 * @param accepted - The slots that the operator has agreed to lose (`--give-up-slots`).
 * @returns the slots that the group gives up, in the format of `KeyringFileDocument.givenUpSlots`.
 * @throws RECOVERY_SLOTS_DIFFER, RECOVERY_WRONG_GROUP, RECOVERY_INTERRUPTED, and the errors of
 *   `GroupDirectory.inspect`.
 */
export async function claimRecoveredSlots(
  { node, engine, role, position }: Replica,
  accepted = "none",
): Promise<string | undefined> {
  const groups = node.cluster?.groups;
  if (groups?.directory == null) return undefined;
  const { rows, text, unrecordedLoss } = engine.slots;
  const hasSlots = new SlotState(rows).areSlotsRecorded || role.mayBeAlone;
  const state = new SlotState(hasSlots ? rows : new Map([...rows, ["owned", text]]));
  // Include the slots that an earlier recovery has given up, if no leader has recorded that loss in
  // the log yet.
  const allowed = union(parseSlots(accepted), unrecordedLoss);
  let givenUp = unrecordedLoss;
  let seen: readonly SlotClaim[] = [];
  const claiming = groups.directory.claimSlots((claims) => {
    seen = claims;
    givenUp = union(givenUp, contestedSlots(groups.own, state, claims, allowed));
    return formatSlots(difference(state.owned, givenUp));
  });
  const isPublished = await claiming.catch(async (error) => {
    if (isStrongroomError(error, "RECOVERY_SLOTS_DIFFER")) await requireOwnNumber(node, seen);
    throw error;
  });
  if (!isPublished) throw new StrongroomError("RECOVERY_INTERRUPTED");
  return givenUp.includes(1) ? `${position.index} ${formatSlots(givenUp)}` : undefined;
}
