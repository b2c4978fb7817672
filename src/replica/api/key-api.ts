/**
 * The key operations of a running node. The admin service and the command line use this interface.
 *
 * An operation that changes keys is a log entry. The node verifies it before it proposes it, and
 * the result is the index at which it was applied. An operation on this node's files only (rewrite,
 * resync) is durable in the node's store. Each operation carries a request id. A repeated request
 * id returns the first result, even after a restart.
 * @module
 */

import type { KekHealth } from "../../crypto/kek/health.ts";
import type { KeyPurpose } from "../../crypto/keystore.ts";

export type { KeyPurpose };

/**
 * `clear` is key 0, which stands for the unencrypted records written before the storage cutover.
 */
type KeyViewState = "active" | "decrypt-only" | "fenced" | "retired" | "clear";

/** A permanent identifier for an operation, consisting of 16 random bytes as 32 hex digits. */
export type RequestId = string;

export interface Applied {
  /** Index of the entry that made the change, now or in an earlier request. */
  readonly appliedIndex: number;
  /** False if an earlier request had already made the change. */
  readonly changed: boolean;
}

export interface KeyInfo {
  /** The key id, or 0 if the data is unencrypted. */
  readonly id: number;
  readonly purpose: KeyPurpose;
  readonly state: KeyViewState;
  /** Bytes on disk that are sealed under this key: store records or log entries. */
  readonly bytes: number;
  readonly records: number;
  readonly kekIds: readonly string[];
  /** Milliseconds since 1970, or 0 if unknown. For diagnostics only. */
  readonly createdMs: number;
  readonly createdIndex: number;
  readonly activatedIndex: number;
  /** Envelopes that can still be sealed under the current subkeys before a rotation is forced. */
  readonly writesLeft: number;
}

export type KekInfo = KekHealth;

export interface WriterInfo {
  readonly keyId: number;
  readonly node16: number;
  readonly fullNodeId: string;
  readonly firstSeen: number;
  readonly lastSeen: number;
  readonly session: string;
  readonly open: boolean;
}

/** Describes this node's capabilities. */
export interface Capability {
  readonly encryptionCapable: boolean;
  readonly encryption: "on" | "off";
  readonly kekConfigured: boolean;
  readonly sidecarPresent: boolean;
  readonly sidecarUsable: boolean;
  readonly build: string;
  readonly nodeId: string;
  readonly fullNodeId: string;
  /** Local epoch of each key that this node has used for writing, by key id. */
  readonly localEpochs: Readonly<Record<string, number>>;
}

export interface KeyringInfo {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly bootstrapped: boolean;
  readonly active: Readonly<Record<KeyPurpose, number>>;
  /** The index from which the store or the log is encrypted, or 0 if it is not encrypted. */
  readonly storageCutover: number;
  readonly logCutover: number;
  readonly appliedIndex: number;
  readonly durableIndex: number;
  readonly keys: readonly KeyInfo[];
  readonly keks: readonly KekInfo[];
  /** Ids of the KEKs that the next start would open. `keks` omits removed KEKs. */
  readonly configuredKekIds: readonly string[];
  /** Those of `keks` that were removed, and that a start or a reload has opened again. */
  readonly removedKekIds?: readonly string[];
  readonly writers: readonly WriterInfo[];
  readonly rewrites: readonly RewriteInfo[];
  readonly state: "serving" | "halted" | "stopping";
  readonly haltReason: string;
}

export interface KeyEvent {
  readonly index: number;
  /** The proposer's clock, in milliseconds since 1970; 0 if unknown. */
  readonly timeMs: number;
  readonly proposer: string;
  /**
   * The kind of change, such as bootstrap, add, activate, rewrap, fence, retire, enable-storage,
   * enable-log or skip.
   */
  readonly kind: string;
  readonly keyId: number;
  readonly purpose: KeyPurpose | "";
  /** For example, KEK ids or the reason for a skip. Contains no secrets. */
  readonly detail: string;
}

export interface RewriteInfo {
  readonly keyId: number;
  readonly state: "running" | "paused" | "done" | "cancelled";
  readonly bytesTotal: number;
  readonly bytesDone: number;
  readonly recordsDone: number;
  /** The rate limit, or 0 if there is none. */
  readonly bytesPerSecond: number;
  /** The average over the last few seconds. */
  readonly currentBytesPerSecond: number;
  /** In milliseconds, or -1 if unknown. */
  readonly etaMs: number;
}

export interface ProofCount {
  /**
   * For example "store segment", "log entry", "hint", "wrap in sidecar" or "wrap in control
   * records".
   */
  readonly surface: string;
  readonly count: number;
  readonly bytes: number;
  /** Up to 100 file names. They are numbers and contain no user data. */
  readonly files: readonly string[];
}

export interface Proof {
  readonly keyId: number;
  readonly purpose: KeyPurpose;
  readonly state: KeyViewState;
  /**
   * True if no remaining data is sealed under the key. For a retired key, no wrapped key may remain
   * either. An active key is never clean, and neither is a key that the backup holds.
   */
  readonly clean: boolean;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly appliedIndex: number;
  readonly timeMs: number;
  readonly counted: readonly ProofCount[];
  /**
   * Locations outside the node that may hold wrapped copies of the key and that the node cannot
   * examine.
   */
  readonly unchecked: readonly string[];
  readonly filesExamined: number;
  /** Id of the log DEK that signs the proof, and HMAC-SHA-256 over the other fields. */
  readonly macKeyId: number;
  readonly mac: string;
}

/** The state of the re-encryption at the time of the reply. */
export type RewriteChanged = Applied & RewriteInfo;

/** The state of the backup after pruning. */
export interface Pruned {
  /** The earliest time that can still be restored, in milliseconds since 1970. */
  readonly oldestMs: number;
  readonly bases: number;
  /** False if the node is still deleting objects. Their keys are already gone. */
  readonly isComplete: boolean;
}

export interface ResyncReport {
  /** One line per step, in the order of execution. Empty if there is nothing to do. */
  readonly steps: readonly string[];
  readonly done: boolean;
}

export interface KeyOperations {
  capability(): Capability;
  keyring(): KeyringInfo;
  /** Ordered from oldest to newest. */
  history(): readonly KeyEvent[];
  /**
   * Checks every KEK immediately. Reads and writes never depend on this.
   * @param scope - By default, successive calls take turns among the replaced keys.
   */
  probeKeks(scope?: "all" | "sample"): Promise<readonly KekInfo[]>;
  /** Rejects if the directory of the keyring file is not writable. */
  probeKeyringFile(): Promise<void>;
  /**
   * Accepts the KEK specs from a reloaded configuration. Only these KEKs can be added.
   * @throws KEK_NOT_CONFIGURED, KEK_SPEC_INVALID, KEK_PERMISSIONS, in which case nothing has
   *   changed.
   */
  configureKeks(specs: readonly string[]): Promise<void>;

  /** Creates the first keys of an unencrypted database. Nothing is sealed under them yet. */
  bootstrap(request: RequestId): Promise<Applied>;
  enableStorage(request: RequestId): Promise<Applied>;
  enableLog(request: RequestId): Promise<Applied>;
  /**
   * Creates and activates a new key. Every KEK of the active key wraps the new key.
   * @param ifActive - The key to replace, or 0 for any key. If a different key is active, the
   *   rotation is considered done.
   * @param without - Ids of KEKs that need not wrap the new key. The history records them.
   * @throws KEK_NEEDED.
   */
  rotate(
    request: RequestId,
    purpose: Exclude<KeyPurpose, "index">,
    ifActive: number,
    without?: readonly string[],
  ): Promise<Applied & { readonly keyId: number }>;
  /**
   * Starts a new incarnation of this node under the active keys, with new epochs, salts and
   * session.
   */
  registerWriter(request: RequestId): Promise<Applied>;
  /**
   * Wraps every DEK under this additional KEK, and verifies each wrapped key.
   * @param kek - Spec or id of a KEK in the configuration.
   * @throws KEK_NOT_ALLOWED.
   */
  addKek(request: RequestId, kek: string): Promise<Applied & { readonly kekId: string }>;
  /**
   * Refuses to remove the last KEK that this node can use.
   * @param ignoreBackup - Remove it even if the backup may need it.
   * @throws KEY_LAST_WRAP, BACKUP_NEEDS_KEK.
   */
  removeKek(request: RequestId, kekId: string, ignoreBackup?: boolean): Promise<Applied>;
  /** @param by - Spec or id, as for `addKek`. */
  replaceKek(
    request: RequestId,
    kekId: string,
    by: string,
    ignoreBackup?: boolean,
  ): Promise<Applied & { readonly kekId: string }>;
  fence(request: RequestId, keyId: number): Promise<Applied>;
  /** Fences the key first if necessary. Refused while any data is sealed under the key. */
  retire(request: RequestId, keyId: number): Promise<Applied>;
  /** Raises the feature level. Refused unless every node of the group supports it. */
  raiseLevel(request: RequestId, level: number): Promise<Applied>;
  /** @param scope - `files` excludes the backup, which is the same for all nodes of a group. */
  proof(keyId: number, scope?: "files"): Promise<Proof>;
  /** See `GroupBackup.prune`. @throws BACKUP_NOT_CONFIGURED. */
  pruneBackup(beforeMs: number): Promise<Applied & Pruned>;
  /** Skips the entry at which the node halted. Refused on a node that is not halted. */
  skip(request: RequestId, index: number, reason: string): Promise<Applied>;

  /** Copies all records under the key to the active key. A rate of 0 disables throttling. */
  startRewrite(request: RequestId, keyId: number, bytesPerSecond: number): Promise<RewriteChanged>;
  pauseRewrite(request: RequestId, keyId: number): Promise<RewriteChanged>;
  resumeRewrite(request: RequestId, keyId: number): Promise<RewriteChanged>;
  throttleRewrite(
    request: RequestId,
    keyId: number,
    bytesPerSecond: number,
  ): Promise<RewriteChanged>;
  cancelRewrite(request: RequestId, keyId: number): Promise<RewriteChanged>;
  rewrite(keyId: number): RewriteInfo | null;

  /**
   * Lists the differences between the keyring file and the store. With `apply`, also repairs them.
   */
  resync(request: RequestId, apply: boolean): Promise<Applied & ResyncReport>;
}

/** What to do about a configured KEK that does not wrap every key. */
export function missingWrapsRemedy(kekId: string, removedKekIds: readonly string[] = []): string {
  return removedKekIds.includes(kekId)
    ? "it was removed, so delete it from the configuration once the removal has succeeded. " +
        "Add it again only if it has not leaked"
    : `run keys rewrap --add ${kekId}`;
}
