/**
 * The first half of startup, which opens the keyring file and the data keys of a locked directory.
 * It changes no data, and creates only the keyring file of a new directory. Each failure has its
 * own error code. `verify` also uses this module.
 * @module
 */

import { assert } from "../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { firstGeneration, type KeyringFileDocument } from "../control/document.ts";
import { planStart, probeDirectorySync, requireNodeId } from "../control/guards.ts";
import { KeyringFileKeeper, keyringFileFolder, readKeyringFile } from "../control/keeper.ts";
import { verifyKeyringFile } from "../control/keyring-file.ts";
import { type MacSource, macSource } from "../control/macs.ts";
import { checkCluster } from "../control/reconcile.ts";
import { Keystore } from "../crypto/keystore.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import { folders, foreignNames, keyringGroup, markUsed } from "../replica/files/data-directory.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import { clusterOfLog } from "../storage/log/segments/salvage.ts";
import { clusterOfStore } from "../storage/store/segments/recovery/salvage.ts";
import { checkGroup } from "./check-group.ts";
import { type KeySources, makeKeys, requireCluster, unwrapInto } from "./data-keys.ts";
import { joinKeyring } from "./join-keyring.ts";
import type { DatabaseIdentity, KnownData } from "./known-database.ts";
import { addUnflushedKeys, rebuildDocument } from "./rebuild-keyring-file.ts";

export interface KeyMaterialDeps extends KeySources {
  readonly disk: Disk;
  readonly primitives: Primitives;
  /** Records which database the directory must hold. Without it, any database is accepted. */
  readonly known?: KnownData;
  /** Set for a cluster member, which may have to wait for the founding nodes. */
  readonly joining?: NodeSystem & { readonly cluster: ClusterParts };
  /** See `checkGroup`. */
  readonly isStarting?: () => boolean;
  /** True if the operator says that the directory is a member's, although there is no `root`. */
  readonly expectsMember?: boolean;
  /**
   * Opens the directory read-only, possibly on a read-only disk. It must already hold a database.
   */
  readonly reading?: boolean;
  /** The folder that stands in for a store that does not open. */
  readonly store?: string;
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
  /** True if the rebuild must fail unless the group has an authentic document of that history. */
  readonly needsGroup?: boolean;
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
      const input = rebuildInput(options, deps, rebuild);
      const rebuilt = await rebuildDocument(input, keystore);
      requireCluster(options, rebuilt);
      confirm(rebuilt);
      const { document, shared } = await withLineage(options, rebuilt, rebuild, deps);
      await addUnflushedKeys(input, document, shared, keystore);
      const keeper = new KeyringFileKeeper(disk, dataDir, macs, document);
      return { document, keeper, keystore, macs, first: false, rebuilt: true };
    }
    if (plan.kind === "open") {
      const { document } = plan.keyringFile;
      const { store, log } = keyringGroup(dataDir);
      checkCluster(document, clusterOfStore(disk, deps.store ?? store));
      checkCluster(document, clusterOfLog(disk, log));
      await unwrapInto(keystore, document, deps).catch((error) => {
        throw withRebuildHint(error, document, deps);
      });
      const keeper = new KeyringFileKeeper(
        disk,
        dataDir,
        macs,
        verifyKeyringFile(plan.keyringFile, macs),
      );
      requireNodeId(options.nodeId ?? null, document);
      requireCluster(options, document);
      confirm(document);
      if (root !== undefined) await checkGroup(options, document, { ...deps, root });
      return { document: keeper.document, keeper, keystore, macs, first: false, rebuilt: false };
    }
    if (rebuild?.needsGroup) throw new StrongroomError("SIDECAR_MISSING", "there is no store");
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

function rebuildInput(options: NodeOptions, deps: KeyMaterialDeps, rebuild: Rebuild | null) {
  const { disk, primitives, keks, waiting, reading = false, known, root } = deps;
  const { dataDir, encryption, nodeId = null } = options;
  const formerNodeId = rebuild?.formerNodeId ?? null;
  const ids = { nodeId, formerNodeId, servedBy: known?.nodeId ?? null };
  const source = { disk, dataDir, primitives, keks, waiting, inCluster: root !== undefined };
  return { ...source, encryption, reading, ...ids };
}

const rebuildHint = "if there never was such a KEK, run `serve --rebuild-sidecar`";

/** True if a flipped bit in the keyring file can cause this error of `openKeyMaterial`. */
export const suggestsCorruption = (error: unknown): error is StrongroomError =>
  isStrongroomError(
    error,
    "SIDECAR_UNREADABLE",
    "SIDECAR_TAMPERED",
    "SIDECAR_FOREIGN",
    "KEY_WRAP_DAMAGED",
  ) ||
  (isStrongroomError(error, "KEK_WRONG") && error.facts.suggestsCorruption === true);

/** A corrupted KEK id looks like a wrong KEK, except that the other keys still name a right one. */
function withRebuildHint(error: unknown, { keys }: KeyringFileDocument, { keks }: KeySources) {
  const named = [...keys.values()].flatMap(({ wrappedKeys }) => wrappedKeys);
  const fits = named.some(({ kekId }) => keks.some(({ id }) => id === kekId));
  if (!fits || !isStrongroomError(error, "KEK_WRONG")) return error;
  const options = { cause: error, facts: { suggestsCorruption: true } };
  return new StrongroomError("KEK_WRONG", `${error.detail}; ${rebuildHint}`, options);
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
  if (older?.needsGroup && shared?.historyId !== own.historyId)
    throw new StrongroomError(
      "CLUSTER_DOCUMENT_REFUSED",
      "it does not confirm this node's history",
    );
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
