/**
 * Reads keys as they were at an earlier time, for a running node. It replays the backup of each
 * group that held them into a temporary folder of the data directory, which only this process can
 * read. See docs/design/backup.md#earlier-values.
 * @module
 */

import { bytesOfBase } from "../../backup/read/base-files.ts";
import type { Target } from "../../backup/read/overview.ts";
import { type Cut, planRestore } from "../../backup/read/plan.ts";
import { readAt } from "../../backup/read/rdb.ts";
import { type BackupSource, checkSignal, timelinesAt } from "../../backup/read/source.ts";
import { Timelines } from "../../backup/read/timeline.ts";
import { StrongroomError } from "../../base/errors.ts";
import { makeRoom } from "../../base/garbage.ts";
import { isSmall, residentBytesBesideEtcd } from "../../base/memory-budget.ts";
import { erasedLater } from "../../key-management/erasure/restored.ts";
import { ScratchDisk } from "../../platform/disk/scratch.ts";
import type { ErasureOperations } from "../../replica/api/erasure-api.ts";
import { folders } from "../../replica/files/data-directory.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CommandContext } from "../../state/commands/command.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { ErasureGuard } from "./erasure-guard.ts";
import { NewDirectory, removeTree } from "./new-directory.ts";
import { withReplayed } from "./replay.ts";
import { withSystems } from "./system.ts";

export interface PastRequest {
  readonly target: Target;
  readonly database: number;
  readonly keys: readonly Buffer[];
  readonly prefixes: readonly Buffer[];
}

/** Some of the requested keys. They existed at that time, and no erasure covers them. */
export interface PastPage {
  readonly keys: readonly Buffer[];
  /** Runs a read of the earlier state. It is valid only while the page is being visited. */
  read<T>(work: (context: CommandContext) => T): T;
  /** Call before a key's value is dumped. @throws PAST_MEMORY_FULL. */
  requireRoomFor(key: Buffer): void;
  /**
   * Call before anything of the page is shown or stored.
   * @throws PAST_ERASURE_PENDING if an erasure has begun since the backup was read.
   */
  confirm(): Promise<void>;
}

interface PastParts {
  readonly node: NodeContext;
  readonly source: BackupSource;
  readonly erasure: ErasureOperations;
  /** The timeline that this node's group is writing, or "" if it is not known. */
  readonly timeline: string;
  /** Measures the memory of the process. */
  readonly usedBytes: () => number;
}

type Visit = (page: PastPage) => Promise<void>;

const scanKeys = 256;
/** The serving replica has the node's memory, so the second one gets little. */
const cacheBytesMax = 64 << 20;
const smallCacheBytesMax = 4 << 20;
/**
 * The memory that is left for the kernel, and for the requests that arrive before the next check.
 */
const marginBytes = 24 << 20;
/** A value is copied several times between its dump and its place in the live database. */
const copiesPerValue = 4;
/** Smaller amounts of memory are within the margin. */
const checkedBytesMin = 1 << 20;
/** The replayed log needs space too, and the node must keep room for its own writes. */
const spacePerBaseByte = 2;

async function plan(timelines: Timelines, { timeline }: PastParts, { target }: PastRequest) {
  const all = await timelinesAt(timelines.source);
  // Nobody can be asked whether another timeline is only a test copy, so its erasures count.
  const foreignErasures = { apply: all.map((one) => one.timeline), ignore: [] };
  const own = timeline === "" ? [] : [timeline];
  const request = { target, timelines: own, expected: [], partial: false, foreignErasures };
  return planRestore(timelines, { ...request, namesCluster: true });
}

/** @throws PAST_DISK_FULL. */
async function requireSpace({ disk, options }: NodeContext, cut: Cut): Promise<void> {
  const { content } = await cut.overview.reader.base(cut.base.record);
  const needed = spacePerBaseByte * bytesOfBase(content);
  if (disk.freeBytes(options.dataDir) < needed)
    throw new StrongroomError("PAST_DISK_FULL", `it needs ${Math.ceil(needed / 2 ** 20)} MiB`);
}

/**
 * The second replica has a key index of its own, for which the node's limits leave no room. Its
 * size is not known in advance, so the process is measured as the replay advances.
 * @throws PAST_MEMORY_FULL if `bytes` more could make the kernel kill the node.
 */
function requireMemory({ node, usedBytes }: PastParts, bytes = checkedBytesMin): void {
  if (bytes < checkedBytesMin) return;
  const { memoryBytes } = node.settings;
  const bytesMax =
    node.etcdBytes > 0 ? residentBytesBesideEtcd(memoryBytes) : memoryBytes - marginBytes;
  makeRoom(bytes);
  if (usedBytes() + bytes > bytesMax)
    throw new StrongroomError(
      "PAST_MEMORY_FULL",
      `it has ${Math.floor(memoryBytes / 2 ** 20)} MiB`,
    );
}

/** Yields the candidates for a request in pages, each with the completed fraction of the search. */
function* candidates(read: PastPage["read"], { database, keys, prefixes }: PastRequest) {
  const hasPrefix = (key: Buffer): boolean =>
    prefixes.some((prefix) => key.subarray(0, prefix.length).equals(prefix));
  const distinct = new Map(keys.map((key) => [key.toString("latin1"), key]));
  yield { found: [...distinct.values()].filter((key) => !hasPrefix(key)), part: 0 };
  if (prefixes.length === 0) return;
  const total = read(({ keyspace }) => keyspace.directory.count(database));
  let seen = 0;
  let cursor = 0n;
  do {
    const page = read(({ keyspace }) => keyspace.directory.scan(database, cursor, scanKeys, true));
    seen += page.keys.length;
    cursor = page.cursor;
    yield { found: page.keys.filter(hasPrefix), part: seen / Math.max(1, total) };
  } while (cursor !== 0n);
}

async function visitGroup(
  replica: Replica,
  { parts, cut, guard }: { parts: PastParts; cut: Cut; guard: ErasureGuard },
  request: PastRequest,
  visit: Visit,
): Promise<void> {
  const { databases, node } = replica;
  const { source } = cut.overview.reader;
  await replica.flusher.flush();
  await replica.store.compactor.stop();
  const timeMs = Math.max(cut.timeMs, replica.machine.timeMs);
  const context = { keyspace: databases, db: databases.database(request.database) };
  const read: PastPage["read"] = (work) => readAt(replica, timeMs, () => work(context));
  using erased = erasedLater(replica, cut.erasures);
  const isWanted = (key: Buffer): boolean =>
    cut.slots[slotOf(key)] === 1 && erased.match(key) === null && read(({ db }) => db.exists(key));
  const requireRoomFor = (key: Buffer): void =>
    requireMemory(parts, copiesPerValue * read(({ db }) => db.memoryBytes(key)));
  const step = `group ${cut.group}: reading the keys`;
  for (const { found, part } of candidates(read, request)) {
    source.progress(step, part);
    const keys = found.filter(isWanted);
    if (keys.length > 0) await visit({ keys, read, requireRoomFor, confirm: () => guard.check() });
    await node.scheduler.yieldNow();
    checkSignal(source);
  }
  source.progress(step, 1);
}

/**
 * Calls `visit` for each page of the requested keys. Calls for one node must not overlap.
 * @throws PAST_*, BACKUP_*, DESTINATION_*, KEK_*, RESTORE_*, and the errors of `visit`.
 */
export async function readPastKeys(parts: PastParts, request: PastRequest, visit: Visit) {
  const { node, erasure } = parts;
  const { disk, clock, random, scheduler, build, kekSet, options } = node;
  await using guard = await ErasureGuard.start(erasure, scheduler);
  const source: BackupSource = {
    ...parts.source,
    signal: AbortSignal.any([parts.source.signal, guard.signal]),
    progress(step, part) {
      requireMemory(parts);
      parts.source.progress(step, part);
    },
  };
  await using timelines = new Timelines(source);
  const dataDir = `${options.dataDir}/${folders.past}`;
  const cacheBytes = Math.min(
    options.cacheBytes,
    isSmall(node.settings.memoryBytes) ? smallCacheBytesMax : cacheBytesMax,
  );
  using scratch = ScratchDisk.ephemeral(disk, random, dataDir);
  const deps = { disk: scratch, clock, random, scheduler, build, source, kekSet };
  try {
    for (const cut of await plan(timelines, parts, request)) {
      const holdsKey = request.keys.some((key) => cut.slots[slotOf(key)] === 1);
      if (!holdsKey && request.prefixes.length === 0) continue;
      guard.requireListed(cut);
      await requireSpace(node, cut);
      await withSystems({ ...options, dataDir, cacheBytes }, deps, async (systemAt) => {
        using directory = new NewDirectory(disk, dataDir);
        const replay = { system: systemAt(directory.path), kekSet, cut };
        await withReplayed(replay, (replica) =>
          visitGroup(replica, { parts, cut, guard }, request, visit),
        );
      });
    }
  } catch (error) {
    throw guard.signal.aborted ? guard.signal.reason : error;
  } finally {
    removeTree(disk, dataDir);
  }
}
