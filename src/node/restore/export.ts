/**
 * Exports a backup as a single RDB file. Each group is restored into a directory next to the file,
 * which is unreadable without the backup, and is read from there. The file is plaintext, so it
 * has no name until it is complete, and a killed export leaves nothing of it. Where the system does
 * not support that, its name ends with `.partial`. Search indexes go into a second file, as
 * commands.
 * @module
 */

import { dirname, resolve } from "node:path";
import { deviate } from "../../backup/read/deviations.ts";
import type { Cut } from "../../backup/read/plan.ts";
import { RdbEncoder, readAt } from "../../backup/read/rdb.ts";
import { RdbFile } from "../../backup/read/rdb-file.ts";
import { checkSignal } from "../../backup/read/source.ts";
import { StrongroomError } from "../../base/errors.ts";
import { labels } from "../../base/labels.ts";
import type { Disk } from "../../base/ports.ts";
import { erasedLater } from "../../key-management/erasure/restored.ts";
import { ScratchDisk } from "../../platform/disk/scratch.ts";
import { folders } from "../../replica/files/data-directory.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { Dialect } from "../../state/commands/rdb/timed-hash.ts";
import { IndexCatalog } from "../../state/search/schema/catalog.ts";
import { indexCommands } from "./index-commands.ts";
import { NewDirectory, removeTree, suspended } from "./new-directory.ts";
import { withReplayed } from "./replay.ts";
import { type RestoreDeps, type RestoreOptions, withSystems } from "./system.ts";

interface ExportRequest extends Omit<RestoreOptions, "dataDir"> {
  readonly cuts: readonly Cut[];
  readonly file: string;
  readonly dialect: Dialect;
}

interface Exported {
  readonly keys: number;
  readonly libraries: number;
  readonly bytes: number;
  readonly rdbVersion: number;
  /** The file with the commands that create the search indexes. Absent if there are none. */
  readonly indexFile?: string;
}

/** Number of encoder steps between yields to the event loop, which delivers signals. */
const stepsPerTurn = 16;

/** @throws RESTORE_TARGET_NOT_EMPTY. */
export function checkFile(disk: Disk, file: string): void {
  if (disk.status(file) !== null)
    throw new StrongroomError("RESTORE_TARGET_NOT_EMPTY", `${file} exists`);
}

/**
 * The disk for a group's temporary copy. Its key is derived from secrets that only the base backup
 * has, so that a repeated export can use the downloads, but they do not outlive a pruned backup.
 */
async function scratchFor({ disk, random, primitives }: NodeSystem, cut: Cut, directory: string) {
  const { content } = await cut.overview.reader.base(cut.base.record);
  const partKeys = content.segments.flatMap(({ parts }) => parts.map(({ key }) => key));
  const secret = Buffer.concat([Buffer.from(labels.exportCopy), ...partKeys]);
  const scratch = new ScratchDisk(disk, random, { directory, key: primitives.sha256(secret) });
  secret.fill(0);
  const downloads = `${directory}/${folders.downloaded}`;
  for (const path of disk.list(downloads).map((name) => `${downloads}/${name}`))
    if (disk.status(path)?.kind === "file" && !scratch.canRead(path)) disk.unlink(path);
  return scratch;
}

/** @returns the group's search indexes. */
async function exportGroup(system: NodeSystem, cut: Cut, encoder: RdbEncoder, deps: RestoreDeps) {
  const { source, kekSet } = deps;
  const downloadsIn = dirname(system.options.dataDir);
  using disk = await scratchFor(system, cut, downloadsIn);
  const replay = { system: { ...system, disk }, kekSet, cut, downloadsIn };
  return await withReplayed(replay, async (replica) => {
    await replica.flusher.flush();
    await replica.store.compactor.stop();
    if (replica.hasQueues)
      deviate(source, "no-queues", "an RDB file has no SQS queues, unlike `backup restore`");
    const timeMs = Math.max(cut.timeMs, replica.machine.timeMs);
    using erased = erasedLater(replica, cut.erasures);
    const isErased = (key: Buffer): boolean => erased.match(key) !== null;
    let steps = 0;
    const read = <T>(work: () => T): T => readAt(replica, timeMs, work);
    const state = { databases: replica.databases, read, slots: cut.slots, isErased };
    for (const part of encoder.group(state)) {
      source.progress(`group ${cut.group}: writing the file`, part);
      if (++steps % stepsPerTurn === 0) await system.scheduler.yieldNow();
      checkSignal(source);
    }
    const catalog = new IndexCatalog(replica.databases.indexes);
    return { version: catalog.version, commands: indexCommands(catalog) };
  });
}

/** @throws the same errors as `restore`. */
export function exportRdb(request: ExportRequest, deps: RestoreDeps): Promise<Exported> {
  const path = resolve(request.file);
  const work = `${path}.restoring`;
  const partial = `${path}.partial`;
  const indexFile = `${path}.indexes`;
  return withSystems({ ...request, dataDir: work }, deps, async (systemAt) => {
    const { disk } = systemAt(work);
    checkFile(disk, path);
    // Throws if the file's directory does not exist, rather than creating it.
    disk.syncDirectory(dirname(path));
    using held = new DisposableStack();
    const left = disk.status(work);
    // The operator did not specify this path, so only an earlier export by this user can have
    // created it.
    if (left !== null && (left.kind !== "directory" || left.isForeign))
      throw new StrongroomError("RESTORE_TARGET_UNSAFE", `${work} is not from your own export`);
    held.defer(() => removeEmpty(disk, work));
    const outer = held.use(new NewDirectory(disk, work));
    for (const each of [partial, indexFile]) {
      if (left !== null) removeTree(disk, each);
      checkFile(disk, each);
    }
    const unnamed = disk.createUnnamed?.(partial) ?? null;
    const file = unnamed?.file ?? disk.open(partial, { mode: "create" });
    held.defer(() => removeTree(disk, partial));
    held.defer(() => file.close());
    const rdb = new RdbFile(file);
    const encoder = new RdbEncoder(rdb, request.dialect);
    let indexes = { version: -1, commands: "" };
    for (const cut of request.cuts) {
      using directory = new NewDirectory(disk, `${work}/group-${cut.group}`);
      const own = await exportGroup(systemAt(directory.path), cut, encoder, deps).catch((error) => {
        throw suspended([outer], error);
      });
      if (own.version > indexes.version) indexes = own;
    }
    rdb.finish();
    checkFile(disk, path);
    if (indexes.commands !== "") writeText(disk, indexFile, indexes.commands);
    if (unnamed === null) disk.rename(partial, path);
    else unnamed.link(path);
    disk.syncDirectory(dirname(path));
    const { keys, libraries } = encoder;
    const sizes = { keys, libraries: libraries.size, bytes: rdb.bytes, rdbVersion: rdb.version };
    return indexes.commands === "" ? sizes : { ...sizes, indexFile };
  });
}

function writeText(disk: Disk, path: string, text: string): void {
  const file = disk.open(path, { mode: "create" });
  try {
    file.write(Buffer.from(text), 0);
    file.sync();
    disk.syncDirectory(dirname(path));
  } catch (error) {
    removeTree(disk, path);
    throw error;
  } finally {
    file.close();
  }
}

/** A directory inherited from a killed export is left in place. */
function removeEmpty(disk: Disk, path: string): void {
  if (disk.status(path)?.kind === "directory" && disk.list(path).length === 0)
    disk.removeDirectory(path);
}
