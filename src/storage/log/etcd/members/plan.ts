/**
 * Decides the next change of etcd's members for one that joins. Each step follows from the member
 * list alone, so a join can be interrupted anywhere. Hazards: a voter that never starts stops all
 * writes, so members are added as learners; and two voters fail if either of them does, so a sole
 * voter waits for two learners. See docs/decisions/0330-own-etcd.md.
 * @module
 */

/** The number of voters in a complete cluster. */
export const voterCount = 3;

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
  | { readonly kind: "done" | "removed" | "catch-up" | "await-store" | "await-third" }
  | { readonly kind: "full"; readonly deadLearner: ListedMember | undefined };

/**
 * True for a member that may leave without a replacement: a learner, or a dead voter beside a
 * working majority, which is then also a majority of the remaining voters.
 */
export function isSpare(members: readonly ExaminedMember[], one: ExaminedMember): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const working = voters.filter(({ isUp }) => isUp);
  return one.isLearner || (!one.isUp && 2 * working.length > voters.length);
}

export function nextJoinStep(members: readonly ExaminedMember[], joiner: Joiner): JoinStep {
  const old = members.find(({ id }) => id === joiner.replaces);
  const kept = members.filter((one) => one !== old);
  const own = kept.find(({ peerUrl }) => peerUrl === joiner.peerUrl);
  if (own === undefined && joiner.wasAdded) return { kind: "removed" };
  if (own === undefined && kept.length >= voterCount)
    return { kind: "full", deadLearner: kept.find(({ isLearner, isUp }) => isLearner && !isUp) };
  // etcd adds no member while a voter is dead.
  if (old !== undefined && (!old.isUp || old.isLearner || old.peerUrl === joiner.peerUrl))
    return { kind: "remove", member: old };
  if (own === undefined) return { kind: "add", peerUrl: joiner.peerUrl };
  if (own.isLearner && !own.hasCaughtUp) return { kind: "catch-up" };
  if (old !== undefined) {
    if (!own.isLearner) return { kind: "remove", member: old };
    return joiner.hasStore ? { kind: "promote", member: own } : { kind: "await-store" };
  }
  const voters = kept.filter(({ isLearner }) => !isLearner).length;
  const other = kept.find((one) => one !== own && one.isLearner && one.hasCaughtUp);
  if (own.isLearner)
    return voters === 1 && !other ? { kind: "await-third" } : { kind: "promote", member: own };
  return voters === 2 && other ? { kind: "promote", member: other } : { kind: "done" };
}
