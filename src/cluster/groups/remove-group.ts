/**
 * Removes a group (a shard) from the cluster. Hazard: a slot migration could give hash slots to the
 * group while it is being removed. Unless the removal is forced, the group therefore first records
 * in its own log that it refuses further migrations. Every other group then records in its own log
 * that the group is permanently removed. Each step is safe to repeat.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { difference, formatSlots, union } from "../../base/slots.ts";
import { listChanges, readGroupList } from "../../state/keyspace/slots/group-list.ts";
import {
  queuesRow,
  removedRow,
  type SlotState,
  type SlotTable,
} from "../../state/keyspace/slots/state.ts";
import { dropMigration, endMigration, takeSlots } from "../../state/keyspace/slots/steps.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { GroupSide } from "./slots/group-side.ts";
import { hiddenGroup, orphansIn } from "./slots/unowned.ts";

type Side = Pick<GroupSide, "state" | "change">;

interface RemovalDeps {
  /** The groups of the cluster. */
  readonly groups: readonly number[];
  /** The groups with at least one running node. */
  readonly running: readonly number[];
  /** Ensures that no node of the given group can become its leader again. See `fenceGroup`. */
  readonly fence: (group: number) => Promise<void>;
  readonly sideOf: (group: number) => Side;
}

function refuse(detail: string): never {
  throw new StrongroomError("GROUP_REMOVAL_REFUSED", detail);
}

/** The groups with which the given group has an unfinished slot migration, in either direction. */
function partnersOf(state: SlotState): number[] {
  const { outgoing } = state;
  const isOpen = (source: number): boolean =>
    ["receiving", "complete"].includes(state.incoming(source)?.state ?? "");
  const target = outgoing === null || outgoing.state === "ended" ? [] : [outgoing.target];
  return [...state.sources.filter(isOpen), ...target];
}

const hasQueues = "it has queues; see `strongroom queues list`";

/** The reason why a group is still needed, or null if it can be removed. */
function useOf(state: SlotState): string | null {
  if (state.owned.includes(1)) return `it owns the slots ${formatSlots(state.owned)}`;
  if (state.rows.has(queuesRow)) return hasQueues;
  if (partnersOf(state).length > 0) return "a slot migration is still in progress";
  return state.leftover.includes(1) ? "it is still deleting the keys of migrated slots" : null;
}

async function refuseMigrations(side: Side): Promise<void> {
  const before = await side.state();
  const use = useOf(before);
  if (use !== null) refuse(use);
  if (!before.rows.has(removedRow)) await side.change([{ name: removedRow, from: "", to: "yes" }]);
  const later = useOf(await side.state());
  if (later === null) return;
  await side.change([{ name: removedRow, from: "yes", to: "" }]);
  refuse(later);
}

/**
 * Refuses to remove a running group that still has SQS queues, even with `--force`, because the
 * removal stops the group's nodes and would make those queues unreachable.
 */
async function requireNoQueues(group: number, side: Side): Promise<void> {
  const state = await side.state().catch((error) => {
    if (!isStrongroomError(error)) throw error;
    // Only group 0 can have queues. Its silence may be due to a partition or an election.
    if (group === 0)
      refuse("it is running and may have queues, but does not answer; if it is lost, stop it");
  });
  if (state?.rows.has(queuesRow)) refuse(hasQueues);
}

/**
 * Refuses to remove a group unless this node can find every group that the others know of.
 * Otherwise, a malicious etcd could hide a running group, whose hash slots would then seem to have
 * no owner, and be given away together with those of the removed group.
 */
function requireAllKnown(states: readonly SlotState[], known: readonly number[]): void {
  const hidden = hiddenGroup(states, known);
  if (hidden !== undefined) refuse(`this node cannot find group ${hidden} in the directory etcd`);
}

/**
 * Refuses to continue while the remaining groups are migrating hash slots among themselves. A
 * migrating slot briefly has no owner, so it could be mistaken for a slot of the lost group.
 */
function requireQuiet(states: readonly SlotState[], orphans: SlotTable, lost: number): void {
  const isSame = formatSlots(orphansIn(states)) === formatSlots(orphans);
  if (!isSame || states.flatMap(partnersOf).some((partner) => partner !== lost))
    refuse("a slot migration is still in progress");
}

/**
 * Returns the changes with which a surviving group ends its slot migration from or to a lost group,
 * which will never reply. If the survivor was sending slots, it keeps those that it has not handed
 * over yet. If it was receiving slots, it takes them only if it already has all their keys.
 */
function lastStep(state: SlotState, lost: number, orphans: SlotTable): RowChange[] {
  const out = state.outgoing;
  const migration = state.incoming(lost);
  if (out?.target === lost && out.state !== "ended") {
    const problem = out.state === "copying" ? "the target was removed" : out.problem;
    return endMigration(state, { ...out, problem });
  }
  if (migration?.state === "complete" && !difference(migration.slots, orphans).includes(1))
    return takeSlots(state, lost, migration);
  return migration?.state === "complete" || migration?.state === "receiving"
    ? dropMigration(state, lost, migration)
    : [];
}

/**
 * Updates the slot state of each group, and repeats until `changesOf` finds nothing left to change,
 * because a compare-and-set fails if another node changes the same state concurrently.
 */
async function changeAll(sides: readonly Side[], changesOf: (state: SlotState) => RowChange[]) {
  for (const side of sides)
    for (let changes = changesOf(await side.state()); changes.length > 0;) {
      await side.change(changes);
      changes = changesOf(await side.state());
    }
}

/**
 * Removes a group from the cluster.
 * @param force - Remove the group without its cooperation, because its nodes are gone. The other
 *   groups must own all hash slots between them, unless `heir` is given.
 * @param heir - The group that takes over the removed group's hash slots. The Redis keys in those
 *   slots are lost.
 * @param alsoLost - Other groups that are also lost, and are therefore not contacted. Lost groups
 *   are removed with one call each, and only the last call passes `heir`.
 * @throws GROUP_REMOVAL_REFUSED, SLOTS_GROUP_UNKNOWN, CLUSTER_NO_LEADER, PEER_UNREACHABLE, and the
 *   errors of `fence`.
 */
export async function removeGroup(
  deps: RemovalDeps,
  group: number,
  force: boolean,
  heir?: number,
  alsoLost: readonly number[] = [],
): Promise<void> {
  const isOneOfSeveral = alsoLost.length > 0;
  if (isOneOfSeveral) {
    // The hash slots without an owner cannot be reassigned yet, because some of them may belong to
    // the other lost groups, which could still come back and serve them.
    if (!force || heir !== undefined) refuse("--also-lost needs --force, without --give-slots-to");
    for (const one of [group, ...alsoLost])
      if (deps.running.includes(one)) refuse(`group ${one} is running, so its keys are not lost`);
  }
  if (heir !== undefined) {
    if (heir === group || !deps.groups.includes(heir))
      throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${heir}`);
    if (deps.running.includes(group)) refuse("its nodes are running, so its keys are not lost");
  }
  const asked = deps.groups.filter((one) => one !== group && !alsoLost.includes(one));
  const others = asked.map(deps.sideOf);
  const read = (): Promise<SlotState[]> => Promise.all(others.map((side) => side.state()));
  const first = await read().catch((error) => {
    const down = asked.filter((one) => !deps.running.includes(one)).join();
    if (!force || down === "") throw error;
    refuse(`group ${down} is down too: start it or, if its data is lost, add --also-lost ${down}`);
  });
  const listed = first.flatMap(({ rows }) => readGroupList(rows).get(group) ?? []);
  if (listed.length === 0) throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${group}`);
  requireAllKnown(first, [...deps.groups, group, ...alsoLost]);
  const isRepeated = listed.some(({ removed }) => removed);
  if (!force && !isRepeated) await refuseMigrations(deps.sideOf(group));
  else if (!isRepeated && deps.running.includes(group))
    await requireNoQueues(group, deps.sideOf(group));
  const states = await read();
  const isMigrating = states.some((state) => partnersOf(state).includes(group));
  if (isMigrating && (!force || deps.running.includes(group)))
    refuse("a slot migration is still in progress");
  const lost = orphansIn(states);
  if (heir !== undefined) requireQuiet(await read(), lost, group);
  else if (lost.includes(1) && !isOneOfSeveral)
    refuse("the other groups do not own all slots; if its data is lost, add --give-slots-to");
  const changesOwners = isMigrating || lost.includes(1);
  // Fence the removed group first, so that if one of its nodes comes back, it cannot serve the hash
  // slots that are about to get a new owner.
  if (changesOwners) await deps.fence(group);
  const removal = new Map([[group, { ...listed[0], removed: true }]]);
  await changeAll(others, ({ rows }) => listChanges(rows, removal));
  if (!changesOwners) return;
  await changeAll(others, (state) => lastStep(state, group, lost));
  if (heir === undefined) return;
  const side = deps.sideOf(heir);
  const orphans = orphansIn(await read());
  if (difference(orphans, lost).includes(1)) refuse("a slot migration is still in progress");
  requireQuiet(await read(), orphans, group);
  const state = await side.state();
  if (state.leftover.some((left, slot) => left === 1 && orphans[slot] === 1))
    refuse(`group ${heir} is still deleting old keys of these slots`);
  if (!(await side.change([state.setOwned(union(state.owned, orphans))])))
    refuse(`the slots of group ${heir} have changed`);
}
