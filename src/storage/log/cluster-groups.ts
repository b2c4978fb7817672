/**
 * The groups of a cluster, as one node sees them. Each group has a log, a leader and a keyring of
 * its own, and owns some of the hash slots. Everything here may be old: only the leader of a group
 * knows for certain which slots the group owns.
 * @module
 */
import type { LivenessKeys, Member } from "./cluster-log.ts";

export interface GroupSummary {
  readonly group: number;
  /** One byte per slot; 1: the group owns it. */
  readonly slots: Uint8Array;
  readonly members: readonly Member[];
  /** Null if no node is known to lead the group. */
  readonly leader: Member | null;
}

/** Decides which groups exist. Anybody who can write the shared storage can invent one. */
export interface GroupTrust {
  /** Null while the group's keyring document is not accepted. */
  livenessKeysOf(group: number): LivenessKeys | null;
  /** The groups that belong to the cluster, even if the shared storage hides them. */
  readonly listed: readonly number[];
}

export interface ClusterGroups {
  /** Number of this node's group. */
  readonly own: number;
  /**
   * The slots that this group gets with its first log entry (see `base/slots.ts`). It never
   * changes. Null: the cluster began with this group alone, which owns all slots.
   */
  readonly firstSlots: string | null;
  /** Null if this node may create its group. Otherwise the reason, which concerns `firstSlots`. */
  readonly foundingProblem: string | null;
  /** Until this call, `all` is empty. */
  trust(trust: GroupTrust): void;
  /** All trusted groups that had a leader at some time, in order. With this one. */
  readonly all: readonly GroupSummary[];
  /** Calls `run` after each change of a leader, of a member or of the owner of a slot. */
  onChange(run: () => void): void;
  /**
   * Tells all nodes which slots this group owns. It may be called often, while this node leads.
   * @param incarnation - That of this node. If another one leads by now, nothing changes.
   */
  publish(slots: string, incarnation: string): void;
  /** Reads everything again now. Resolves when `all` is at least as new as the call. */
  refresh(): Promise<void>;
  /** The keyring document of any group. @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED. */
  keyring(group: number): Promise<Buffer | null>;
  /** Lets no node of a group lead any more. @throws as `keyring`. */
  markLost(group: number): Promise<void>;
  close(): void;
}
