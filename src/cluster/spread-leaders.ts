/**
 * Balances the group leaders across machines, because a leader does most of the work. A machine is
 * identified by the host in a node's peer address. Hazard: two leaders could move to the same
 * machine at the same time, so all nodes choose the same single handover.
 * @module
 */
import type { GroupSummary } from "../storage/log/cluster-groups.ts";
import { type Member, mayLead } from "../storage/log/cluster-log.ts";

/**
 * An imbalance must persist for this long before a handover, so that leaders do not move while
 * machines restart.
 */
export const steadyMs = 30_000;

type Group = Pick<GroupSummary, "group" | "leader" | "members">;

const machineOf = ({ peerAddress }: Member): string => peerAddress.replace(/:\d+$/, "");

/** The next handover that would improve the balance, or null if there is none. */
function nextHandover(groups: readonly Group[]): { group: number; to: Member } | null {
  const counts = new Map<string, number>();
  const leadersAt = (member: Member): number => counts.get(machineOf(member)) ?? 0;
  for (const { leader } of groups)
    if (leader !== null) counts.set(machineOf(leader), leadersAt(leader) + 1);
  for (const { group, leader, members } of groups) {
    const [to] = members
      .filter((one) => one.alive && mayLead(one))
      .sort((one, other) => leadersAt(one) - leadersAt(other));
    if (leader !== null && to !== undefined && leadersAt(leader) > leadersAt(to) + 1)
      return { group, to };
  }
  return null;
}

export class LeaderSpread {
  private due: { readonly incarnation: string; readonly sinceMs: number } | null = null;

  /**
   * Call regularly.
   * @param nowMs - Monotonic time.
   * @returns the node that should now lead group `own`, at most once per `steadyMs`.
   */
  successor(groups: readonly Group[], own: number, nowMs: number): Member | null {
    const next = nextHandover(groups);
    if (next?.group !== own) {
      this.due = null;
      return null;
    }
    const { incarnation } = next.to;
    if (this.due?.incarnation !== incarnation) this.due = { incarnation, sinceMs: nowMs };
    if (nowMs - this.due.sinceMs < steadyMs) return null;
    this.due = null;
    return next.to;
  }
}
