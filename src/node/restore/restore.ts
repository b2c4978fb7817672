/**
 * Writes the data directories of a restore: for a single node, or for the first node of each group
 * of a new cluster. None of them can be used until all are complete. See
 * docs/operations/restore.md.
 * @module
 */

import { join } from "node:path";
import { downloadBase } from "../../backup/read/base-files.ts";
import { deviate } from "../../backup/read/deviations.ts";
import { withEarlierTime } from "../../backup/read/overview.ts";
import type { Cut } from "../../backup/read/plan.ts";
import { checkSignal, orCorruption } from "../../backup/read/source.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { newHistoryId } from "../../control/document.ts";
import { folders, keyringGroup } from "../../replica/files/data-directory.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { PolicyTexts } from "../../replica/policies.ts";
import type { Replica } from "../../replica/replica.ts";
import { parameterRows } from "../../stored-settings/parameters.ts";
import type { LaterChanges } from "../../stored-settings/restored.ts";
import { newNodeId } from "../data-keys.ts";
import { KnownData } from "../known-database.ts";
import { stateFolderOf } from "../state-directory.ts";
import { NewDirectory, removeTree, requireVacant, suspended } from "./new-directory.ts";
import { type KekChanges, readKekChanges, removedKek, removedKekIn } from "./removed-keks.ts";
import { type Renewal, renew } from "./renew.ts";
import { withReplayed } from "./replay.ts";
import { type RestoreDeps, type RestoreOptions, withSystems } from "./system.ts";

export interface RestoreRequest extends RestoreOptions {
  /** With several cuts, each gets the directory `group-NUMBER` in `dataDir`. */
  readonly cuts: readonly Cut[];
  /** Write directories for cluster members, which have no log. */
  readonly cluster: boolean;
}

export interface RestoredGroup {
  readonly group: number;
  readonly dataDir: string;
  readonly nodeId: string;
  /** Includes keys in slots that the group no longer owns. */
  readonly keys: number;
  /** The public key that signed the original's audit log at the restored time, in hex. */
  readonly earlierAuditKey: string;
  /** The original's settings, which apply unless the node is given others. */
  readonly inherited: PolicyTexts;
  /** Absent for a promotion, whose state is the end of the backup. */
  readonly laterChanges?: LaterChanges;
}

/** Checks the target before the backup is read. @throws RESTORE_TARGET_NOT_EMPTY. */
export function checkTarget(disk: Disk, dataDir: string): void {
  requireVacant(disk, dataDir, (name) => /^group-\d+$/.test(name));
}

/** The path may have held another database, which the next start would otherwise still expect. */
export function forgetFormer(disk: Disk, stateDir: string | undefined, dataDir: string): void {
  if (!stateDir || disk.status(stateFolderOf(stateDir, dataDir)) === null) return;
  const known = KnownData.claim(disk, stateDir, dataDir);
  try {
    known.forget();
    if (disk.status(known.progressPath) !== null) disk.unlink(known.progressPath);
  } finally {
    known.release();
  }
}

/** Opens a replayed state under a node id, runs `work` on it, and closes it. */
type WithState = (
  nodeId: string | undefined,
  work: (replica: Replica) => Promise<RestoredGroup>,
) => Promise<RestoredGroup>;

/** A cache that is at its limit on a machine of the same size stays below this share of it. */
const recordsShareMax = 9 / 8;

function evictsKeys({ databases }: Replica): boolean {
  const stored = (name: string) => databases.users.all.get(parameterRows + name)?.slice(1);
  const policy = stored("maxmemory-policy") ?? "noeviction";
  return policy !== "noeviction" && Number(stored("maxmemory") ?? 0) > 0;
}

/**
 * The eviction policy is stored with the data, but the limit of the index belongs to the machine.
 * @throws RESTORE_DIFFERS.
 */
async function checkRoom(replica: Replica, { group, source }: Renewal, isLastCopy: boolean) {
  const { flusher, indexBudget } = replica;
  // Only flushed keys are counted.
  await flusher.flush();
  indexBudget.update();
  const { records, recordsMax } = indexBudget;
  if (records <= recordsMax * recordsShareMax) return;
  const evicts = evictsKeys(replica);
  const text =
    `group ${group} has ${records} keys and pages, but this machine has room for ${recordsMax}, ` +
    `so a node here would ${evicts ? "evict the rest" : "refuse new keys"}: add memory, or ` +
    "raise `index-bytes-max` if you have set it";
  if (evicts && isLastCopy) deviate(source, "evictions", text);
  else source.warn(text);
}

/** Makes a replayed state the data of a new single node, or of a new cluster's first member. */
export async function restoreGroup(
  { disk, random, options: { dataDir } }: NodeSystem,
  cut: Renewal,
  request: Pick<RestoreRequest, "nodeId" | "cluster"> & { readonly isLastCopy?: boolean },
  withState: WithState,
): Promise<RestoredGroup> {
  const { source } = cut;
  // A former member may still be running, so the new one must not reuse its id.
  const nodeId = request.nodeId ?? (request.cluster ? newNodeId(random) : undefined);
  const restored = await withState(nodeId, async (replica) => {
    const { keeper, identity, keystore } = replica.node;
    const { directory, databaseCount } = replica.databases;
    await checkRoom(replica, cut, request.isLastCopy === true);
    const step = `group ${cut.group}: creating new keys`;
    source.progress(step, 0);
    // The renewal retires the peer key, from which the audit key is derived.
    const signer = keystore.auditSigner(replica.control.active("peer")?.id ?? 0);
    const earlierAuditKey = signer?.publicKey ?? "";
    const { laterChanges, inherited } = await renew(replica, cut);
    // The new history id prevents a member from joining the group from which it was copied.
    const kind = request.cluster ? { historyId: newHistoryId(random) } : { generation: 0 };
    await keeper.write({ ...keeper.document, ...kind, replaces: undefined, groups: undefined });
    source.progress(step, 1);
    let keys = 0;
    for (let number = 0; number < databaseCount; number++) keys += directory.count(number);
    return {
      group: cut.group,
      dataDir,
      nodeId: identity.id,
      keys,
      earlierAuditKey,
      inherited,
      ...(cut.overview && { laterChanges }),
    };
  });
  if (request.cluster) removeTree(disk, keyringGroup(dataDir).log);
  disk.syncDirectory(dataDir);
  return restored;
}

/**
 * @throws RESTORE_*, DATA_DIR_IN_USE, BACKUP_*, DESTINATION_*, KEK_*. No files are left behind,
 *   except after RESTORE_SUSPENDED.
 */
export function restore(request: RestoreRequest, deps: RestoreDeps): Promise<RestoredGroup[]> {
  return writeDirectories(request, deps).catch((error) => {
    // The writer registry is known only after the replay, which already needs the new node's id.
    const isGenerated = request.cluster && request.nodeId === undefined;
    if (!isGenerated || !isStrongroomError(error, "NODE_ID_COLLISION")) throw error;
    deps.source.warn("the generated node id collides with an earlier one: starting over");
    return restore(request, deps);
  });
}

/** Every given KEK must wrap the keys. Otherwise its absence would go unnoticed until too late. */
export function requireAllKeks({ kekSet }: RestoreDeps): void {
  const [broken] = kekSet.broken;
  if (broken !== undefined) throw broken.error;
}

function refuseRemoved(kekId: string | undefined): void {
  if (kekId !== undefined) throw new StrongroomError("RESTORE_KEK_REMOVED", kekId);
}

/** In a replicated bucket, the record of a base backup can arrive long before its parts. */
async function download({ overview, base }: Cut, disk: Disk, folder: string): Promise<void> {
  const { reader, periods } = overview;
  const { content } = await reader.base(base.record);
  const error = await orCorruption(downloadBase(reader, content, disk, folder));
  if (error === undefined) return;
  const earlier = periods.findLast(({ from }) => from.timeMs < base.timeMs);
  throw earlier ? withEarlierTime(error, Math.min(earlier.to.timeMs, base.timeMs - 1)) : error;
}

function writeDirectories(request: RestoreRequest, deps: RestoreDeps): Promise<RestoredGroup[]> {
  const { cuts, dataDir, stateDir } = request;
  const { source, kekSet } = deps;
  return withSystems(request, deps, async (systemAt) => {
    requireAllKeks(deps);
    const systems = cuts.map(({ group }) =>
      systemAt(cuts.length === 1 ? dataDir : join(dataDir, `group-${group}`)),
    );
    const { disk } = systems[0];
    checkTarget(disk, dataDir);
    const kekChanges: KekChanges[] = [];
    for (const { overview, index } of cuts) kekChanges.push(await readKekChanges(overview, index));
    for (const changes of kekChanges) refuseRemoved(removedKek(source.keks, changes));
    using held = new DisposableStack();
    const directories = systems.map(({ options }) =>
      held.use(new NewDirectory(disk, options.dataDir)),
    );
    const restored: RestoredGroup[] = [];
    try {
      // Download everything first, because an outage would waste the work on groups that are
      // already finished.
      for (const [nth, cut] of cuts.entries())
        await download(cut, disk, join(directories[nth].path, folders.downloaded));
      for (const [nth, cut] of cuts.entries()) {
        const system = systems[nth];
        const withState: WithState = (nodeId, work) =>
          withReplayed({ system, kekSet, cut, nodeId }, (replica) => {
            refuseRemoved(removedKekIn(replica, kekChanges[nth]));
            return work(replica);
          });
        restored.push(await restoreGroup(system, { ...cut, source }, request, withState));
      }
    } catch (error) {
      throw suspended(directories, error);
    }
    checkSignal(source);
    for (const { path } of directories) forgetFormer(disk, stateDir, path);
    for (const directory of directories) directory.keep();
    return restored;
  });
}
