/**
 * `cluster attach` and `cluster detach` convert a stopped node's directory between a single node
 * and a cluster member. Hazard: a crash partway through. The manifest of the local log determines
 * the kind of directory (`directory-kind.ts`), and it changes only while the store contains all
 * entries, so both commands can safely be rerun. See docs/operations/cluster.md.
 * @module
 */

import { BackupWriter } from "../backup/write/writer.ts";
import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import { allSlots } from "../base/slots.ts";
import { encodeDocument } from "../cluster/keyring/document.ts";
import { continuingEntry } from "../cluster/recovery/first-entries.ts";
import { rewindKeyringFile } from "../cluster/recovery/generation.ts";
import { removeFolder } from "../cluster/repair/snapshot/send.ts";
import { firstGeneration, newHistoryId } from "../control/document.ts";
import { readKeyringFile } from "../control/keeper.ts";
import type { Position } from "../control/positions.ts";
import { listedErasures } from "../key-management/erasure/backups.ts";
import { keyringGroup, markFlushed, mayBeUnflushed } from "../replica/files/data-directory.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { Replica } from "../replica/replica.ts";
import type { ClusterRoot } from "../storage/log/cluster-log.ts";
import { createSegmentLog } from "../storage/log/segments/create.ts";
import { manifestName } from "../storage/log/segments/format.ts";
import { hasOwnLog, isMember } from "./directory-kind.ts";
import { removeLeftovers } from "./open-member.ts";

const tickMs = 50;

/** A locked data directory. Each call closes the group that the previous call opened. */
export interface StoppedNode {
  readonly system: NodeSystem;
  /** See `KnownData.forgetPosition`. */
  forgetPosition(): void;
  /** Opens the group like a member, with the state of its store. */
  withStore(): Promise<Replica>;
  /** Opens the group like a single node, which replays the log and registers. */
  withLog(checksBackup?: boolean): Promise<Replica>;
}

/** Removes the files that an interrupted conversion has left in `log/`. */
function tidyLog({ disk, options: { dataDir } }: NodeSystem): void {
  if (disk.status(keyringGroup(dataDir).log) === null) return;
  const found = readKeyringFile(disk, dataDir);
  // The caller verifies the file before it changes anything else.
  if (found === null || !isMember(disk, dataDir, found.document)) return;
  removeFolder(disk, keyringGroup(dataDir).log);
  disk.syncDirectory(dataDir);
}

/**
 * Flushes all entries to the store, then writes the generation and a new history id to the keyring
 * file.
 */
async function flushAs(replica: Replica, generation: number): Promise<void> {
  const { flusher, store, log, node } = replica;
  await flusher.flush();
  // A serving replica writes to the log's folder and to the keyring file when it stops.
  if (replica.state.isServing) await replica.stop();
  assert(store.durable.appliedIndex === log.last, "the store is missing a log entry");
  const historyId = generation === 0 ? "" : newHistoryId(node.random);
  const { keeper } = node;
  const cleared = { durableIndex: undefined, replaces: undefined, groups: undefined };
  await keeper.write({ ...keeper.document, generation, historyId, ...cleared });
}

/** @throws the reason why the node refuses writes. */
async function recordIdentity(replica: Replica, isClusterEnabled: boolean): Promise<void> {
  if (replica.writeRefusal !== null) throw replica.writeRefusal;
  await replica.engine.identity.record(isClusterEnabled);
}

/** Uploads the entries that are about to be deleted, as a clean stop does. */
async function completeBackup(replica: Replica): Promise<void> {
  const { destination } = replica.node;
  assert(destination !== null);
  replica.role.serve();
  const backup = new BackupWriter(replica, destination, () => listedErasures(replica));
  replica.attachBackup(backup);
  const timer = setInterval(() => {
    backup.tick();
    replica.jobs.tick();
  }, tickMs);
  await backup.stop().finally(() => clearInterval(timer));
}

/**
 * @param continuesBackup - Completes the backup first, which would otherwise have a gap.
 * @returns the stopped replica, or null if the directory already belonged to a member.
 */
async function dropOwnLog(stopped: StoppedNode, continuesBackup: boolean): Promise<Replica | null> {
  const { disk, options } = stopped.system;
  const { dataDir } = options;
  const found = readKeyringFile(disk, dataDir);
  let replica: Replica | null = null;
  if (found === null || !isMember(disk, dataDir, found.document)) {
    replica = await stopped.withLog(continuesBackup);
    // Data that was restored or detached from a cluster still has the identity of that cluster.
    if (options.clusterEnabled !== undefined || !replica.engine.identity.isRecorded)
      await recordIdentity(replica, options.clusterEnabled ?? false);
    // No earlier copy has this entry, so none can serve alone if the member's volume is missing.
    await replica.notePosition();
    if (continuesBackup) await completeBackup(replica);
    await flushAs(replica, firstGeneration);
    await replica.log.close();
    disk.unlink(`${keyringGroup(dataDir).log}/${manifestName}`);
    disk.syncDirectory(keyringGroup(dataDir).log);
  }
  tidyLog(stopped.system);
  return replica;
}

/**
 * Converts a single node into a cluster member. Does nothing if it already is one.
 * @returns the position at which `cluster recover` continues.
 * @throws the error of an entry that cannot be applied; STORE_DISK_FULL.
 */
export async function attach(stopped: StoppedNode): Promise<Position> {
  await dropOwnLog(stopped, false);
  return (await stopped.withStore()).position;
}

/**
 * Like `attach`, but also continues the backup, and starts the log in an etcd that no node has
 * used. A recovery has the same effect, but opens the store again, which clients would wait for.
 * @returns the new keyring, or null after an interrupted attempt, which may need that recovery.
 */
export async function attachToNewLog(stopped: StoppedNode, { recovery, place }: ClusterRoot) {
  const replica = await dropOwnLog(stopped, stopped.system.destination !== null);
  if (replica === null) return null;
  const { node, position } = replica;
  const { keeper } = node;
  await keeper.write({ ...keeper.document, generation: firstGeneration + 1 });
  const entry = await continuingEntry(replica);
  const document = encodeDocument(keeper.document, place, node);
  const closure = await recovery.close();
  const adoption = { closure, index: position.index + 1, entry, document, keepsEarlier: false };
  return (await recovery.adopt(adoption)) ? keeper.document : null;
}

/** Refuses what would otherwise fail only after the member has been given a log of its own. */
function requireStartable({ clockGuard, node, position }: Replica): void {
  if (clockGuard.refusal !== null) throw clockGuard.refusal;
  if ((node.options.skipEntry ?? 0) > position.index)
    throw new StrongroomError("KEY_SKIP_REFUSED", `the store ends at entry ${position.index}`);
}

/**
 * A member that was killed has its last entries only in the cluster's log, unless its progress file
 * shows that it was idle. That file is outdated after a reboot, and is not copied with the data.
 */
function requireFlushed({ progress, disk, options }: NodeSystem, { index }: Position): void {
  const { formerIndex, isFormerExact } = progress;
  const wasIdle = isFormerExact && formerIndex === index;
  if (formerIndex <= index && (wasIdle || !mayBeUnflushed(disk, options.dataDir))) return;
  const applied = formerIndex > index ? `entry ${formerIndex}` : "an unknown number of entries";
  const detail = `it had applied ${applied}, and its store ends at ${index}`;
  throw new StrongroomError("DETACH_STORE_BEHIND", detail);
}

/**
 * Converts a cluster member into a single node.
 * @param acceptsOlder - Convert it even if its store lacks entries that it has applied.
 * @returns the position of the member's store, which excludes later entries of the cluster's log.
 * @throws DETACH_SEVERAL_GROUPS, DETACH_STORE_BEHIND, DATA_DIR_EMPTY, DATA_DIR_STORE_ONLY,
 *   DETACH_NOT_MEMBER.
 */
export async function detach(stopped: StoppedNode, acceptsOlder = false): Promise<Position> {
  const { disk, options } = stopped.system;
  const { dataDir } = options;
  tidyLog(stopped.system);
  const member = await stopped.withStore();
  const { position, node, place, engine } = member;
  if (node.keeper.document.generation < firstGeneration)
    throw new StrongroomError("DETACH_NOT_MEMBER", dataDir);
  if (!hasOwnLog(disk, dataDir)) {
    if (position.index === 0) throw new StrongroomError("DATA_DIR_EMPTY", "its store is empty");
    const { text } = engine.slots;
    if (text !== allSlots) throw new StrongroomError("DETACH_SEVERAL_GROUPS", `slots ${text}`);
    requireStartable(member);
    if (!acceptsOlder) requireFlushed(stopped.system, position);
    stopped.forgetPosition();
    await rewindKeyringFile(member);
    // The file may have been rebuilt, and a rerun needs it to recognize a partial log.
    await node.keeper.write(node.keeper.document);
    removeLeftovers(stopped.system);
    createSegmentLog(disk, keyringGroup(dataDir).log, place, position.index + 1);
  }
  markFlushed(disk, dataDir);
  const single = await stopped.withLog();
  if (!single.engine.identity.isRecorded) await recordIdentity(single, true);
  // The flush also replaces the node id of a store that came from another node.
  await flushAs(single, 0);
  return position;
}
