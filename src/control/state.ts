/**
 * The replicated control state of a cluster: keyring, writer registry, sessions, cutovers. It is
 * the same on every node after the same entries. apply.ts changes it, admit.ts reads it for every
 * batch, and records.ts stores it. Hazard: redundant variables can contradict each other. Therefore
 * "active" exists only as the state of a key, and "enabled" only as a cutover index. See
 * docs/formats/control-records.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import type {
  Epoch,
  FullNodeId,
  GroupId,
  KeyId,
  LogIndex,
  NodeId16,
  SessionId,
} from "../base/brand.ts";
import { noLogDigest } from "../formats/codec/log-entry.ts";
import type { Purpose, WrappedKey } from "../formats/codec/wrapped-keys.ts";
import { History } from "./history.ts";
import { SessionStarts } from "./positions.ts";

/** `decrypt-only`: not active yet, or no longer. `fenced`: no entry may use the key. */
export type KeyState = "active" | "decrypt-only" | "fenced" | "retired";

export interface KeyRow {
  readonly id: KeyId;
  readonly purpose: Purpose;
  /** Empty once retired. */
  wrappedKeys: readonly WrappedKey[];
  state: KeyState;
  /** Index of the entry that added the key. */
  readonly created: LogIndex;
  /** Index of the entry that activated the key, 0 if none has. */
  activated: number;
  /** Times according to the proposers' clocks, in milliseconds since 1970; 0 if unknown. */
  readonly createdMs: number;
  activatedMs: number;
}

/** A row of the writer registry: this node was registered under this DEK. */
export interface WriterRow {
  readonly dek: number;
  readonly node16: NodeId16;
  readonly fullNodeId: FullNodeId;
  readonly firstSeen: Epoch;
  readonly lastSeen: Epoch;
}

/** The latest incarnation of a node under a DEK. Under a log DEK (or 0) it is a session. */
export interface Incarnation {
  readonly dek: number;
  readonly node16: NodeId16;
  readonly epoch: Epoch;
  readonly salt: Buffer;
  readonly session: SessionId;
  /**
   * Sequence number of the last applied entry of this session, or 0 if the session has just been
   * opened.
   */
  lastSeq: number;
  /** False once a newer session of the node or a fence has closed it. */
  open: boolean;
  /** True if it has changed since the records were last collected. */
  dirty: boolean;
}

/** Functions and constants that the state needs. */
export interface ControlDeps {
  readonly sha256: (data: Uint8Array) => Buffer;
  readonly group: GroupId;
  /** The highest supported feature level. Defaults to the level of `thisBuild`. */
  readonly featureLevelMax?: number;
}

/** The key of a row in `writers` and `incarnations`, unique for (dek, node16). */
export function placeOf(dek: number, node16: number): number {
  return dek * 0x1_0000 + node16;
}

/** Other folders may read it. Only this folder changes it, except for `logDigest` and `starts`. */
export class ControlState {
  readonly deps: ControlDeps;
  /** 16 bytes; null until it is set by the first entry or by the caller. */
  cluster: Buffer | null = null;
  /**
   * Digest of the log up to the applied entry (`logDigestOf`). The apply loop sets it.
   * After a skipped entry, the operator's entry contains it.
   */
  logDigest: Uint8Array = noLogDigest;
  /** Where each log session began. The apply loop updates it for each entry. */
  readonly starts = new SessionStarts();
  readonly keys = new Map<number, KeyRow>();
  readonly writers = new Map<number, WriterRow>();
  readonly incarnations = new Map<number, Incarnation>();
  /** Sessions by id: the incarnations under log DEKs, and under 0 while the log is unencrypted. */
  readonly sessions = new Map<bigint, Incarnation>();
  /** The open session of each node, by full node id. */
  readonly current = new Map<bigint, Incarnation>();
  /** Entries after this index are sealed. 0 means that the envelope is off. */
  storageCutover = 0;
  logCutover = 0;
  /** Index and SHA-256 of the bootstrap; 0 and empty before it. */
  bootstrapIndex = 0;
  bootstrapDigest: Buffer = Buffer.alloc(0);
  /** Index of the last entry that changed data of the keyring file. */
  keyringIndex = 0;
  /** Digest of the log before that entry. */
  keyringDigest: Uint8Array = noLogDigest;
  featureLevel = 1;
  /** With encryption off: id of the index key (0 otherwise), and its bytes if known. */
  clearIndexKeyId = 0;
  clearIndexKey: Buffer | null = null;
  /** The history of key changes and requests. */
  readonly history = new History();

  readonly touchedKeys = new Set<number>();
  readonly touchedWriters = new Set<number>();
  readonly touchedIncarnations = new Set<number>();
  readonly dirtyIncarnations: Incarnation[] = [];
  touchedCutovers = false;
  touchedMeta = false;

  constructor(deps: ControlDeps, cluster: Uint8Array | null = null) {
    this.deps = deps;
    if (cluster !== null) {
      assert(cluster.length === 16);
      this.cluster = Buffer.from(cluster);
    }
  }

  get bootstrapped(): boolean {
    return this.bootstrapIndex > 0;
  }

  /** True if the bootstrap enabled both envelopes, so nothing was ever written unencrypted. */
  get bornEncrypted(): boolean {
    return this.bootstrapped && this.storageCutover === this.bootstrapIndex;
  }

  /** The active key of a purpose, null before the bootstrap. */
  active(purpose: Purpose): KeyRow | null {
    for (const key of this.keys.values())
      if (key.purpose === purpose && key.state === "active") return key;
    return null;
  }

  /** True if the entry at `index` must be encrypted, which is the case after the cutover. */
  logSealedAt(index: number): boolean {
    return this.logCutover > 0 && index > this.logCutover;
  }

  /** The registry row for a node under a DEK. */
  writer(dek: number, node16: number): WriterRow | null {
    return this.writers.get(placeOf(dek, node16)) ?? null;
  }

  touchIncarnation(incarnation: Incarnation): void {
    if (incarnation.dirty) return;
    incarnation.dirty = true;
    this.dirtyIncarnations.push(incarnation);
  }
}
