/**
 * The in-memory representation of the keyring file. See docs/formats/keyring-file.md.
 * @module
 */
import type { KeyId } from "../base/brand.ts";
import type { Random } from "../base/ports.ts";
import { noLogDigest } from "../formats/codec/log-entry.ts";
import type { Purpose, WrappedKey } from "../formats/codec/wrapped-keys.ts";
import type { KeyState } from "./state.ts";

export interface KeyringFileKey {
  readonly purpose: Purpose;
  readonly wrappedKeys: readonly WrappedKey[];
  /**
   * Index of the entry that added the key, 0 while the bootstrap is pending. If it is 0 or 1 for
   * the index key, the database was never unencrypted.
   */
  readonly created: number;
  /** The node's last epoch under the key, including a planned one. Durable before it is used. */
  readonly localEpoch: number;
  readonly state: KeyState;
}

export interface KeyringFileDocument {
  readonly nodeId: string;
  readonly cluster: Buffer;
  /** The last log entry that changed this keyring; 0 while the bootstrap is pending. */
  readonly appliedIndex: number;
  /** Digest of the log before that entry. It binds the keys to one history. */
  readonly logDigest: Uint8Array;
  /** Counts the recoveries of the group's log. It is not part of the replicated state. */
  readonly generation: number;
  /**
   * Distinguishes a group from its copies, which share its cluster id: 32 random hex digits,
   * generated when the group is founded, restored or attached. Empty for a single node, or if
   * unknown.
   */
  readonly historyId: string;
  /** The history id of the copy whose place this one has taken in a recovery, if any. */
  readonly replaces?: string | undefined;
  /**
   * The active peer key of the data that `--replace-group` has replaced. Other groups remember it,
   * and accept only a key with a higher id.
   */
  readonly replacedPeerKey?: number | undefined;
  /**
   * After `cluster recover --give-up-slots`: "INDEX SLOTS", the last entry before that recovery and
   * the slots that other groups own. No node serves them, and the first leader records their loss.
   */
  readonly givenUpSlots?: string | undefined;
  /**
   * The number of groups among which the slots were divided when this group was founded. Absent
   * for a single node, and for a restored or attached group.
   */
  readonly groups?: number | undefined;
  /**
   * A single node's log is durable at least up to this entry, so a shorter log is an old copy.
   * Absent in a cluster, or if unknown.
   */
  readonly durableIndex?: number | undefined;
  readonly featureLevel: number;
  readonly storageCutover: number;
  readonly logCutover: number;
  readonly keys: ReadonlyMap<number, KeyringFileKey>;
  /** With encryption off: the index key, and the last epoch of this node in the unencrypted log. */
  readonly clear: {
    readonly keyId: KeyId;
    readonly raw: Buffer;
    readonly localEpoch: number;
  } | null;
}

/** The generation of a new cluster. A single node has generation 0. */
export const firstGeneration = 1;

export const newHistoryId = (random: Random): string => random.public(16).toString("hex");

/** True if both ids are known and belong to different copies of a database. */
export const historiesDiffer = (one: string, other: string): boolean =>
  one !== "" && other !== "" && one !== other;

/** The initial values for a document whose first log entry is still pending. */
export const beforeFirstEntry = {
  appliedIndex: 0,
  logDigest: noLogDigest,
  generation: 0,
  historyId: "",
  featureLevel: 1,
  storageCutover: 0,
  logCutover: 0,
} as const;

export interface KeyringFileMac {
  readonly keyId: KeyId;
  /** 64 hexadecimal digits. */
  readonly hmac: string;
}

export interface ReadKeyringFile {
  readonly document: KeyringFileDocument;
  /**
   * Null if encryption is off. The MAC is not verified yet, because its key must be unwrapped
   * first.
   */
  readonly mac: KeyringFileMac | null;
}

/** True if the database was never unencrypted: its first entry adds the keys, or will do so. */
export function bornEncrypted(document: KeyringFileDocument): boolean {
  const { keys, clear } = document;
  return (
    clear === null &&
    [...keys.values()].every(({ purpose, created }) => purpose !== "index" || created <= 1)
  );
}

/** The last cutover of a migration to encryption; 0 if there was none. */
export function migratedAt(document: KeyringFileDocument): number {
  return bornEncrypted(document) ? 0 : Math.max(document.storageCutover, document.logCutover);
}

/** Id of the active key of a purpose, 0 if there is none. */
export function activeKey(document: KeyringFileDocument, purpose: Purpose): number {
  for (const [id, key] of document.keys)
    if (key.purpose === purpose && key.state === "active") return id;
  return 0;
}
