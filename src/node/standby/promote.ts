/**
 * Turns a stopped standby into a database, with the last step of an ordinary restore. That step
 * works on hard links to the copy's files, so the standby is intact if it fails or is interrupted.
 *
 * Hazards: the primary may still be running, the backup may have writes or erasures that the copy
 * cannot reach, and the database may have moved on to another timeline. Each of these needs a
 * decision by the operator.
 * @module
 */
import { deviate } from "../../backup/read/deviations.ts";
import { type ErasureChoices, erasuresFor } from "../../backup/read/erasures.ts";
import { type ExpectedHead, requireHead } from "../../backup/read/expected-head.ts";
import { type Overview, renderMs } from "../../backup/read/overview.ts";
import { checkErasuresKnown } from "../../backup/read/plan.ts";
import { type BackupSource, checkSignal } from "../../backup/read/source.ts";
import { type OpenedRecord, type TimelineReader, Timelines } from "../../backup/read/timeline.ts";
import { pollMs, watchMs } from "../../backup/write/old-timelines.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { isStandby, isUsed, keyringGroup } from "../../replica/files/data-directory.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { clockStepMsMax } from "../../replica/propose/clock-vote.ts";
import { removeTree } from "../restore/new-directory.ts";
import { noKekChanges, readKekChanges, removedKekIn } from "../restore/removed-keks.ts";
import { closingAfter, dropUnusedKeys, openStored } from "../restore/replay.ts";
import { forgetFormer, requireAllKeks, restoreGroup } from "../restore/restore.ts";
import { type RestoreDeps, withSystems } from "../restore/system.ts";
import type { Marker, Promoted } from "./directory.ts";
import { Standby, type StandbyRequest } from "./standby.ts";

export interface PromoteRequest extends StandbyRequest {
  /** Write the directory of a cluster member, which has no log. */
  readonly cluster: boolean;
  readonly expected: readonly ExpectedHead[];
  readonly foreignErasures: ErasureChoices;
}

/** Unreadable records may have higher numbers than a new one, so a listing has this many names. */
const listedMax = 100;

/**
 * Waits until a timeline has had no new record for longer than an idle primary pauses. The time in
 * its head proves nothing, because a replicated bucket may deliver every record minutes late.
 * @param silentMs - For how long `head` is already known to have been the last record.
 * @throws RESTORE_DIFFERS.
 */
async function requireSilence(reader: TimelineReader, head: OpenedRecord, silentMs: number) {
  const { source, name } = reader;
  const { header, content } = head;
  const later = async () => (await reader.numbers(listedMax)).filter((one) => one > header.number);
  const before = await later();
  const hasStopped = content.kind === "entries" && content.isFinal;
  if (before.length === 0 && hasStopped) return;
  for (let ms = before.length === 0 ? silentMs : 0; ms < watchMs; ms += pollMs) {
    source.progress("checking that the primary has stopped", (ms + pollMs) / watchMs);
    await source.scheduler.delay(pollMs, source.signal);
    if (`${await later()}` === `${before}`) continue;
    const text =
      `the primary is still writing to timeline ${name.timeline}, and its later writes would be ` +
      "missing: stop it first, unless this is a drill";
    deviate(source, "live-primary", text);
  }
}

/** @returns the overview once the primary is silent. @throws RESTORE_DIFFERS. */
async function afterPrimary(standby: Standby, all: Timelines, first: Overview): Promise<Overview> {
  const { reader, head } = first;
  if (all.source.accepted?.includes("live-primary")) return first;
  const { silence } = standby.directory.marker as Marker;
  const isKnown = standby.hasWantedCopy && silence?.record === head.header.number;
  await requireSilence(reader, head, isKnown ? silence.ms : 0);
  // A primary that cannot continue its timeline branches off.
  for (const other of await standby.newerTimelines(head.content.timeMs))
    if (other.author.origin?.kind === "branch")
      await requireSilence(all.of(other.header), other, 0);
  // The reader would remember a late key object as missing.
  await reader.close();
  return standby.overview(all);
}

/**
 * A backup lists an erasure only until its older base backups are gone, but a standby can outlast
 * them. @throws RESTORE_DIFFERS.
 */
function checkErasuresListed({ base, reader }: Overview, index: number): void {
  const oldest = base?.bases[0];
  if (oldest === undefined || oldest.index <= index) return;
  const text =
    `the backup no longer lists the erasures before ${renderMs(oldest.timeMs)}, and the ` +
    "standby's state is older, so erased keys may return";
  deviate(reader.source, "unknown-erasures", text);
}

/** Applies the rest of the backup. @returns the erasures and changes of KEKs that it lists. */
async function readToEnd(standby: Standby, request: PromoteRequest, { source }: RestoreDeps) {
  await using timelines = new Timelines(source);
  const first = await standby.orProblem(standby.overview(timelines));
  if (first instanceof StrongroomError) {
    const isWrong = !standby.hasWantedCopy || first.code === "STANDBY_OTHER_DATABASE";
    if (isWrong || first.facts.rejectsClock || request.expected.length > 0) throw first;
    // A wrong KEK is the better explanation.
    const { machine } = (await standby.open()).replica;
    // The timeline may have been deleted because the database has continued in another one.
    if (request.timeline === undefined && first.code.startsWith("BACKUP_"))
      await standby.refuseNewerTimeline(machine.timeMs);
    const advice = first.code === "KEK_WRONG" ? "; configure a current KEK if you have one" : "";
    const text =
      `${first.message}${advice}; without the backup, it is unknown whether the primary has ` +
      "stopped, and whether it has later writes or erasures";
    deviate(source, "no-backup", text);
    if (first.code !== "DESTINATION_UNREACHABLE") await standby.catchUp(Number.POSITIVE_INFINITY);
    return { erasures: [], kekChanges: noKekChanges };
  }
  if (request.timeline === undefined) await standby.refuseNewerTimeline(first.head.content.timeMs);
  const overview = await afterPrimary(standby, timelines, first);
  const { header, content } = overview.head;
  for (const head of request.expected) await requireHead([overview], head, [header.timeline]);
  checkErasuresKnown(overview);
  const erasures = await erasuresFor(timelines, overview, request.foreignErasures);
  const obstacle = await standby.orProblem(standby.sync(overview, 0));
  const copy = await standby.open().catch((error) => Promise.reject(obstacle ?? error));
  const missed = obstacle ?? overview.headCorruption;
  if (missed !== null) {
    const text =
      `the standby's last write is from ${renderMs(copy.replica.machine.timeMs)}, and it does ` +
      `not match the backup's record of ${renderMs(content.timeMs)}: ${missed.message}`;
    deviate(source, "older-state", text);
  }
  checkErasuresListed(overview, copy.index);
  const kekChanges = missed === null ? noKekChanges : await readKekChanges(overview, copy.index);
  return { erasures, kekChanges };
}

/** Only a silence that was timed on the monotonic clock tells a long outage from a wrong clock. */
function isMuchLater({ clock, directory }: Standby, timeMs: number): boolean {
  return clock.nowMs() - Math.max(timeMs, directory.marker?.reachedMs ?? 0) > clockStepMsMax;
}

/**
 * A clock that is ahead would expire keys in what may be the last copy, and the database would
 * refuse writes once it was corrected. @throws RESTORE_DIFFERS.
 */
function checkClock(source: BackupSource, standby: Standby, timeMs: number): void {
  if (!isMuchLater(standby, timeMs)) return;
  const text =
    `the standby's state is from ${renderMs(timeMs)}, but keys would expire by this machine's ` +
    `clock, which shows ${renderMs(standby.clock.nowMs())}: correct the clock if it is wrong`;
  deviate(source, "clock", text);
}

/** The copy may be gone, so the other checks cannot be repeated. @throws RESTORE_DIFFERS. */
function checkInterrupted(source: BackupSource, standby: Standby, { timeMs }: Promoted): void {
  if (!isMuchLater(standby, timeMs)) return;
  const text =
    `an interrupted promotion has left the state of ${renderMs(timeMs)}, and this machine's ` +
    `clock shows ${renderMs(standby.clock.nowMs())}: check that clock, and if the primary has ` +
    "written since, restore its backup into another directory instead";
  deviate(source, "older-state", text);
}

async function writeDatabase(
  standby: Standby,
  system: NodeSystem,
  request: PromoteRequest,
  deps: RestoreDeps,
): Promise<Promoted> {
  const { source, kekSet } = deps;
  const { disk } = system;
  const { erasures, kekChanges } = await readToEnd(standby, request, deps);
  const copy = await standby.open();
  const { group, timeline, database, wasCluster } = standby.directory.marker as Marker;
  const { node, machine, executor, flusher, store } = copy.replica;
  const { keystore, keeper } = node;
  const timeMs = copy.position?.timeMs ?? machine.timeMs;
  checkClock(source, standby, timeMs);
  const removed = removedKekIn(copy.replica, kekChanges);
  if (removed !== undefined) throw new StrongroomError("STANDBY_KEK_REMOVED", removed);
  removeTree(disk, standby.directory.downloads);
  // After a crash, the keyring file and the manifest may be ahead of the store's last commit.
  await executor.unwrapMissing();
  await flusher.flush();
  await store.rewriteManifest();
  await copy.stop();
  dropUnusedKeys(copy.replica);
  const from = keyringGroup(node.options.dataDir).store;
  const to = keyringGroup(request.dataDir).store;
  disk.makeDirectory(to);
  for (const name of disk.list(from)) disk.link(`${from}/${name}`, `${to}/${name}`);
  disk.syncDirectory(to);
  const { index } = copy;
  const renewal = { source, group, timeline, index, timeMs, wasCluster, erasures, undone: [] };
  const target = { ...request, isLastCopy: true };
  const restored = await restoreGroup(system, renewal, target, (nodeId, work) =>
    closingAfter(async (closers) => {
      // With the index 0, the keyring file is written again from the store.
      const document = { ...keeper.document, nodeId: nodeId ?? node.identity.id, appliedIndex: 0 };
      const stored = { system, kekSet, source, group, keystore, document };
      return work(await openStored(stored, index + 1, closers));
    }),
  );
  return { ...restored, timeline, database, index, timeMs, lastWriteMs: machine.timeMs };
}

function requireStandby(disk: Disk, dataDir: string): void {
  if (isStandby(disk, dataDir)) return;
  const detail = isUsed(disk, dataDir) ? `${dataDir} already holds a database` : dataDir;
  throw new StrongroomError("STANDBY_NOT_FOUND", detail);
}

/**
 * @throws STANDBY_*, RESTORE_*, BACKUP_*, DESTINATION_*, KEK_*. The standby can then be promoted or
 *   continued as before.
 */
export function promote(request: PromoteRequest, deps: RestoreDeps): Promise<Promoted> {
  const { dataDir, stateDir } = request;
  return withSystems(request, deps, (systemAt) =>
    closingAfter(async (closers) => {
      const system = systemAt(dataDir);
      requireStandby(system.disk, dataDir);
      requireAllKeks(deps);
      const standby = new Standby(request, deps, systemAt);
      const { directory } = standby;
      closers.push(
        () => directory[Symbol.dispose](),
        () => standby.closeCopy(),
      );
      const earlier = directory.marker?.promoted;
      if (earlier !== undefined) checkInterrupted(deps.source, standby, earlier);
      const promoted = earlier ?? (await writeDatabase(standby, system, request, deps));
      checkSignal(deps.source);
      forgetFormer(system.disk, stateDir, dataDir);
      directory.mark({ ...(directory.marker as Marker), promoted });
      directory.finishPromotion();
      return promoted;
    }),
  ).catch((error: unknown) => {
    if (!isStrongroomError(error, "RESTORE_DIFFERS")) throw error;
    throw new StrongroomError("STANDBY_PROMOTION_REFUSED", error.detail);
  });
}
