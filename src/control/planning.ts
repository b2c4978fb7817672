/**
 * Plans the key entries that a node proposes: the first keys, a new incarnation, a rotation. A plan
 * generates the random values, and says what must be durable first. Hazard: an epoch or salt that
 * is used twice repeats nonces. Each plan therefore uses an epoch higher than any in the keyring
 * file and the registry, as long as one is left, and always a new random salt. See
 * docs/formats/envelope.md.
 * @module
 */
import { assert } from "../base/assert.ts";
import type { Epoch, FullNodeId, KeyId, NodeId16, SessionId } from "../base/brand.ts";
import { fnv1a64 } from "../base/bytes.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Random } from "../base/ports.ts";
import {
  epochMax,
  node16Of,
  type Registration,
  saltBytes,
  sessionIdOf,
} from "../formats/codec/registration.ts";
import { type Purpose, purposes } from "../formats/codec/wrapped-keys.ts";
import { type Kek, newDek, type RawDek, wrapDek } from "./deks.ts";
import {
  activeKey,
  beforeFirstEntry,
  type KeyringFileDocument,
  type KeyringFileKey,
} from "./document.ts";
import { mayRepeat } from "./registry.ts";
import type { ControlState } from "./state.ts";

/**
 * Epoch at which the node rotates the key, both at startup and while serving. 1024 epochs remain at
 * that point.
 */
export const epochRotateAt = epochMax - 1024 + 1;

export interface NodeIdentity {
  readonly id: string;
  readonly fullNodeId: FullNodeId;
  readonly node16: NodeId16;
}

/** Full node id: FNV-1a-64 of the id's UTF-8 bytes. */
export function identityOf(id: string): NodeIdentity {
  const fullNodeId = fnv1a64(Buffer.from(id, "utf8")) as FullNodeId;
  return { id, fullNodeId, node16: node16Of(fullNodeId) };
}

export interface FirstKeys {
  /** Must be durable as the keyring file before the bootstrap is proposed. */
  readonly document: KeyringFileDocument;
  /** For the keystore. Zero `raw` afterwards. Absent if encryption is off. */
  readonly deks: readonly RawDek[];
}

/**
 * Ids of the first keys. Peer keys are numbered separately, in a range that the other keys skip. A
 * keyring has fewer keys than that range has ids (`keysMax`).
 */
export const firstKeyIds = { storage: 1, log: 2, index: 3, peer: 5001 } as const;
const peerIds = 5000;

/** The purposes whose keys can be replaced. */
export type RotatedPurpose = Exclude<Purpose, "index">;

/** Creates the first keys of a new cluster, wrapped by every KEK. */
export async function planFirstKeys(with_: {
  readonly random: Random;
  readonly keks: readonly Kek[];
  readonly nodeId: string;
}): Promise<FirstKeys> {
  const cluster = with_.random.public(16);
  const keys = new Map<number, KeyringFileKey>();
  const deks: RawDek[] = [];
  try {
    for (const purpose of purposes) {
      const id = firstKeyIds[purpose] as KeyId;
      const { dek, wrappedKeys } = await newDek(purpose, id, cluster, with_.keks, with_.random);
      deks.push(dek);
      keys.set(id, { purpose, wrappedKeys, created: 0, localEpoch: 0, state: "active" });
    }
  } catch (error) {
    for (const { raw } of deks) raw.fill(0);
    throw error;
  }
  return { document: pendingDocument(with_.nodeId, cluster, keys, null), deks };
}

/** With encryption off: creates a cluster id and a plaintext index key. */
export function planClearStart(random: Random, nodeId: string): KeyringFileDocument {
  const clear = {
    keyId: firstKeyIds.index as KeyId,
    raw: random.secret(32, "unencrypted-index-key"),
    localEpoch: 0,
  };
  return pendingDocument(nodeId, random.public(16), new Map(), clear);
}

function pendingDocument(
  nodeId: string,
  cluster: Buffer,
  keys: Map<number, KeyringFileKey>,
  clear: KeyringFileDocument["clear"],
): KeyringFileDocument {
  return { nodeId, cluster, ...beforeFirstEntry, keys, clear };
}

export interface IncarnationPlan {
  readonly node: NodeIdentity;
  /** Must be durable in the keyring file before anything of this plan is proposed. */
  readonly epochs: ReadonlyMap<number, number>;
  readonly session: SessionId;
  /** Registration under the log DEK, or under 0 with encryption off. Opens `session`. */
  readonly log: Registration;
  /** Null if encryption is off. */
  readonly storage: Registration | null;
  /** Purposes with few epochs left. Rotate their keys once this incarnation is registered. */
  readonly rotateSoon: readonly RotatedPurpose[];
}

/**
 * Plans the next incarnation of this node under the active keys. Before the bootstrap the keys in
 * the keyring file are used.
 * @throws EPOCH_EXHAUSTED.
 */
export function planIncarnation(
  state: ControlState,
  document: KeyringFileDocument,
  random: Random,
): IncarnationPlan {
  const node = identityOf(document.nodeId);
  const clear = !state.bootstrapped && document.clear !== null;
  const pick = (purpose: Purpose): number =>
    clear ? 0 : (state.active(purpose)?.id ?? activeKey(document, purpose));
  const log = planRegistration(state, document, node, pick("log"), random);
  const storage = clear ? null : planRegistration(state, document, node, pick("storage"), random);
  const epochs = new Map<number, number>([[log.dek, log.epoch]]);
  if (storage !== null) epochs.set(storage.dek, storage.epoch);
  const rotateSoon: RotatedPurpose[] = [];
  if (!clear && log.epoch >= epochRotateAt) rotateSoon.push("log");
  if (storage !== null && storage.epoch >= epochRotateAt) rotateSoon.push("storage");
  const session = sessionIdOf(log.salt, state.deps.sha256);
  return { node, epochs, session, log, storage, rotateSoon };
}

function planRegistration(
  state: ControlState,
  document: KeyringFileDocument,
  node: NodeIdentity,
  dek: number,
  random: Random,
): Registration {
  const known = dek === 0 ? document.clear?.localEpoch : document.keys.get(dek)?.localEpoch;
  const row = state.writer(dek, node.node16);
  if (row !== null && row.fullNodeId !== node.fullNodeId)
    throw new StrongroomError("NODE_ID_COLLISION", `slot ${node.node16}, key ${dek}`);
  const last = Math.max(known ?? 0, row?.lastSeen ?? 0);
  const epoch = mayRepeat(state, last) ? last : last + 1;
  if (epoch > epochMax) throw new StrongroomError("EPOCH_EXHAUSTED", `key ${dek}`);
  const salt = random.public(saltBytes);
  return { dek, fullNodeId: node.fullNodeId, epoch: epoch as Epoch, salt };
}

interface RotationPlan {
  readonly purpose: Purpose;
  readonly keyId: KeyId;
  readonly previous: KeyId;
  /** For the keystore once the "add" entry is applied. Zero it afterwards. */
  readonly dek: RawDek;
  readonly add: {
    readonly kind: "add";
    readonly keyId: KeyId;
    readonly purpose: Purpose;
    readonly previous: KeyId;
    readonly wrappedKeys: readonly { readonly kekId: string; readonly bytes: Uint8Array }[];
  };
}

/**
 * First half of a rotation: creates a DEK with an id that was never used.
 * @param above - The new id also exceeds this one.
 * @throws the same errors as `wrapDek`.
 */
export async function planRotation(
  state: ControlState,
  purpose: RotatedPurpose,
  keks: readonly Kek[],
  random: Random,
  above = 0,
): Promise<RotationPlan> {
  const active = state.active(purpose);
  if (active === null || state.cluster === null)
    throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
  const alike = [...state.keys.values()].filter(
    (key) => (key.purpose === "peer") === (purpose === "peer"),
  );
  const next = Math.max(above, ...alike.map(({ id }) => id)) + 1;
  const keyId = (next === firstKeyIds.peer ? next + peerIds : next) as KeyId;
  const { dek, wrappedKeys } = await newDek(purpose, keyId, state.cluster, keks, random);
  const previous = active.id;
  return {
    purpose,
    keyId,
    previous,
    dek,
    add: { kind: "add", keyId, purpose, previous, wrappedKeys },
  };
}

/**
 * Finds a key that was added but never activated, so that an interrupted rotation resumes with it
 * and unused keys do not accumulate. Null if there is none that all of these KEKs wrap.
 */
export function pendingRotation(
  state: ControlState,
  purpose: RotatedPurpose,
  kekIds: readonly string[] = [],
): KeyId | null {
  for (const key of state.keys.values()) {
    if (key.purpose !== purpose || key.state !== "decrypt-only" || key.activated !== 0) continue;
    if (purpose === "peer" && key.id < (state.active(purpose)?.id ?? 0)) continue;
    if (kekIds.every((id) => key.wrappedKeys.some(({ kekId }) => kekId === id))) return key.id;
  }
  return null;
}

interface ActivationPlan {
  readonly epochs: ReadonlyMap<number, number>;
  readonly registration: Registration;
  /** For a log key: the session that the entry opens. It continues with seq 1. */
  readonly session: SessionId | null;
  readonly activate: {
    readonly kind: "activate";
    readonly keyId: KeyId;
    readonly purpose: Purpose;
    readonly previous: KeyId;
    readonly registrations: readonly Registration[];
  };
}

/** Second half of a rotation. `epochs` must be durable before the activation is proposed. */
export function planActivation(
  state: ControlState,
  document: KeyringFileDocument,
  keyId: KeyId,
  random: Random,
): ActivationPlan {
  const key = state.keys.get(keyId);
  assert(key !== undefined, "activation of a key that was not added");
  const active = state.active(key.purpose);
  assert(active !== null);
  const node = identityOf(document.nodeId);
  const registration = planRegistration(state, document, node, keyId, random);
  const session = key.purpose === "log" ? sessionIdOf(registration.salt, state.deps.sha256) : null;
  const { purpose } = key;
  const registrations = [registration];
  return {
    epochs: new Map([[keyId, registration.epoch]]),
    registration,
    session,
    activate: { kind: "activate", keyId, purpose, previous: active.id, registrations },
  };
}

/**
 * Plans the first keys of an unencrypted database: new storage, log and peer keys, and wrapped
 * copies of the current index key. The document is written only when the bootstrap is applied.
 */
export async function planMigration(
  state: ControlState,
  document: KeyringFileDocument,
  keks: readonly Kek[],
  random: Random,
): Promise<FirstKeys> {
  const { clear, cluster } = document;
  if (clear === null || state.bootstrapped)
    throw new StrongroomError("CONTROL_ALREADY_BOOTSTRAPPED");
  const keys = new Map<number, KeyringFileKey>();
  const deks: RawDek[] = [];
  const raw = Buffer.from(clear.raw);
  deks.push({ keyId: clear.keyId, purpose: "index", raw });
  try {
    for (const purpose of ["storage", "log", "peer"] as const) {
      const id = firstKeyIds[purpose] as KeyId;
      const { dek, wrappedKeys } = await newDek(purpose, id, cluster, keks, random);
      deks.push(dek);
      keys.set(id, { purpose, wrappedKeys, created: 0, localEpoch: 0, state: "active" });
    }
    const wrappedKeys = await wrapDek(deks[0]!, cluster, keks);
    keys.set(clear.keyId, {
      purpose: "index",
      wrappedKeys,
      created: 0,
      localEpoch: 0,
      state: "active",
    });
  } catch (error) {
    for (const dek of deks) dek.raw.fill(0);
    throw error;
  }
  return { document: pendingDocument(document.nodeId, cluster, keys, null), deks };
}
