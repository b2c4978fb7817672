/**
 * Rebuilds a lost keyring file from the store. The store's control records list every key along
 * with its wrapped copies, which the KEKs unwrap. The store is then opened with these keys and
 * every MAC is verified before open.ts writes the file. Until the first flush, the same data is
 * taken from the first log entry.
 *
 * Hazard: reusing an epoch, because the lost file held the epoch counters. The rebuild takes them
 * from the writer registry, which lists every incarnation that ever sealed anything, since a
 * registration is applied before anything is sealed under it. It adds a margin for incarnations
 * that were planned but never registered. Even a repeated epoch would not repeat a nonce, because
 * each incarnation and each segment has its own random salt and therefore its own subkey
 * (docs/formats/keyring-file.md). A cluster member registers before it has replayed the log, so it
 * starts without epochs, like a new directory, and the leader refuses those that are taken.
 * @module
 */

import { equalBytes } from "../base/bytes.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { type Kek, type WrappedDek, wrappedDeks } from "../control/deks.ts";
import {
  beforeFirstEntry,
  type KeyringFileDocument,
  type KeyringFileKey,
} from "../control/document.ts";
import type { Encryption } from "../control/guards.ts";
import { documentOf } from "../control/keyring-file.ts";
import { identityOf } from "../control/planning.ts";
import { planRebuild } from "../control/reconcile.ts";
import { fromRecords } from "../control/restore.ts";
import { controlRows } from "../control/row-text.ts";
import type { KekWaiting } from "../crypto/kek/kek-retry.ts";
import type { Keystore } from "../crypto/keystore.ts";
import { type Bootstrap, bootstrapIn, controlOpcodes } from "../formats/codec/control.ts";
import { decodeKeyChange, keyChangeIn } from "../formats/codec/key-change.ts";
import { entryHeaderBytes } from "../formats/codec/log-entry.ts";
import { epochMax } from "../formats/codec/registration.ts";
import { purposes } from "../formats/codec/wrapped-keys.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { keyringGroup } from "../replica/files/data-directory.ts";
import { readLocalRows } from "../replica/keystate/local-records.ts";
import { openSegmentLog, type SegmentLog } from "../storage/log/segments/open.ts";
import { clusterOfLog } from "../storage/log/segments/salvage.ts";
import {
  clusterOfStore,
  keysOfStore,
  salvageControls,
  wrappedKeysOfStore,
} from "../storage/store/segments/recovery/salvage.ts";
import { addKeys, unwrapInto } from "./data-keys.ts";

/** Margin for incarnations that consecutive failed starts planned but never registered. */
const epochJump = 16;
const noLog = { first: 1, last: 0 } as const;

interface RebuildInput {
  readonly disk: Disk;
  readonly dataDir: string;
  readonly primitives: Primitives;
  readonly keks: readonly Kek[];
  readonly waiting?: KekWaiting | undefined;
  readonly encryption: Encryption;
  /** Taken from the configuration and from an authentic but older keyring file. */
  readonly nodeId: string | null;
  readonly formerNodeId: string | null;
  /** The node that served the database, from the state directory. */
  readonly servedBy: string | null;
  readonly inCluster: boolean;
  /** True if nothing will be sealed under the node id. The id may then stay unknown. */
  readonly reading: boolean;
}

/**
 * Returns the document, and adds its keys to the keystore. Writes nothing. Verifies only that the
 * KEKs open the wrapped keys. The caller must open the store with the document, and compare the
 * two.
 * @throws SIDECAR_MISSING, NODE_ID_UNKNOWN, NODE_ID_CHANGED, CONTROL_RECORDS_DAMAGED, STORE_*,
 *   FILE_*, FORMAT_*, LOG_*, KEK_*, KEY_WRAP_DAMAGED, ENCRYPTION_*.
 */
export async function rebuildDocument(
  input: RebuildInput,
  keystore: Keystore,
): Promise<KeyringFileDocument> {
  await addManifestKeys(input, keystore);
  const document = plan(input, keystore);
  await unwrapInto(keystore, document, input);
  return document;
}

/**
 * Adds the keys that the store uses but does not list to the keystore: it switches to a new storage
 * key before the next flush records that key. The store's MACs verify these keys when it is opened,
 * and the replay adds them to the keyring file.
 * @param shared - The document of a member's group. A single node has the keys in its log.
 * @throws FILE_*, FORMAT_*, LOG_*, KEK_*, KEY_WRAP_DAMAGED.
 */
export async function addUnflushedKeys(
  input: RebuildInput,
  { cluster }: KeyringFileDocument,
  shared: KeyringFileDocument | null,
  keystore: Keystore,
): Promise<void> {
  const { store } = keyringGroup(input.dataDir);
  const missing = keysOfStore(input.disk, store).filter((keyId) => !keystore.has(keyId));
  if (missing.length === 0) return;
  const known = shared === null ? keysInLog(input) : wrappedDeks(shared.keys);
  const keys = missing.flatMap((id) => known.findLast(({ keyId }) => keyId === id) ?? []);
  await addKeys(keystore, keys, cluster, input);
}

function keysInLog(input: RebuildInput): WrappedDek[] {
  const log = openedLog(input);
  const keys: WrappedDek[] = [];
  for (const { entry } of log?.read(log.first, log.last) ?? []) {
    const change = keyChangeIn(entry);
    if (change !== null && "wrappedKeys" in change)
      keys.push({ keyId: change.keyId, purpose: "storage", wrappedKeys: change.wrappedKeys });
  }
  return keys;
}

/** The storage keys in a store's manifest, without which opaque segments cannot be read. */
export function manifestKeys(disk: Disk, store: string): WrappedDek[] {
  return [...wrappedKeysOfStore(disk, store)].map(
    ([keyId, wrappedKeys]) => ({ keyId, purpose: "storage", wrappedKeys }) as WrappedDek,
  );
}

async function addManifestKeys(input: RebuildInput, keystore: Keystore): Promise<void> {
  const { store } = keyringGroup(input.dataDir);
  const cluster = clusterOfStore(input.disk, store);
  const keys = manifestKeys(input.disk, store);
  if (cluster === null || keys.length === 0) return;
  if (input.encryption === "off") throw new StrongroomError("ENCRYPTION_OFF_OVER_SEALED");
  await addKeys(keystore, keys, cluster, input);
}

function plan(input: RebuildInput, keys: Keystore): KeyringFileDocument {
  const { disk, dataDir, primitives, encryption } = input;
  const { group, store } = keyringGroup(dataDir);
  const sha256 = (data: Uint8Array): Buffer => primitives.sha256(data);
  const salvaged = salvageControls({ disk, directory: store, primitives, keys }, group);
  const rows = controlRows(salvaged?.controls ?? []);
  const state = fromRecords(rows, { sha256, group });
  if (salvaged !== null && state.cluster !== null && !equalBytes(state.cluster, salvaged.cluster))
    throw new StrongroomError("STORE_FOREIGN", "its control records belong to another cluster");
  const local = readLocalRows(salvaged?.controls ?? []);
  const log = state.bootstrapped ? noLog : (openedLog(input) ?? noLog);
  if (planRebuild(state, log, encryption) === "log") return fromLog(input, local.nodeId);
  const wrote = (full: bigint): boolean =>
    [...state.writers.values()].some(({ fullNodeId }) => fullNodeId === full);
  const nodeId = nodeIdFor(input, local.nodeId, wrote);
  const { node16 } = identityOf(nodeId);
  const epochs = (keyId: number): number =>
    input.inCluster ? 0 : beyond(state.writer(keyId, node16)?.lastSeen ?? 0);
  const document = documentOf(state, nodeId, epochs);
  if (document === null) throw new StrongroomError("SIDECAR_MISSING");
  return document;
}

/** An epoch later than any planned epoch, or 0 if this node has never written under the key. */
function beyond(lastSeen: number): number {
  if (lastSeen === 0) return 0;
  return Math.max(lastSeen, Math.min(lastSeen + epochJump, epochMax - epochJump));
}

/**
 * Finds the node id. The store contains it, unless the store was written before that row existed.
 * In that case the configured id, or the id of the last node that served, is used if that node has
 * written to this store. A member prefers the id under which it last used the directory.
 */
function nodeIdFor(
  { nodeId, formerNodeId, servedBy, reading, inCluster }: RebuildInput,
  stored: string | null,
  wrote: (fullNodeId: bigint) => boolean,
): string {
  // A snapshot contains the id of the node that sent it, and may not know the receiver yet.
  const own = inCluster ? (formerNodeId ?? servedBy) : null;
  if (own !== null && own === (nodeId ?? own)) return own;
  const known = inCluster ? (formerNodeId ?? stored) : (stored ?? formerNodeId);
  if (known !== null && nodeId !== null && known !== nodeId)
    throw new StrongroomError("NODE_ID_CHANGED", `created by node ${known}`);
  const id = known ?? nodeId ?? servedBy;
  if (id === null && reading) return "";
  if (id === null) throw new StrongroomError("NODE_ID_UNKNOWN");
  if (wrote(identityOf(id).fullNodeId)) return id;
  if (known === null && nodeId === null) throw new StrongroomError("NODE_ID_UNKNOWN");
  throw new StrongroomError("NODE_ID_CHANGED", `node ${id} never wrote here`);
}

/** Opens the log read-only. A log does not modify its files until it is started. */
function openedLog({ disk, dataDir }: RebuildInput): SegmentLog | null {
  const { group, log: directory } = keyringGroup(dataDir);
  const cluster = clusterOfLog(disk, directory);
  if (cluster === null) return null;
  return openSegmentLog({ disk, directory, cluster, group, scheduler: systemScheduler });
}

/**
 * Rebuilds the document from the first log entry, which created the keys. The store is empty, so
 * the whole log will be replayed.
 */
function fromLog(input: RebuildInput, stored: string | null): KeyringFileDocument {
  const log = openedLog(input);
  const first = log === null ? undefined : [...log.read(log.first, log.first)][0];
  if (first === undefined) throw new StrongroomError("SIDECAR_MISSING");
  const bootstrap = bootstrapIn(first.entry);
  if (bootstrap !== null) {
    const { registrations, level: featureLevel = 1 } = bootstrap;
    const cluster = Buffer.from(bootstrap.cluster);
    const wrote = (full: bigint) => registrations.some(({ fullNodeId }) => fullNodeId === full);
    const nodeId = nodeIdFor(input, stored, wrote);
    const keys = keysOf(bootstrap);
    return { nodeId, cluster, ...beforeFirstEntry, featureLevel, keys, clear: null };
  }
  const isChange = first.entry[entryHeaderBytes] === controlOpcodes.keyChange;
  const change = isChange ? decodeKeyChange(first.entry.subarray(entryHeaderBytes + 1)) : null;
  if (change?.kind !== "clear-index-key") throw new StrongroomError("SIDECAR_MISSING");
  const { keyId, raw, registration, level: featureLevel = 1 } = change;
  const cluster = Buffer.from(change.cluster);
  const nodeId = nodeIdFor(input, stored, (full) => registration.fullNodeId === full);
  const clear = { keyId, raw: Buffer.from(raw), localEpoch: beyond(registration.epoch) };
  return { nodeId, cluster, ...beforeFirstEntry, featureLevel, keys: new Map(), clear };
}

function keysOf(bootstrap: Bootstrap): Map<number, KeyringFileKey> {
  const keys = new Map<number, KeyringFileKey>();
  for (const purpose of purposes) {
    const { keyId, wrappedKeys } = bootstrap[purpose];
    const registered = bootstrap.registrations.find(({ dek }) => dek === keyId);
    const localEpoch = beyond(registered?.epoch ?? 0);
    keys.set(keyId, { purpose, wrappedKeys, created: 0, localEpoch, state: "active" });
  }
  return keys;
}
