/**
 * Decides the next change of etcd's members for one that joins. Each step follows from the member
 * list alone, so a join can be interrupted anywhere. Hazards: a voter that never starts stops all
 * writes, so members are added as learners; and an even number of voters needs a larger majority
 * without surviving more failures, so learners are promoted in pairs.
 * See docs/design/recovery.md#own-etcd.
 * @module
 */

/** With fewer voters, the cluster cannot lose a machine. */
export const votersMin = 3;
/** A replacement may exceed this by one, until the old machine has been removed. */
export const machinesMax = 5;
export const learnersMax = 2;

export const majorityOf = (voters: number): number => Math.floor(voters / 2) + 1;

export interface ListedMember {
  /** In hexadecimal. */
  readonly id: string;
  readonly peerUrl: string;
  /** Empty until the member has started. */
  readonly clientUrl: string;
  readonly isLearner: boolean;
}

export interface ExaminedMember extends ListedMember {
  readonly isUp: boolean;
  readonly hasCaughtUp: boolean;
}

export interface Joiner {
  readonly peerUrl: string;
  /** The id of the member whose place it takes. */
  readonly replaces: string | undefined;
  /** True once its node has the data, which a live member's node must keep until then. */
  readonly hasStore: boolean;
  /** True once it has been a member. If it is no longer listed, it must not add itself again. */
  readonly wasAdded: boolean;
}

export type MemberChange =
  | { readonly kind: "add"; readonly peerUrl: string }
  | { readonly kind: "promote" | "remove"; readonly member: ListedMember };

export type JoinStep =
  | MemberChange
  | { readonly kind: "done" | "removed" | "catch-up" | "await-store" | "await-pair" | "await-room" }
  | { readonly kind: "full"; readonly deadLearner: ListedMember | undefined };

/**
 * True for a member that may leave without a replacement: a learner; a dead voter beside a working
 * majority, which is then also a majority of the remaining voters; or any voter beyond the third,
 * if all of them work.
 */
export function isSpare(members: readonly ExaminedMember[], one: ExaminedMember): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const working = voters.filter(({ isUp }) => isUp);
  if (one.isLearner) return true;
  if (one.isUp) return voters.length > votersMin && working.length === voters.length;
  return working.length >= majorityOf(voters.length);
}

export function nextJoinStep(members: readonly ExaminedMember[], joiner: Joiner): JoinStep {
  const old = members.find(({ id }) => id === joiner.replaces);
  const kept = members.filter((one) => one !== old);
  const own = kept.find(({ peerUrl }) => peerUrl === joiner.peerUrl);
  if (own === undefined && joiner.wasAdded) return { kind: "removed" };
  if (own === undefined && kept.length >= machinesMax)
    return { kind: "full", deadLearner: kept.find(({ isLearner, isUp }) => isLearner && !isUp) };
  // etcd adds no member while a voter is dead.
  if (old !== undefined && (!old.isUp || old.isLearner || old.peerUrl === joiner.peerUrl))
    return { kind: "remove", member: old };
  if (own === undefined) {
    const hasRoom = kept.filter(({ isLearner }) => isLearner).length < learnersMax;
    return hasRoom ? { kind: "add", peerUrl: joiner.peerUrl } : { kind: "await-room" };
  }
  if (own.isLearner && !own.hasCaughtUp) return { kind: "catch-up" };
  if (old === undefined) return nextPromotion(kept, own);
  if (!joiner.hasStore) return { kind: "await-store" };
  return own.isLearner ? { kind: "promote", member: own } : { kind: "remove", member: old };
}

/**
 * Of a pair, the other learner is promoted first. A read replica has finished its join, so after an
 * interruption, the one that is left must be the one that is still taking steps.
 */
function nextPromotion(members: readonly ExaminedMember[], own: ExaminedMember): JoinStep {
  const voters = members.filter(({ isLearner }) => !isLearner).length;
  const other = members.find((one) => one !== own && one.isLearner);
  if (!own.isLearner)
    return voters === 2 && other?.hasCaughtUp
      ? { kind: "promote", member: other }
      : { kind: "done" };
  if (voters % 2 === 0) return { kind: "promote", member: own };
  if (other?.hasCaughtUp && voters < machinesMax) return { kind: "promote", member: other };
  return { kind: voters === votersMin && other === undefined ? "done" : "await-pair" };
}
