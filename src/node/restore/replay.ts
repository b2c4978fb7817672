/**
 * Builds the state at a cut in a new directory by writing the base backup and applying the entries
 * after it. The data keys come from the backup's writer epochs, so the KEKs from that time are not
 * needed. The entries go straight from the backup to the state machine and are flushed like a
 * follower's, which bounds memory. The directory's own log begins after them. See
 * docs/design/backup.md#restores.
 * @module
 */

import { writeBaseFiles } from "../../backup/read/base-files.ts";
import { addKeys, historyAfter, keysOfBase } from "../../backup/read/history.ts";
import { type BackupSource, checkSignal } from "../../backup/read/source.ts";
import type { Survey } from "../../backup/read/survey.ts";
import { assert } from "../../base/assert.ts";
import { equalBytes } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import {
  beforeFirstEntry,
  firstGeneration,
  type KeyringFileDocument,
  type KeyringFileKey,
} from "../../control/document.ts";
import { KeyringFileKeeper } from "../../control/keeper.ts";
import { macSource } from "../../control/macs.ts";
import { identityOf } from "../../control/planning.ts";
import type { KekSet } from "../../crypto/kek/kek-set.ts";
import { Keystore } from "../../crypto/keystore.ts";
import type { Base } from "../../formats/backup/content.ts";
import type { ShippedEntry } from "../../formats/backup/entries.ts";
import { keyChangeIn, type Skip } from "../../formats/codec/key-change.ts";
import { epochMax } from "../../formats/codec/registration.ts";
import { folders, keyringGroup } from "../../replica/files/data-directory.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { Replica } from "../../replica/replica.ts";
import { resumeAtStore } from "../../replica/resume.ts";
import { createSegmentLog } from "../../storage/log/segments/create.ts";
import { type Close, closeAll } from "../checks.ts";
import { openGroup } from "../open-group.ts";
import { removeTree } from "./new-directory.ts";

interface Replay {
  /** The directory is specified by its options. */
  readonly system: NodeSystem;
  readonly kekSet: KekSet;
  readonly cut: Survey;
  /** Default: the id of the node that wrote the base. */
  readonly nodeId?: string | undefined;
  /** The data directory whose `downloaded` folder is used. Defaults to the one in `system`. */
  readonly downloadsIn?: string;
}

const downloadsOf = ({ system, downloadsIn = system.options.dataDir }: Replay): string =>
  `${downloadsIn}/${folders.downloaded}`;

/**
 * A minimal keyring file, just enough to open the store, whose rows contain the rest. The backup
 * has already authenticated the files, so it imposes no requirements on them. As with a snapshot,
 * the generation allows the store to belong to another node.
 */
function firstDocument({ cut, nodeId }: Replay, base: Base, keystore: Keystore) {
  const index = keystore.list().find(({ purpose }) => purpose === "index");
  if (index === undefined) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "the index key");
  const key: KeyringFileKey = {
    purpose: "index",
    state: "active",
    created: 2,
    localEpoch: 0,
    wrappedKeys: [],
  };
  return {
    ...beforeFirstEntry,
    nodeId: nodeId ?? base.nodeId,
    cluster: Buffer.from(cut.overview.head.header.database),
    generation: Math.max(base.generation, firstGeneration),
    featureLevel: base.featureLevel,
    keys: new Map([[index.keyId, key]]),
    clear: null,
  } satisfies KeyringFileDocument;
}

/** A store in the data directory of `system`, and what is needed to open it. */
interface StoredState {
  readonly system: NodeSystem;
  readonly kekSet: KekSet;
  readonly source: BackupSource;
  /** The group's number in the backup. */
  readonly group: number;
  readonly keystore: Keystore;
  readonly document: KeyringFileDocument;
}

/**
 * Opens a replica that refuses writes, and that applies entries through `applyEntry`.
 * @param logStart - The index of the first entry in the directory's own log, which is emptied.
 */
export async function openStored(stored: StoredState, logStart: number, closers: Close[]) {
  const { system, kekSet, source, keystore, document } = stored;
  const { disk, primitives, options } = system;
  const at = keyringGroup(options.dataDir);
  removeTree(disk, at.log);
  createSegmentLog(disk, at.log, { cluster: document.cluster as never, group: at.group }, logStart);
  const macs = macSource(keystore, primitives);
  const keeper = new KeyringFileKeeper(disk, options.dataDir, macs, document);
  const keys = { identity: identityOf(document.nodeId), kekSet, keystore, keeper, macs };
  const step = `group ${stored.group}: indexing the store`;
  source.progress(step, 0);
  const loading = (done: number, total: number) => source.progress(step, done / (total || 1));
  const context = { ...system, ...keys, loading, trust: null, keyTurns: new TurnQueue() };
  const group = await openGroup(context, at);
  closers.push(() => group.close());
  const { replica } = group;
  resumeAtStore(replica);
  await keeper.follow(replica.control, document.nodeId);
  await replica.store.settle();
  source.progress(step, 1);
  replica.role.follow(new StrongroomError("NODE_NOT_LEADER"));
  replica.role.serve();
  await writeUnderActiveKey(replica);
  return replica;
}

/** Writes the base backup of the cut, adds its keys to the keystore, and calls `openStored`. */
export async function openBase(
  replay: Replay,
  keystore: Keystore,
  logStart: number,
  closers: Close[],
): Promise<Replica> {
  const { system, kekSet, cut } = replay;
  const { reader } = cut.overview;
  const { source, name } = reader;
  const { content: base } = await reader.base(cut.base.record);
  addKeys(keystore, await keysOfBase(reader, cut.base));
  const document = firstDocument(replay, base, keystore);
  const directory = keyringGroup(system.options.dataDir).store;
  await writeBaseFiles(reader, base, system.disk, { folder: downloadsOf(replay), directory });
  const stored = { system, kekSet, source, group: name.group, keystore, document };
  const replica = await openStored(stored, logStart, closers);
  const { appliedIndex, logDigest } = replica.store.durable;
  assert(appliedIndex === cut.base.index && equalBytes(logDigest, base.baseDigest));
  return replica;
}

/**
 * Lets the store write under the active key. A registration would change the history that is being
 * replayed. Even without one, no nonce is reused, because each segment has a subkey with a random
 * salt.
 */
async function writeUnderActiveKey({ storageKeys, control, store, node }: Replica): Promise<void> {
  const { needed } = storageKeys;
  if (needed === 0 || storageKeys.isRegistered(needed)) return;
  const seen = control.writer(needed, node.identity.node16)?.lastSeen ?? 0;
  storageKeys.registered(needed, Math.min(seen + 1, epochMax));
  await store.rotate();
}

/** Re-encryption is not logged, so the store must redo it before the key is destroyed. */
async function leaveKey(replica: Replica, keyId: number): Promise<void> {
  const { control, flusher, store } = replica;
  const key = control.keys.get(keyId);
  if (key?.purpose !== "storage" || key.state === "active" || key.state === "retired") return;
  await flusher.flush();
  const { segmentsLeft } = await store.compactor.rewrite(keyId);
  if (segmentsLeft > 0) throw new StrongroomError("KEY_IN_USE", `key ${keyId} was not rewritten`);
  await store.removed();
}

/**
 * @param skips - The entries that an operator has skipped, by index.
 * @param dropped - See `EntryBatch`.
 * @throws STORE_*, or the error of an entry that cannot be applied, which halts the replica.
 */
export async function applyEntry(
  replica: Replica,
  { index, entry }: ShippedEntry,
  skips: ReadonlyMap<number, Skip>,
  dropped: ReadonlySet<number>,
): Promise<void> {
  const { applier, flusher, storageKeys } = replica;
  const change = keyChangeIn(entry);
  if (change?.kind === "retire") await leaveKey(replica, change.keyId);
  try {
    await applier.replay(index, entry, skips.get(index), dropped.has(index));
  } catch (error) {
    const { code, detail } = applier.halt(error as Error);
    throw new StrongroomError(code, `entry ${index}: ${detail}`, { cause: error });
  }
  // A crash must not leave a segment under a key that the store's last commit does not have.
  const hasRotated = change !== null && !storageKeys.isRegistered(storageKeys.needed);
  if (hasRotated || flusher.full) await flusher.flush();
  if (hasRotated) await writeUnderActiveKey(replica);
}

async function applyEntries(replica: Replica, cut: Survey): Promise<void> {
  const { machine, node, reclaimer } = replica;
  const { reader, head } = cut.overview;
  const { source, name } = reader;
  const step = `group ${name.group}: replaying the log`;
  for await (const { keys, entries, dropped } of historyAfter(
    reader,
    cut.base,
    head.header.number,
  )) {
    addKeys(node.keystore, keys);
    for (const shipped of entries) {
      if (shipped.index > cut.index) break;
      await applyEntry(replica, shipped, cut.skips, dropped);
    }
    checkSignal(source);
    reclaimer.step();
    source.progress(step, (machine.appliedIndex - cut.base.index) / (cut.index - cut.base.index));
    if (machine.appliedIndex === cut.index) return;
    // Yield to the event loop so that the flusher can make progress.
    await node.scheduler.yieldNow();
  }
  throw new StrongroomError("BACKUP_TIME_UNAVAILABLE", "the backup changed during the restore");
}

/** A writer epoch may have contained keys that only later entries add. */
export function dropUnusedKeys({ node: { keystore }, control }: Replica): void {
  for (const { keyId } of keystore.list())
    if ((control.keys.get(keyId)?.state ?? "retired") === "retired") keystore.drop(keyId);
}

/** Runs `work`, and then the closers that it has left in the list. */
export async function closingAfter<T>(work: (closers: Close[]) => Promise<T>): Promise<T> {
  const closers: Close[] = [];
  try {
    const result = await work(closers);
    await closeAll(closers);
    return result;
  } catch (error) {
    // Report the original failure rather than any cleanup errors.
    await closeAll(closers).catch(() => {});
    throw error;
  }
}

/**
 * Runs `work` on the state at the cut, and then closes the replica. The replica initially refuses
 * writes.
 * @throws BACKUP_*, DESTINATION_*, RESTORE_INTERRUPTED, FEATURE_LEVEL_UNSUPPORTED, STORE_*.
 */
export function withReplayed<T>(replay: Replay, work: (replica: Replica) => Promise<T>) {
  const { system, cut } = replay;
  return closingAfter(async (closers) => {
    const keystore = new Keystore(system.primitives);
    closers.push(() => keystore.close());
    const replica = await openBase(replay, keystore, cut.index + 1, closers);
    if (cut.index > cut.base.index) await applyEntries(replica, cut);
    // The backup is no longer needed, and these links would keep erased records.
    removeTree(system.disk, downloadsOf(replay));
    dropUnusedKeys(replica);
    return work(replica);
  });
}
