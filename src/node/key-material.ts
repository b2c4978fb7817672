/**
 * The first half of startup, which acquires the lock and opens the keyring file, the KEKs and the
 * data keys. It changes no data, and creates only the lock file and, in a new directory, the
 * keyring file. Each failure has its own error code. `verify` also uses this module.
 * @module
 */

import { dirname, resolve } from "node:path";
import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { type Build, thisBuild } from "../base/feature-level.ts";
import type { Disk, FileLock, Random } from "../base/ports.ts";
import {
  acceptDocument,
  claimedDocument,
  encodeDocument,
  isOutdated,
  isRefusal,
  peekDocument,
  requirePeerKey,
  withoutEpochs,
} from "../cluster/document.ts";
import { foundingEntry } from "../cluster/recovery/first-entries.ts";
import { awaitDocument, foundingLevel } from "../cluster/recovery/founding.ts";
import { type Kek, moveToKeystore, type RawDek, unwrapAll, wrappedDeks } from "../control/deks.ts";
import {
  activeKey,
  firstGeneration,
  historiesDiffer,
  type KeyringFileDocument,
  newHistoryId,
} from "../control/document.ts";
import { checkFlag, planStart, probeDirectorySync } from "../control/guards.ts";
import { KeyringFileKeeper, keyringFileFolder, readKeyringFile } from "../control/keeper.ts";
import { verifyKeyringFile } from "../control/keyring-file.ts";
import { type MacSource, macSource } from "../control/macs.ts";
import { type FirstKeys, planClearStart, planFirstKeys } from "../control/planning.ts";
import { checkCluster } from "../control/reconcile.ts";
import { type KekWaiting, waitForKek } from "../crypto/kek/kek-retry.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import {
  folders,
  foreignNames,
  keyringGroup,
  knownNames,
  markJoining,
  markUsed,
} from "../replica/api/data-directory.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";
import { awaitsRecovery } from "../storage/log/cluster-recovery.ts";
import { clusterOfLog } from "../storage/log/segments/salvage.ts";
import { clusterOfStore } from "../storage/store/segments/recovery/salvage.ts";
import type { DatabaseIdentity, KnownData } from "./known-database.ts";
import { addUnflushedKeys, rebuildDocument } from "./rebuild-keyring-file.ts";

export interface KeyMaterialDeps {
  /** Decides the feature level of a new database. Defaults to `thisBuild`. */
  readonly build?: Build;
  readonly disk: Disk;
  readonly random: Random;
  readonly primitives: Primitives;
  readonly keks: readonly Kek[];
  /** The reason why a configured KEK could not be opened. */
  readonly broken?: StrongroomError | null;
  /** Waits for an unreachable KEK. By default, startup fails immediately, as in `verify`. */
  readonly waiting?: KekWaiting;
  /** Records which database the directory must hold. Without it, any database is accepted. */
  readonly known?: KnownData;
  /** The cluster's shared storage, from which a new node gets its keys. */
  readonly root?: ClusterRoot;
  /** Set for a cluster member, which may have to wait for the founding nodes. */
  readonly joining?: NodeSystem & { readonly cluster: ClusterParts };
  /** True if the operator says that the directory is a member's, although there is no `root`. */
  readonly expectsMember?: boolean;
  /** Called before a database is created. It can throw to prevent the creation. */
  readonly mayCreate?: () => Promise<void>;
  /**
   * Opens the directory read-only, possibly on a read-only disk. It must already hold a database.
   */
  readonly reading?: boolean;
}

export interface KeyMaterial {
  readonly document: KeyringFileDocument;
  readonly keeper: KeyringFileKeeper;
  readonly keystore: Keystore;
  readonly macs: MacSource;
  /** True if this is the first start in this directory. */
  readonly first: boolean;
  /**
   * True if the keyring file was rebuilt. It is written only after it has been checked against the
   * store and the log.
   */
  readonly rebuilt: boolean;
}

/** Ignores the keyring file, which is lost or cannot be trusted, and rebuilds it. */
export interface Rebuild {
  /** Node id from an authentic but older keyring file. */
  readonly formerNodeId: string | null;
  /** The generation and the history id in that file. */
  readonly generation?: number;
  readonly historyId?: string;
}

/** The lock on a data directory. */
export interface DirectoryLock {
  release(): void;
  /** Deletes the lock file and the new directories after a failed start, unless data exists. */
  undo(): void;
}

/**
 * Maximum number of attempts to create the lock. An attempt fails if another process concurrently
 * deletes the directory after a failed start.
 */
const goneMax = 16;

/** Locks a data directory, and creates it if necessary. */
export function lockDirectory(disk: Disk, dataDir: string): DirectoryLock {
  const made: string[] = [];
  for (let path = resolve(dataDir); disk.status(path) === null; path = dirname(path))
    made.push(path);
  const lock = makeLock(disk, dataDir);
  if (lock === null) throw new StrongroomError("DATA_DIR_IN_USE");
  return {
    release: () => lock.release(),
    undo() {
      try {
        const others = knownNames.filter((name) => name !== folders.lock);
        if (!lock.made || disk.list(dataDir).some((name) => others.includes(name))) return;
        lock.remove();
        for (const path of made) disk.removeDirectory(path);
      } finally {
        lock.release();
      }
    },
  };
}

function makeLock(disk: Disk, dataDir: string): FileLock | null {
  for (let gone = 0; ; gone++) {
    if (disk.status(dataDir) === null) disk.makeDirectory(dataDir);
    try {
      return disk.lock(`${dataDir}/${folders.lock}`);
    } catch (error) {
      if ((error as { code?: unknown }).code !== "ENOENT" || gone === goneMax) throw error;
    }
  }
}

/**
 * Reads or creates the keys of a data directory.
 * @throws an error that aborts the startup.
 */
export async function openKeyMaterial(
  options: NodeOptions,
  deps: KeyMaterialDeps,
  rebuild: Rebuild | null = null,
): Promise<KeyMaterial> {
  const { disk, primitives, keks } = deps;
  const { dataDir, encryption } = options;
  const { reading = false, known, root } = deps;
  if (!reading) probeDirectorySync(disk, dataDir);
  const filled = (name: string): boolean => disk.list(`${dataDir}/${name}`).length > 0;
  const dataPresent = filled(folders.log) || filled(folders.store);
  const keyringFile = rebuild === null ? readKeyringFile(disk, dataDir) : null;
  // A cluster member whose directory was emptied gets its data from the other nodes.
  if (!dataPresent && keyringFile === null && root === undefined) known?.refuseIfEmptied();
  const plan = planStart({
    locked: true,
    foreignNames: foreignNames(disk, dataDir),
    dataPresent,
    keyringFile,
    encryption,
    keks: keks.length,
    nodeId: options.nodeId ?? null,
  });
  const keystore = new Keystore(primitives);
  const macs = macSource(keystore, primitives);
  const confirm = (database: DatabaseIdentity): void => {
    if (known === undefined) return;
    known.confirm(database);
    markUsed(disk, dataDir);
  };
  try {
    if (plan.kind === "rebuild") {
      const { waiting } = deps;
      const nodeId = options.nodeId ?? null;
      const formerNodeId = rebuild?.formerNodeId ?? null;
      const ids = { nodeId, formerNodeId, servedBy: known?.nodeId ?? null };
      const source = { disk, dataDir, primitives, keks, waiting, inCluster: root !== undefined };
      const input = { ...source, encryption, reading, ...ids };
      const rebuilt = await rebuildDocument(input, keystore);
      confirm(rebuilt);
      const { document, shared } = await withLineage(options, rebuilt, rebuild, deps);
      await addUnflushedKeys(input, document, shared, keystore);
      const keeper = new KeyringFileKeeper(disk, dataDir, macs, document);
      return { document, keeper, keystore, macs, first: false, rebuilt: true };
    }
    if (plan.kind === "open") {
      const { document } = plan.keyringFile;
      const { store, log } = keyringGroup(dataDir);
      requireCluster(options, document);
      checkCluster(document, clusterOfStore(disk, store));
      checkCluster(document, clusterOfLog(disk, log));
      await unwrapInto(keystore, document, deps);
      const keeper = new KeyringFileKeeper(
        disk,
        dataDir,
        macs,
        verifyKeyringFile(plan.keyringFile, macs),
      );
      confirm(document);
      if (root !== undefined) await checkGroup(options, document, { ...deps, root });
      return { document: keeper.document, keeper, keystore, macs, first: false, rebuilt: false };
    }
    assert(!reading, "keys are created only on the first start");
    const document =
      root === undefined
        ? await makeKeys(options, deps, keystore)
        : await joinKeyring(options, { ...deps, root }, keystore);
    const keeper = new KeyringFileKeeper(disk, dataDir, macs, null);
    if (root === undefined) known?.begin(document);
    else confirm(document);
    if (disk.status(`${dataDir}/${keyringFileFolder}`) === null)
      disk.makeDirectory(`${dataDir}/${keyringFileFolder}`);
    await keeper.write(document);
    confirm(document);
    return { document, keeper, keystore, macs, first: true, rebuilt: false };
  } catch (error) {
    keystore.close();
    throw error;
  }
}

/**
 * Adds the fields that exist only in a keyring file. A member without an older file gets them from
 * its group's document, which is also returned.
 */
async function withLineage(
  options: NodeOptions,
  rebuilt: KeyringFileDocument,
  older: Rebuild | null,
  deps: KeyMaterialDeps,
): Promise<{ document: KeyringFileDocument; shared: KeyringFileDocument | null }> {
  const { root } = deps;
  const own = { ...rebuilt, generation: older?.generation ?? 0, historyId: older?.historyId ?? "" };
  if (root === undefined) {
    const generation = older?.formerNodeId ? own.generation : generationWithoutFile(options, deps);
    return { document: { ...own, generation }, shared: null };
  }
  const shared = await checkGroup(options, own, { ...deps, root });
  const generation = Math.max(own.generation, firstGeneration);
  const historyId = own.historyId || (shared?.historyId ?? "");
  const { replaces, replacedPeerKey, givenUpSlots, groups } = shared ?? {};
  const lineage = { generation, historyId, replaces, replacedPeerKey, givenUpSlots, groups };
  return { document: { ...own, ...lineage }, shared };
}

/**
 * Hazard: without its keyring file, a member looks like a single node that has also lost its log,
 * and with it acknowledged writes. Only a single node has a position in its state directory.
 * @throws DATA_DIR_STORE_ONLY if the directory could be either.
 */
function generationWithoutFile({ dataDir }: NodeOptions, deps: KeyMaterialDeps): number {
  const hasLogFiles = deps.disk.list(keyringGroup(dataDir).log).length > 0;
  if (hasLogFiles || deps.known?.position !== undefined) return 0;
  if (deps.expectsMember !== true) throw new StrongroomError("DATA_DIR_STORE_ONLY", dataDir);
  return firstGeneration;
}

/** @param found - Null if the node would create a database. @throws CLUSTER_OTHER. */
function requireCluster({ clusterId }: NodeOptions, found: KeyringFileDocument | null): void {
  const id = found === null ? "none" : Buffer.from(found.cluster).toString("hex");
  if (clusterId !== undefined && id !== clusterId)
    throw new StrongroomError("CLUSTER_OTHER", `expected ${clusterId}, found ${id}`);
}

async function makeKeys(
  options: NodeOptions,
  { random, keks, waiting, broken = null, mayCreate, root, build = thisBuild }: KeyMaterialDeps,
  keystore: Keystore,
): Promise<KeyringFileDocument> {
  requireCluster(options, null);
  await mayCreate?.().catch(async (error) => {
    // Another founder may have won the race, in which case its database and backup are used.
    if (root === undefined || (await root.keyring()) === null) throw error;
  });
  const nodeId = options.nodeId ?? newNodeId(random);
  const featureLevel = build.initialLevel;
  if (options.encryption === "off") {
    const document = { ...planClearStart(random, nodeId), featureLevel };
    if (document.clear !== null)
      keystore.add(document.clear.keyId, "index", Buffer.from(document.clear.raw));
    return document;
  }
  // Every configured KEK must wrap the new keys. Otherwise a missing KEK would go unnoticed until
  // it is needed.
  if (broken !== null) throw broken;
  const plan = (): Promise<FirstKeys> => planFirstKeys({ random, keks, nodeId });
  const { document, deks } = await waitForKek(plan, waiting);
  moveToKeystore(deks, keystore);
  return { ...document, featureLevel };
}

type MemberDeps = KeyMaterialDeps & { readonly root: ClusterRoot };

/**
 * Authenticates the document of this node's group. Waits while no KEK can be reached.
 * @throws the same errors as `acceptDocument`.
 */
async function accept(
  bytes: Buffer,
  known: { readonly cluster: string | null; readonly floor: number },
  { encryption, peerKeyMin = 0 }: NodeOptions,
  deps: MemberDeps,
): Promise<KeyringFileDocument> {
  const floor = Math.max(known.floor, peerKeyMin);
  const expected = { ...known, floor, place: deps.root.place, encryption };
  const accepted = await waitForKek(() => acceptDocument(bytes, expected, deps), deps.waiting);
  accepted.secret.fill(0);
  return accepted.document;
}

/**
 * Adopts the cluster's keys, or creates them as one of its founders.
 * @throws the same errors as `acceptDocument` and `awaitFounding`; ENCRYPTION_*.
 */
async function joinKeyring(
  options: NodeOptions,
  deps: MemberDeps,
  keystore: Keystore,
): Promise<KeyringFileDocument> {
  const { root, random } = deps;
  const nodeId = options.nodeId ?? newNodeId(random);
  const found = await root.keyring();
  const shared = found ?? (await awaitFounding({ ...options, nodeId }, deps));
  // A node that knows that keys exist must not suggest starting without encryption.
  if (!options.peerKeyMin) checkFlag(options.encryption, peekDocument(shared, root.place));
  const known = { cluster: options.clusterId ?? null, floor: 0 };
  const document = await accept(shared, known, options, deps);
  checkFlag(options.encryption, document);
  await unwrapInto(keystore, document, deps);
  // A founder that is restarted before the group has had a leader finds the document too.
  const isEarly = found === null || document.appliedIndex === 0;
  // etcd could replay the first document, but a join token proves that the group existed before.
  const isFounder = isEarly && document.generation <= firstGeneration && known.cluster === null;
  if (!isFounder) markJoining(deps.disk, options.dataDir);
  return withoutEpochs(document, nodeId);
}

/**
 * Waits until the group has a keyring document. @throws the same errors as `awaitDocument`;
 * CLUSTER_OTHER.
 */
async function awaitFounding(options: NodeOptions, deps: KeyMaterialDeps): Promise<Buffer> {
  const { joining, known, primitives } = deps;
  assert(joining !== undefined);
  requireCluster(options, null);
  const { peerAddress, root, groups } = joining.cluster;
  const directory = groups?.directory ?? null;
  const create = async (): Promise<{ document: Buffer; entry: Buffer }> => {
    const count = await directory?.recordCount();
    const problem = groups?.foundingProblem ?? null;
    if (problem !== null) throw new StrongroomError("CONFIG_INVALID", problem);
    const keystore = new Keystore(primitives);
    try {
      const keys = await makeKeys(options, deps, keystore);
      const historyId = newHistoryId(deps.random);
      const featureLevel = await foundingLevel(joining.cluster, keys.featureLevel, count);
      const made = { ...keys, featureLevel, generation: firstGeneration, historyId, groups: count };
      const macs = macSource(keystore, primitives);
      const entry = foundingEntry(made, keyringGroup(options.dataDir).group, { ...joining, macs });
      return { document: encodeDocument(made, root.place, { keystore, primitives }), entry };
    } finally {
      keystore.close();
    }
  };
  const emptied =
    "the data directory used to hold a database: if it is permanently lost, delete the directory";
  const objection = known?.isEmptied === true ? emptied : null;
  const { founders } = options;
  const founding = { recovery: root.recovery, peerAddress, founders, objection, create };
  const shared = await awaitDocument({ ...joining, ...founding, directory });
  // As on a single node, a new database may replace one whose directory was deleted.
  if (objection === null) known?.forget();
  return shared;
}

/**
 * Checks that a node with keys belongs to this group. Its keyring file is left unchanged, because
 * the group's history may differ from that of the node's store.
 * @returns the group's document, if the node accepts it.
 * @throws RECOVERY_OTHER_*, CLUSTER_DOCUMENT_REFUSED, KEK_*.
 */
async function checkGroup(options: NodeOptions, own: KeyringFileDocument, deps: MemberDeps) {
  const shared = await sharedDocument(options, own, deps);
  requirePeerKey(activeKey(shared ?? own, "peer"), options);
  return shared;
}

/**
 * Reads the group's document for a node that already has keys, and so does not depend on it.
 * @returns null if it is missing or rejected. An alarm is raised unless etcd has lost its data.
 * @throws RECOVERY_OTHER_* if the node was started in the group of another database or copy.
 */
async function sharedDocument(
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<KeyringFileDocument | null> {
  const bytes = await deps.root.keyring();
  if (bytes !== null && (await isOtherCopy(bytes, options, own, deps))) {
    // The operator may replace a closed group with its restored backup.
    if ((await deps.root.recovery.inspect()).closure !== null) return null;
    throw new StrongroomError("RECOVERY_OTHER_COPY");
  }
  const known = { cluster: own.cluster.toString("hex"), floor: activeKey(own, "peer") };
  try {
    if (bytes === null) throw new StrongroomError("CLUSTER_DOCUMENT_REFUSED", "it is missing");
    return await accept(bytes, known, options, deps);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    if (bytes !== null && (await isUnrelated(bytes, options, own, deps)))
      throw new StrongroomError("RECOVERY_OTHER_DATABASE");
    const mayBeLost = bytes === null || isOutdated(error);
    if (mayBeLost && awaitsRecovery(await deps.root.recovery.inspect())) return null;
    deps.joining?.alarm("document-refused", error, error.explain());
    return null;
  }
}

/** True for an authentic document of the node's database with a different history id. */
async function isOtherCopy(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<boolean> {
  const claimed = claimedDocument(bytes, deps.root.place);
  if (claimed === null || !claimed.cluster.equals(own.cluster)) return false;
  if (!historiesDiffer(claimed.historyId, own.historyId)) return false;
  try {
    await accept(bytes, { cluster: null, floor: 0 }, { ...options, peerKeyMin: 0 }, deps);
    return true;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    // A copy may use different KEKs from the original.
    return error.code.startsWith("KEK_") && !(await isEnrolled(own, deps));
  }
}

async function isEnrolled(own: KeyringFileDocument, { root }: MemberDeps): Promise<boolean> {
  return (await root.nodes()).some(({ nodeId }) => nodeId === own.nodeId);
}

/**
 * True if the group belongs to another database, whose log this node must not disturb: its document
 * is authentic, or the node was never a member here. Otherwise the document was tampered with.
 */
async function isUnrelated(
  bytes: Buffer,
  options: NodeOptions,
  own: KeyringFileDocument,
  deps: MemberDeps,
): Promise<boolean> {
  try {
    if (peekDocument(bytes, deps.root.place).cluster.equals(own.cluster)) return false;
    if (!(await isEnrolled(own, deps))) return true;
    await accept(bytes, { cluster: null, floor: 0 }, { ...options, peerKeyMin: 0 }, deps);
    return true;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return false;
  }
}

export const newNodeId = (random: Random): string => `node-${random.public(8).toString("hex")}`;

/** Loads a document's keys into the keystore. @throws KEK_*. */
export async function unwrapInto(
  keystore: Keystore,
  document: KeyringFileDocument,
  { keks, waiting }: Pick<KeyMaterialDeps, "keks" | "waiting">,
): Promise<void> {
  if (document.clear !== null)
    keystore.add(document.clear.keyId, "index", Buffer.from(document.clear.raw));
  if (document.keys.size === 0) return;
  const keys = wrappedDeks(document.keys);
  const open = (): Promise<RawDek[]> => unwrapAll(keys, document.cluster, keks);
  moveToKeystore(await waitForKek(open, waiting), keystore);
}
