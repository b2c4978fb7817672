/**
 * The continuous backup of a group, as seen by key operations, erasure and the admin service.
 * `backup/write/writer.ts` implements it, and it is available as `Replica.backup` while the node is
 * serving.
 * @module
 */
import type { KekProvider } from "../../crypto/kek/provider.ts";
import type { BasePlace } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import type { ProofCount, Pruned } from "./key-api.ts";

export interface BackupStatus {
  /** The directory, or `s3://BUCKET/PATH`. */
  readonly destination: string;
  /**
   * `standby`: another node is the leader. `starting`: the timeline has no base yet, or its head is
   * not known. `gap`: entries are missing, and the base after them is not complete. `degraded`: one
   * of the database's KEKs cannot open the newest records.
   */
  readonly state: "standby" | "starting" | "current" | "gap" | "degraded";
  /** The timeline id as 32 hex digits. Empty until the first timeline is created. */
  readonly timeline: string;
  /** The newest record as `NUMBER:DIGEST`, for `backup restore --expect`; empty if unknown. */
  readonly head: string;
  /** The last entry that has been uploaded to the destination. */
  readonly shippedIndex: number;
  /**
   * Age of the oldest write that a restore with any one KEK would miss, in milliseconds; 0 if there
   * is none.
   */
  readonly lagMs: number;
  /** The earliest and latest restorable times, in milliseconds since 1970; 0 if there are none. */
  readonly oldestMs: number;
  readonly newestMs: number;
  /** Time of the newest base backup; 0 if there is none. */
  readonly baseMs: number;
  readonly bases: number;
  /** Bytes that the current base backup still has to upload. */
  readonly baseBytesLeft: number;
  /** Bytes of the log and of linked files that this node keeps only for the backup. */
  readonly heldBytes: number;
  /** Counters since this node started. */
  readonly uploadedBytes: number;
  readonly failures: number;
  readonly gaps: number;
  /** Time of the last successful drill with this state directory; 0 if there was none. */
  readonly drillMs: number;
  /** The error that currently blocks uploads or base backups; empty if there is none. */
  readonly problem: string;
}

/** The locations at the destination from which data can still be decrypted. */
export interface Leftovers {
  readonly writerEpochs: readonly (TimelineName & { readonly writerEpoch: number })[];
  /** Names of deleted objects for which a versioned bucket keeps an old version. */
  readonly versions: readonly string[];
}

/**
 * Methods that write throw NODE_NOT_LEADER if this node is not the leader or loses its leadership.
 */
export interface GroupBackup {
  readonly objects: ObjectStore;
  /** The period of `--backup-keep`, in milliseconds. */
  readonly keepMs: number;
  /** True while this node is the leader, but cannot upload entries yet or any longer. */
  readonly isFailing: boolean;
  /** Resolves once a restore will be able to reach the current time, or after 2 s. */
  begun(): Promise<void>;
  /** Answered from memory. A follower knows only the destination and the timeline. */
  status(): BackupStatus;
  /**
   * Supplies the erasures that each base backup lists. Called when the base's record is written.
   */
  readonly erasures: () => readonly Uint8Array[];
  /**
   * Takes a base backup with everything that was applied before the call, under a new writer epoch.
   * Resolves once it is at the destination, with all its parts and all entries up to it.
   * @throws DESTINATION_*, KEK_* or BACKUP_* once uploads have failed for several seconds. The base
   *   backup continues, and the call may be retried.
   */
  takeBase(): Promise<BasePlace>;
  /**
   * Takes a base backup, then deletes everything that is not needed to restore to `beforeMs` or
   * later.
   * @param beforeMs - Milliseconds since 1970. The `timeMs` of a base deletes everything before
   *   that base. Infinity keeps only the new base.
   * @throws the same errors as `takeBase`.
   */
  prune(beforeMs: number): Promise<Pruned>;
  /**
   * Lists the locations that hold the key, for use in a proof: the writer epochs of all of this
   * database's timelines, and old object versions. A destination that cannot be examined also
   * counts. Works on any node.
   */
  surfaces(keyId: number): Promise<ProofCount[]>;
  /**
   * The writer epochs that hold one of these keys, and all writer epochs of the database's other
   * timelines.
   * @throws DESTINATION_*.
   */
  leftovers(keyIds: readonly number[]): Promise<Leftovers>;
  /**
   * Reports who owns the timeline, and whether a node is still writing to it. @throws
   * DESTINATION_*, KEK_*.
   */
  describe(name: TimelineName): Promise<{ readonly text: string; readonly isLive: boolean }>;
  /**
   * Uploads the applied entries before this node resigns, because there may be no successor. Waits
   * only briefly.
   */
  handOver(): Promise<void>;
  /**
   * Like `handOver`, for a node that is stopping. Waits up to 8 s, and raises an alarm if writes
   * are still missing. A leader refuses writes afterwards, so it must resign or close.
   */
  finish(): Promise<void>;
  /** Like `finish`, for a single node whose process is about to end, but may still continue. */
  catchUp(): Promise<void>;
  /** Downloads and decrypts a base. @throws BACKUP_OBJECT_*, DESTINATION_*, KEK_*. */
  readBack(base: BasePlace): Promise<void>;
  /**
   * Allows the log to delete its current entries. Waits up to 10 s for uploads, then proceeds even
   * if that leaves a gap.
   */
  releaseFiles(): Promise<void>;
  /** Removes the hard links of a base backup in progress, which restarts with the current files. */
  releaseLinks(): Promise<void>;
  /**
   * Starts a base backup. Waits up to 2 s until its state is chosen, but does not wait for the
   * uploads.
   */
  requestBase(): Promise<void>;
  /**
   * Must be called before a KEK is removed from the keyring. Wraps this timeline's backup keys
   * under the remaining KEKs, and verifies that each of them can be unwrapped.
   * @throws BACKUP_NEEDS_KEK if another timeline opens only with that KEK; DESTINATION_*, KEK_*.
   */
  prepareRemoval(kekId: string, keks: readonly KekProvider[]): Promise<void>;
  /**
   * Call after the KEKs have changed. Starts a new backup key, adds the missing wrapped keys, and
   * deletes those of removed KEKs. After a failure, the node keeps trying in the background.
   * @param renewed - The id of a KEK whose wrapped keys are replaced with fresh ones.
   * @throws DESTINATION_*, KEK_*.
   */
  followKeyring(renewed?: string): Promise<void>;
  /** Resolves once a new writer epoch is in the group's row. @throws the reason why it is not. */
  beginWriterEpoch(): Promise<void>;
}
