/**
 * The continuous backup of a group, as key operations, erasure and the admin service see it.
 * `backup/write/writer.ts` implements it, and `Replica.backup` has it while the node serves.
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
   * `standby`: another node leads. `starting`: the timeline has no base yet, or its head is not
   * known. `gap`: entries are missing, and the base after them is not complete.
   */
  readonly state: "standby" | "starting" | "current" | "gap";
  /** 32 hex digits; empty before the first one. */
  readonly timeline: string;
  /** The newest record as `NUMBER:DIGEST`, for `backup restore --expect`; empty if unknown. */
  readonly head: string;
  /** The last entry at the destination. */
  readonly shippedIndex: number;
  /** Age of the oldest write that a restore would lack, in milliseconds; 0: there is none. */
  readonly lagMs: number;
  /** The first and the last time that can be restored, in milliseconds since 1970; 0: none. */
  readonly oldestMs: number;
  readonly newestMs: number;
  /** Time of the newest base; 0: none. */
  readonly baseMs: number;
  readonly bases: number;
  /** Bytes that the present base still has to upload. */
  readonly baseBytesLeft: number;
  /** Bytes of the log and of linked files that this node keeps only for the backup. */
  readonly heldBytes: number;
  /** Counters since the start of this node. */
  readonly uploadedBytes: number;
  readonly failures: number;
  readonly gaps: number;
  /** Time of the last successful drill with this state directory; 0: none. */
  readonly drillMs: number;
  /** The error that stops uploads or bases now; empty if there is none. */
  readonly problem: string;
}

/** The places at the destination from which data can still be decrypted. */
export interface Leftovers {
  readonly writerEpochs: readonly (TimelineName & { readonly writerEpoch: number })[];
  /** Names of deleted objects of which a versioned bucket keeps an old version. */
  readonly versions: readonly string[];
}

/** Calls that write throw NODE_NOT_LEADER unless this node leads, also if it ceases to. */
export interface GroupBackup {
  readonly objects: ObjectStore;
  /** The period of `--backup-keep`, in milliseconds. */
  readonly keepMs: number;
  /** Resolves once a restore will be able to reach the present time, or after 2 s. */
  begun(): Promise<void>;
  /** From memory. Only the leader knows more than the destination and the timeline. */
  status(): BackupStatus;
  /** The source of the erasures that each base lists. It is called for the base's record. */
  erasures: () => readonly Uint8Array[];
  /**
   * Takes a base with everything that was applied before the call, under a new writer epoch.
   * Resolves once it is at the destination, with all its parts and all entries up to it.
   * @throws DESTINATION_*, KEK_* or BACKUP_* once uploads have failed for some seconds. The node
   *   goes on with the base, and the call may be repeated.
   */
  takeBase(): Promise<BasePlace>;
  /**
   * Takes a base, then deletes all that no restore to `beforeMs` or a later time needs.
   * @param beforeMs - Milliseconds since 1970. The `timeMs` of a base deletes everything before
   *   that base. Infinity keeps only the new base.
   * @throws as `takeBase`.
   */
  prune(beforeMs: number): Promise<Pruned>;
  /**
   * The surfaces of a proof: the writer epochs of all timelines of this database, and the old
   * versions of objects, that hold the key. A destination that cannot be examined counts, too. Any
   * node can.
   */
  surfaces(keyId: number): Promise<ProofCount[]>;
  /**
   * The writer epochs that hold one of these keys, and all writer epochs of the database's other
   * timelines.
   * @throws DESTINATION_*.
   */
  leftovers(keyIds: readonly number[]): Promise<Leftovers>;
  /**
   * Says whose timeline it is, and whether a node still writes it. @throws DESTINATION_*, KEK_*.
   */
  describe(name: TimelineName): Promise<{ readonly text: string; readonly isLive: boolean }>;
  /**
   * Uploads the applied entries before this node ceases to lead, because no other node may follow.
   * Waits only briefly.
   */
  handOver(): Promise<void>;
  /**
   * The same for a node that stops. It waits up to 8 s, and raises an alarm if writes are missing
   * then. A leader refuses writes afterwards, so it must resign or close.
   */
  finish(): Promise<void>;
  /** Downloads and decrypts a base. @throws BACKUP_OBJECT_*, DESTINATION_*, KEK_*. */
  readBack(base: BasePlace): Promise<void>;
  /** Lets the log delete its present entries. Waits up to 10 s for uploads, then risks a gap. */
  releaseFiles(): Promise<void>;
  /** Removes the links of a base that is in progress. The base begins again with today's files. */
  releaseLinks(): Promise<void>;
  /** Begins a base. Waits at most 2 s until it has chosen its state, and not for its uploads. */
  requestBase(): Promise<void>;
  /**
   * Call it before a KEK leaves the keyring. Wraps the backup keys of this timeline under the KEKs
   * that stay, and opens each of these wrapped keys.
   * @throws BACKUP_NEEDS_KEK if another timeline opens only with that KEK; DESTINATION_*, KEK_*.
   */
  prepareRemoval(kekId: string, keks: readonly KekProvider[]): Promise<void>;
  /**
   * Call it after a change of KEKs. Begins a new backup key, adds the missing wrapped keys, and
   * deletes those of removed KEKs. After a failure the node goes on with it.
   * @param renewed - The id of a KEK whose wraps are replaced by fresh ones.
   * @throws DESTINATION_*, KEK_*.
   */
  followKeyring(renewed?: string): Promise<void>;
}
