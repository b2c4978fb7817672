/**
 * The groups of a cluster, as one node sees them. Each group has its own log, leader and keyring,
 * and owns some of the hash slots. Everything here may be stale, because only the leader of a group
 * knows for certain which slots the group owns.
 * @module
 */
import type { DirectoryTrust, GroupDirectory } from "./cluster-directory.ts";
import type { LivenessKeys, Member } from "./cluster-log.ts";

export interface GroupSummary {
  readonly group: number;
  /** One byte per slot, which is 1 if the group owns it. */
  readonly slots: Uint8Array;
  readonly members: readonly Member[];
  /** Null if no node is known to lead the group. */
  readonly leader: Member | null;
}

/**
 * Decides which groups exist, since anybody with write access to the shared storage could invent
 * one.
 */
export interface GroupTrust {
  /** Null until the group's keyring document has been accepted. */
  livenessKeysOf(group: number): LivenessKeys | null;
  /** The groups that belong to the cluster, even if the shared storage hides them. */
  readonly listed: readonly number[];
  readonly directory: DirectoryTrust;
}

export interface ClusterGroups {
  /** Number of this node's group. */
  readonly own: number;
  /** Null if the groups are not in etcd, as in some tests. */
  readonly directory: GroupDirectory | null;
  /**
   * The slots that this group is assigned by its first log entry (see `base/slots.ts`). The value
   * never changes once the node has keys. Null if the cluster started with only this group, which
   * then owns all slots.
   */
  readonly firstSlots: string | null;
  /** The reason why `--groups` forbids creating this group, as of `recordCount`; or null. */
  readonly foundingProblem: string | null;
  /** `all` is empty until this has been called. */
  trust(trust: GroupTrust): void;
  /** All trusted groups that have ever had a leader, in order, including this one. */
  readonly all: readonly GroupSummary[];
  /** Calls `run` whenever a leader, a member or a slot's owner changes. */
  onChange(run: () => void): void;
  /**
   * Publishes the slots that this group owns. May be called frequently while this node is the
   * leader.
   * @param incarnation - This node's incarnation. If another node has become the leader, nothing
   *   changes.
   * @param isStandalone - True if no other group may be founded.
   */
  publish(slots: string, incarnation: string, isStandalone?: boolean): void;
  /**
   * Rereads everything immediately. Resolves when `all` reflects a read that started after the
   * call.
   */
  refresh(): Promise<void>;
  /**
   * The keyring document of any group, as copied to the directory.
   * @throws DIRECTORY_UNREACHABLE, LOG_UNREACHABLE, LOG_ACCESS_DENIED.
   */
  keyring(group: number): Promise<Buffer | null>;
  /** The node's log must be closed first. */
  close(): Promise<void>;
}
