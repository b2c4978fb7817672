/**
 * Takes an erasure from its request to the state `deleted`, in all groups.
 *
 * Hazard: a slot migration could carry a key from a group that has not deleted it yet to one that
 * has already finished. A group therefore starts its search only once all groups have recorded the
 * erasure, and hands over no slots until it has finished (`cluster/groups/slots/migration.ts`).
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Applied } from "../../replica/api/key-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { ErasureOrder, ErasureRow, Marks } from "../../replica/shared/erasure-rows.ts";
import { hasUnknownBackup } from "../backup-keys.ts";
import { reused } from "../requests.ts";
import { type MarkedOrder, markedOrderOf } from "./backups.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { allGroups, atOtherGroups, erasureStep } from "./peers.ts";
import { requireEncryption } from "./schedule.ts";
import { beginSearch, continueSearch, searchedMax } from "./search.ts";
import { servedSlots, uncoveredSlots } from "./slots.ts";
import { summaryOf } from "./summary.ts";
import { changeRows } from "./writes.ts";

/** The maximum number of erasures without a certificate. */
const openMax = 10_000;

/** Records an erasure, unless the group already knows it. */
export async function record(
  replica: ErasureReplica,
  { order, marks }: MarkedOrder,
): Promise<boolean> {
  const { erasures } = replica;
  const { id } = order;
  replica.state.requireLeader();
  if (erasures.get("erasure", id) !== null) return false;
  const row = { ...order, state: "deleting", keys: 0, slots: "none", index: 0, cycle: 0 } as const;
  const steps = [erasures.step("erasure", id, null, row), erasures.step("marks", id, null, marks)];
  return changeRows(replica, ...steps);
}

/** Asks a group whether it can erase. @returns its slots. */
export const readyCall = definePeerCall(
  "erasure.ready",
  erasureStep,
  async (replica: ErasureReplica) => {
    replica.state.requireLeader();
    requireEncryption(replica);
    return servedSlots(replica);
  },
);

/** @throws ERASE_REFUSED unless all groups are ready, and every slot belongs to one of them. */
async function requireAllSlots(replica: ErasureReplica): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const others = await atOtherGroups(replica, readyCall, null).catch((error) => {
      const isOfGroup = isStrongroomError(error, "ERASE_BLOCKED");
      throw isOfGroup ? new StrongroomError("ERASE_REFUSED", error.detail) : error;
    });
    const uncovered = uncoveredSlots([servedSlots(replica), ...others]);
    if (uncovered === null) return;
    // Slots may have been migrated between the responses of two groups.
    if (attempt === 3)
      throw new StrongroomError("ERASE_REFUSED", `no running group has the slots ${uncovered}`);
  }
}

/** Records an erasure from another group. @returns true if this group has deleted its keys. */
export const shareCall = definePeerCall(
  "erasure.share",
  erasureStep,
  async (replica: ErasureReplica, marked: MarkedOrder) => {
    await record(replica, marked);
    return (replica.erasures.get("erasure", marked.order.id)?.state ?? "deleting") !== "deleting";
  },
);

export interface EraseRequest {
  readonly asked: Omit<ErasureOrder, "requestedMs" | "groups">;
  readonly marks: Marks | null;
}

/** Handles an operator's request. The leader then shares it with the other groups. */
export const eraseCall = definePeerCall(
  "erasure.erase",
  erasureStep,
  async (replica: ErasureReplica, { asked, marks }: EraseRequest): Promise<Applied> => {
    const { erasures, node, machine } = replica;
    replica.state.requireLeader();
    requireEncryption(replica);
    const known = erasures.get("erasure", asked.id);
    if (known !== null) {
      if (known.prefixes !== asked.prefixes || known.now !== asked.now)
        throw reused(Buffer.from(asked.id, "hex"));
      return { appliedIndex: machine.appliedIndex, changed: false };
    }
    if (summaryOf(replica).open >= openMax && !asked.urgent)
      throw new StrongroomError(
        "ERASE_REFUSED",
        `${openMax} erasures are waiting for their certificate`,
      );
    await requireAllSlots(replica);
    const order = { ...asked, requestedMs: node.clock.nowMs(), groups: allGroups(replica) };
    const changed = await record(replica, { order, marks });
    return { appliedIndex: machine.appliedIndex, changed };
  },
);

/** @returns true if all other groups have deleted the keys. */
async function share(replica: ErasureReplica, row: ErasureRow): Promise<boolean> {
  return (await atOtherGroups(replica, shareCall, markedOrderOf(replica, row))).every(Boolean);
}

/** Deletes the keys of all recorded erasures in this group. @param progressed - Called often. */
export async function deleteKeys(replica: ErasureReplica, progressed: () => void): Promise<void> {
  const { erasures } = replica;
  for (;;) {
    const search = erasures.get("search");
    if (search !== null) {
      await continueSearch(replica, search, progressed);
      continue;
    }
    const waiting = erasures.list("erasure").filter(({ state }) => state === "deleting");
    const next = waiting.slice(0, searchedMax);
    if (next.length === 0) return;
    for (const row of next) await share(replica, row);
    await beginSearch(
      replica,
      next.map(({ id }) => id),
    );
  }
}

/** Assigns each erasure to the next cycle, once no group or restore can bring its keys back. */
export async function confirmDeletions(replica: ErasureReplica): Promise<void> {
  const { erasures, node, backup } = replica;
  const deleted: ErasureRow[] = [];
  for (const row of erasures.list("erasure"))
    if (row.state === "confirming" && (await share(replica, row))) deleted.push(row);
  if (deleted.some(({ prefixes }) => prefixes > 0)) await backup?.takeBase();
  const keepsMarks = backup !== null || hasUnknownBackup(replica);
  for (const row of deleted) {
    const { id, keys } = row;
    const cycle = (erasures.get("cycle")?.number ?? 0) + 1;
    const present = allGroups(replica);
    const groups = row.groups.filter((group) => present.includes(group));
    const steps = [
      erasures.step("erasure", id, row, { ...row, state: "deleted", cycle, groups }),
      ...(keepsMarks ? [] : [erasures.step("marks", id, erasures.get("marks", id), null)]),
    ];
    if (await changeRows(replica, ...steps))
      node.audit.note({ event: "erasure", what: "deleted", request: id, detail: { keys, cycle } });
  }
}
