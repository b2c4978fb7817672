/**
 * Lifts the limits of a divided cluster from a group that is alone again. It goes by the state
 * rather than by the procedure, because a removal, a detach, a restore and an upgrade can all lead
 * there. See docs/design/clients.md#standalone-mode.
 * @module
 */
import { hasFeature } from "../base/feature-level.ts";
import type { Replica } from "../replica/replica.ts";
import { readGroupList } from "../state/keyspace/slots/group-list.ts";
import { leaveGroups, undivideSlots } from "../state/keyspace/slots/shrinking.ts";
import { SlotState } from "../state/keyspace/slots/state.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";

function dueChanges({ node, engine, control, machine, writeRefusal }: Replica): RowChange[] {
  if (machine.midEntry || writeRefusal !== null) return [];
  const { cluster } = node;
  const state = new SlotState(engine.slots.rows);
  // No group lists itself, so such a list is from a cluster in which the data had another number.
  const isRenumbered = cluster?.groups?.own === 0 && readGroupList(state.rows).has(0);
  if (cluster === null || cluster.machine !== undefined || isRenumbered) return leaveGroups(state);
  return hasFeature(control.featureLevel, "undivided-slots") ? undivideSlots(state) : [];
}

/** Does nothing while the node refuses writes. */
export async function settleSoleGroup(replica: Replica): Promise<void> {
  const changes = dueChanges(replica);
  if (changes.length > 0) await replica.engine.slots.change(changes);
}

export function addSoleGroupJob(replica: Replica): void {
  const { cluster, engine } = replica;
  // A single node has done this at its start, unless it was refusing writes.
  const isSettled = () =>
    replica.state.fault !== null || leaveGroups(new SlotState(engine.slots.rows)).length === 0;
  if (cluster === null && isSettled()) return;
  replica.jobs.whileLeading("sole-group", { everyMs: 500 }, () => settleSoleGroup(replica));
}
