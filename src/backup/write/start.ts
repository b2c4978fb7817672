/**
 * The startup checks for `--backup`. They reject an outdated copy of the data directory, a database
 * that has been replaced, and a new database in place of a lost one. An unreachable destination
 * does not keep an existing database down, unless the operator has made it required.
 * @module
 */

import { isAbsolute, relative } from "node:path";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff, type RetryPolicy, retry, stoppable } from "../../base/retry.ts";
import {
  appendOnly,
  checkCreateOnce,
  type ObjectStore,
  withinAnswer,
} from "../../platform/objects/objects.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import { placeOf } from "../../platform/volumes/volumes.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { headNumberOf } from "../read/listing.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { freshMsMax, isRecovering, type OtherWriter, otherWriter } from "./author.ts";
import { giveWayTo, stopIfLogRestored } from "./fence.ts";
import { pollMs, watchMs } from "./old-timelines.ts";
import { awaitNextRecord, replacedWhileDown, requireNotReplaced } from "./replacement.ts";
import { type Successor, successorIn } from "./successor.ts";
import { matchTimeline, otherTimelines } from "./timeline-match.ts";
import { isUnreadable, type Reader, readHead } from "./writer-epochs.ts";

export const answerMsMax = 5000;
/** S3 fails single requests now and then, for example with SlowDown. A timeout is not repeated. */
const passingFailures: RetryPolicy = {
  backoff: exponentialBackoff(100, 400),
  attemptsMax: 4,
  deadlineMs: answerMsMax,
  retryIf: (error) => isStrongroomError(error, "DESTINATION_UNREACHABLE"),
};
const waitBackoff = exponentialBackoff(500, 5000);
/** Repeating the check would not change these errors. */
const verdicts = [
  "BACKUP_AHEAD",
  "DESTINATION_DRIVER_MISSING",
  "DESTINATION_UNSUITABLE",
  "LOG_LOST",
] as const;

type Check = (objects: ObjectStore, signal: AbortSignal) => Promise<void>;

/** The node's group number, as used in object names at the destination. */
export const groupOf = ({ cluster }: NodeSystem): number => cluster?.root.place.group ?? 0;

/**
 * Does not contact the destination.
 * @param given - Replaces the store that the options name.
 * @returns null without `--backup`.
 * @throws CONFIG_INVALID, DESTINATION_INVALID.
 */
export function openDestination(options: NodeOptions, given?: ObjectStore): ObjectStore | null {
  const objects = given ?? openConfigured(options);
  return objects !== null && options.backupAppendOnly === true ? appendOnly(objects) : objects;
}

const invalid = (text: string) => new StrongroomError("CONFIG_INVALID", text);

function openConfigured(options: NodeOptions): ObjectStore | null {
  if (options.backup === undefined) {
    if (options.backupRequired === true) throw invalid("backup-required requires backup to be set");
    return null;
  }
  if (options.encryption !== "on") throw invalid("backup requires encryption to be on");
  return openObjectStore(options.backup, options);
}

/** @throws CONFIG_INVALID if the destination is a directory inside the data directory. */
export async function requireOutsideData(system: NodeSystem): Promise<void> {
  const { destination, disk, options } = system;
  if (destination === null || !isAbsolute(destination.url)) return;
  const { path } = await placeOf(system.volumes, destination.url);
  const below = relative(disk.realPath(options.dataDir), path);
  if (below.split("/")[0] !== "..") throw invalid("backup must be outside the data directory");
}

/** @throws DESTINATION_*. */
export function probe(system: NodeSystem, objects: ObjectStore, signal: AbortSignal) {
  return checkCreateOnce(objects, `probe-${system.random.public(8).toString("hex")}`, { signal });
}

function insist(system: NodeSystem, objects: ObjectStore, work: Check): Promise<void> {
  return retry(system, passingFailures, () => withinAnswer(objects, answerMsMax, work));
}

/** True if the node need not fail because of this error of a check. */
function isTolerated({ options }: NodeSystem, error: unknown): boolean {
  if (options.backupRequired === true) return false;
  return isStrongroomError(error) && !verdicts.some((code) => code === error.code);
}

/** @returns true if the destination responded. */
async function check(system: NodeSystem, work: Check): Promise<boolean> {
  if (system.destination === null) return false;
  try {
    await insist(system, system.destination, work);
    return true;
  } catch (error) {
    // The writer will run into the problem again, and raise the alarm then.
    if (!isTolerated(system, error)) throw error;
    return false;
  }
}

/**
 * Must be called before a database is created. Only the destination can tell whether the node has
 * lost its volumes, so no error of it counts as an answer.
 * @param waits - Repeats the request until the destination answers, instead of failing.
 * @returns true if the destination accepts writes.
 * @throws BACKUP_AHEAD, DESTINATION_*, NODE_STOPPING.
 */
export async function requireNoTimeline(system: NodeSystem, keks: Reader["keks"], waits: boolean) {
  const { destination, options, primitives, scheduler, stopping, cluster, alarm } = system;
  if (destination === null) return false;
  const look: Check = async (objects, signal) => {
    const others = await otherTimelines({ objects, signal, keks, primitives }, groupOf(system));
    if (others !== null) throw new StrongroomError("BACKUP_AHEAD", others);
  };
  const policy: RetryPolicy = {
    backoff: waitBackoff,
    retryIf: (error) => waits && isTolerated(system, error),
    onRetry: async (error) => {
      // Another founder has created the database in the meantime.
      if (cluster !== null && (await cluster.root.keyring()) !== null) throw error;
      alarm("backup-waits", error, `startup is waiting: ${error.message}`);
    },
  };
  if (options.backupNewTimeline !== true)
    await retry({ scheduler: stoppable(scheduler, stopping) }, policy, () =>
      insist(system, destination, look),
    );
  return check(system, (objects, signal) => probe(system, objects, signal));
}

/**
 * A snapshot of an idle node has all entries in the timeline, so only the next record reveals that
 * the original is still running.
 * @throws BACKUP_OF_ORIGINAL.
 */
async function requireSilence(node: NodeSystem, { head, about }: OtherWriter): Promise<void> {
  const { clock, scheduler } = node;
  const { header } = head;
  const endMs = clock.monotonicMs() + watchMs;
  let number = header.number;
  const poll = async (objects: ObjectStore, signal: AbortSignal): Promise<void> => {
    number = await headNumberOf({ objects, signal }, header);
  };
  while (number <= header.number && clock.monotonicMs() < endMs) {
    if (node.stopping()) throw new StrongroomError("NODE_STOPPING");
    await scheduler.delay(pollMs);
    await check(node, poll);
  }
  if (number > header.number) throw new StrongroomError("BACKUP_OF_ORIGINAL", about);
}

/**
 * For a single node that has replayed its log and not written yet.
 * @returns true if the destination responded.
 * @throws BACKUP_AHEAD, BACKUP_OF_ORIGINAL, BACKUP_REPLACED, DESTINATION_*.
 */
export async function requireOwnHead(replica: BackupReplica): Promise<boolean> {
  const { node } = replica;
  let other: OtherWriter | null = null;
  let replaced: StrongroomError | null | undefined;
  const answers = await check(node, async (objects, signal) => {
    const reader = { objects, signal, primitives: node.primitives, keks: node.kekSet.keks };
    const askedMs = node.clock.nowMs();
    const match = await matchTimeline(replica, reader, groupOf(node));
    const isAhead = match.kind === "diverged" && match.reason.code === "BACKUP_AHEAD";
    if (isAhead && node.options.backupNewTimeline !== true) throw match.reason;
    const row = readTimelineRow(replica);
    if (typeof row === "object" && node.options.backupNewTimeline !== true) {
      const head = match.kind === "continue" ? match.head : null;
      const own = { group: groupOf(node), timeline: row.timeline };
      replaced = await replacedWhileDown(replica, reader, own, head);
      if (replaced !== null) return;
    }
    if (match.kind === "continue") other = await otherWriter(replica, reader, match.head, askedMs);
    await probe(node, objects, signal);
  });
  if (node.destination !== null) requireNotReplaced(node, answers ? (replaced ?? null) : replaced);
  if (other !== null) await requireSilence(node, other);
  return answers;
}

/**
 * For a node that has become the leader at startup. If its machine is the only voter, an old copy
 * of that machine has a quorum by itself, so it is checked like a single node. Any other etcd
 * may be an old copy too.
 * @throws BACKUP_AHEAD; LOG_LOST, after which the node waits; DESTINATION_*.
 */
export async function requireCurrentLog(replica: BackupReplica): Promise<void> {
  const { node } = replica;
  const file = node.cluster?.machine?.file;
  const isSoleVoter = file?.state === "member" && file.voters.length <= 1;
  if ((file !== undefined && file.state !== "member") || node.options.backupNewTimeline) return;
  await check(node, async (objects, signal) => {
    const reader = { objects, signal, primitives: node.primitives, keks: node.kekSet.keks };
    const match = await matchTimeline(replica, reader, groupOf(node));
    if (!isSoleVoter) return stopIfLogRestored(replica, reader, match);
    if (match.kind === "diverged" && match.reason.code === "BACKUP_AHEAD") throw match.reason;
  }).catch((error) => {
    // The writer repeats the check of such an etcd, so an election or an outage is no failure.
    if (isSoleVoter || !isStrongroomError(error) || error.code === "LOG_LOST") throw error;
  });
}

/**
 * For a member that has caught up with its group, and has not admitted clients yet.
 * @throws MACHINE_SUPERSEDED, BACKUP_OF_RECOVERY, BACKUP_REPLACED; LOG_LOST, after which the node
 *   waits; DESTINATION_*.
 */
export async function requireNoSuccessor(replica: BackupReplica): Promise<void> {
  const { node } = replica;
  if (node.destination === null) return;
  if (node.options.backupNewTimeline === true) return requireNotReplaced(node, null);
  const { machine, state } = replica;
  while (machine.midEntry && state.fault === null) {
    if (node.stopping()) throw new StrongroomError("NODE_STOPPING");
    await node.scheduler.delay(1);
  }
  // A halted node serves nothing.
  const row = state.fault === null ? readTimelineRow(replica) : "none";
  if (typeof row === "string") return;
  let successor: Successor | null = null;
  let replaced: StrongroomError | null | undefined;
  let isRecent = false;
  const look: Check = async (objects, signal) => {
    const reader = { objects, signal, primitives: node.primitives, keks: node.kekSet.keks };
    const name = { group: groupOf(node), timeline: row.timeline };
    const head = await readHead(reader, name).catch((error) => {
      if (!isUnreadable(error)) throw error;
      return error;
    });
    successor = await successorIn(replica, reader, head);
    const own = head instanceof StrongroomError ? null : head;
    isRecent = own !== null && node.clock.nowMs() - own.content.timeMs < freshMsMax;
    const mayBeReplaced = successor === null && !isRecovering(node);
    replaced = mayBeReplaced ? await replacedWhileDown(replica, reader, name, own) : null;
  };
  await check(node, look);
  if (replaced && isRecent) {
    await awaitNextRecord(replica);
    await check(node, look);
  }
  requireNotReplaced(node, replaced);
  const reason = successor === null ? null : await giveWayTo(replica, successor, "starting");
  if (reason === null) return;
  if (reason.code !== "BACKUP_SUPERSEDED") throw reason;
  throw new StrongroomError("LOG_LOST", reason.detail);
}

/** For a cluster member, which may become the writer at any time. @throws DESTINATION_*. */
export async function requireRequiredDestination(system: NodeSystem): Promise<void> {
  if (system.options.backupRequired === true)
    await check(system, (objects, signal) => probe(system, objects, signal));
}
