/**
 * The directory, through which groups find each other. Each group keeps its log in its own shared
 * storage, its home, and copies its keyring document, its leader and its liveness records to the
 * directory. Hazard: the directory is not trusted, so nothing that is read here may stop a group
 * unless it has been authenticated. See docs/design/groups.md#the-directory-etcd.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";
import type { LivenessKeys, StorageReport } from "./cluster-log.ts";

/** What a node may copy in addition to the liveness records. */
export interface CopyPermit {
  readonly document: boolean;
  /** Also covers what only the leader writes, such as the slots. */
  readonly leader: boolean;
}

/** Judges keyring documents for the copier, which has no keys. */
export interface DirectoryTrust {
  /**
   * @param copy - The group's document in the directory, which was read before `original`.
   * @param original - The group's document in its home.
   * @param elsewhere - The nodes of the group that the directory shows, and the home lacks.
   * @returns null if this node must not write to the directory.
   */
  permit(
    copy: Buffer | null,
    original: Buffer | null,
    elsewhere: readonly ForeignMember[],
  ): Promise<CopyPermit | null>;
  /** True if `original` is this node's document, and `copy` claims to be an earlier version. */
  supersedes(original: Buffer, copy: Buffer): boolean;
  /** Authenticates the records of this node's group. Only valid after a permit. */
  readonly livenessKeys: LivenessKeys;
  /** The reason for the last refusal of a permit, if an operator must act on it. */
  readonly conflict: StrongroomError | null;
  /** `groups` in this node's keyring file, or 0 if it is unknown. */
  readonly foundingCount: number;
  /** The groups that have been removed from the cluster. */
  readonly removed: readonly number[];
  /** Called after each attempt to copy, with `GroupDirectory.problem`. */
  report(problem: StrongroomError | null): void;
}

/** A process that the directory lists for this group, but that this node's home does not know. */
export interface ForeignMember {
  /** Printable, but not authenticated. */
  readonly nodeId: string;
  /** When this node last saw the record change, on its monotonic clock; -Infinity if never. */
  readonly renewedMs: number;
}

/** What the directory says about this node's group. None of it is authenticated. */
export interface DirectoryCondition {
  readonly document: Buffer | null;
  /** The name of the key that holds `document`. */
  readonly documentKey: string;
  /** Excludes the processes that have been silent for longer than their lease. */
  readonly foreignMembers: readonly ForeignMember[];
  /** True after `cluster remove-group` has marked the group in the directory or its home. */
  readonly isRemoved: boolean;
  /** True if the last leader reached its home at none of this node's addresses. */
  readonly hasOtherHome: boolean;
  /** True if `cluster recover --old-home` has closed the log in this node's home. */
  readonly hasMoved: boolean;
  /** True if the directory has seen neither a leader of this group nor a node of any other. */
  readonly isBlank: boolean;
  /** True if this is a further group of a cluster that has `cluster-enabled no`. */
  readonly isBesideStandalone: boolean;
}

/** The slots that a group has published in the directory. */
export interface SlotClaim {
  readonly group: number;
  /** One byte per slot, which is 1 if the group owns it. */
  readonly slots: Uint8Array;
  /** True if the group's log has been stopped since, so that it must claim its slots again. */
  readonly awaitsRecovery: boolean;
}

export type ClosingReason = "move" | "removal";

/** The keys of any group in one shared storage, as seen by somebody who is not its member. */
export interface GroupHome {
  /**
   * @returns the unverified document, and the reason of an earlier `close`.
   * @throws LOG_UNREACHABLE, LOG_ACCESS_DENIED, like the other methods.
   */
  inspect(): Promise<{
    readonly document: Buffer | null;
    readonly closedFor: ClosingReason | null;
  }>;
  /**
   * Waits until every leader lease has expired, and then prevents all nodes from leading.
   * @param document - The result of `inspect`.
   * @throws HOME_IN_USE if a node is running there.
   */
  close(document: Buffer, reason: ClosingReason): Promise<void>;
  /** The last entry of a closed log, or null if it has none. */
  lastEntry(): Promise<{ readonly index: number; readonly entry: Buffer } | null>;
}

export interface GroupDirectory {
  /** False if the node uses its home as the directory. */
  readonly isSeparate: boolean;
  /** DIRECTORY_UNREACHABLE, DIRECTORY_CONFLICT or DIRECTORY_INCOMPLETE; null if all is well. */
  readonly problem: StrongroomError | null;
  /** This group's document in the directory, as of the last copy. */
  readonly document: Buffer | null;
  /** True if the directory showed this group as removed at the last copy. Not authenticated. */
  readonly isMarkedRemoved: boolean;
  /** Copies now. Resolves after an attempt that started after the call, even if that failed. */
  copy(): Promise<void>;
  /** @throws DIRECTORY_UNREACHABLE, LOG_UNREACHABLE, LOG_ACCESS_DENIED, like the next four. */
  inspect(): Promise<DirectoryCondition>;
  /** The groups that have ever published their slots, including removed ones. */
  groupNumbers(): Promise<number[]>;
  /**
   * Publishes this group's slots while it has no leader.
   * @param choose - Gets the claims of all groups except removed ones, and returns the slots.
   * @returns false if a claim has changed in the meantime, in which case the caller must try again.
   */
  claimSlots(choose: (claims: readonly SlotClaim[]) => string): Promise<boolean>;
  /**
   * Records `--groups` unless the directory already has a number.
   * @returns the number in the directory, or 0 if it is malformed.
   */
  recordCount(): Promise<number>;
  /** Prevents a recovery of a removed group, whose slots belong to another group by now. */
  markRemoved(group: number): Promise<void>;
  /** The keys that another group has in this node's home. */
  sharedHome(group: number): GroupHome;
  /** Queries the health of the directory's servers. Takes at most a few seconds. */
  examine(): Promise<Omit<StorageReport, "copies">>;
}
