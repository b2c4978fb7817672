/**
 * Names of the files and directories inside the data directory. They contain no user data.
 * @module
 */
import { dirname, join } from "node:path";
import type { GroupId } from "../../base/brand.ts";
import type { Disk } from "../../base/ports.ts";
import { isDiskFull } from "../../formats/files/batch-file.ts";

export const folders = {
  /** The segments that an unfinished restore has fetched from the backup. */
  downloaded: "downloaded",
  /** A file that exists while the store is being replaced by a snapshot of another node. */
  incoming: "incoming",
  /** A file that exists while the node is new to its group. See `bin/joining.ts`. */
  joining: "joining",
  lock: "lock",
  log: "log",
  /** An earlier state from the backup, kept while keys are read from it. */
  past: "past",
  reserve: "reserve",
  /** A file that exists until a restore from a backup has finished. */
  restoring: "restoring",
  /** Hard links to the store's files, kept while another node or the backup reads them. */
  snapshot: "snapshot",
  /** The data of a standby, until it is promoted. */
  standby: "standby",
  store: "store",
  /** A file that exists while a member may have applied entries that its store lacks. */
  unflushed: "unflushed",
} as const;

/** All names that this program creates in a data directory. */
export const knownNames: readonly string[] = [
  folders.downloaded,
  "encryption",
  folders.incoming,
  folders.joining,
  folders.lock,
  folders.log,
  folders.past,
  folders.reserve,
  folders.restoring,
  folders.snapshot,
  folders.standby,
  folders.store,
  folders.unflushed,
];

/** A group's directories, and its number, which is part of every file and encrypted record. */
export interface GroupPlace {
  readonly group: GroupId;
  readonly log: string;
  readonly store: string;
}

/** The location of the group whose log holds the keyring. An embedded node has no other group. */
export function keyringGroup(dataDir: string): GroupPlace {
  return {
    group: 0 as GroupId,
    log: `${dataDir}/${folders.log}`,
    store: `${dataDir}/${folders.store}`,
  };
}

/** True if there is a log, a store or a keyring file. A failed start may leave other files. */
export function holdsData(disk: Disk, dataDir: string): boolean {
  const filled = (name: string): boolean => disk.list(`${dataDir}/${name}`).length > 0;
  const keyringFile = `${dataDir}/encryption/keys.json`;
  return filled(folders.log) || filled(folders.store) || disk.status(keyringFile) !== null;
}

/** The data directory that contains this path, or null. */
export function enclosingDataDir(disk: Disk, path: string): string | null {
  const kindOf = (...parts: string[]) => disk.status(join(...parts))?.kind;
  const isDataDir = (place: string): boolean =>
    kindOf(place) === "directory" &&
    kindOf(place, folders.lock) === "file" &&
    kindOf(place, folders.store) === "directory";
  for (let place = dirname(disk.realPath(path)); place !== dirname(place); place = dirname(place))
    if (isDataDir(place)) return place;
  return null;
}

/**
 * Records in the lock file that a database was created here. A first start that failed leaves the
 * lock file empty. The marker survives if everything else is deleted, so the loss can be reported.
 * If the disk is full, a later start writes the text.
 */
export function markUsed(disk: Disk, dataDir: string): void {
  if (isUsed(disk, dataDir)) return;
  const file = disk.open(`${dataDir}/${folders.lock}`, { mode: "write" });
  try {
    file.write(Buffer.from("This directory holds a Strongroom database.\n"), 0);
    file.sync();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  } finally {
    file.close();
  }
}

/** True if a database was ever created in the directory, even if its files are gone. */
export function isUsed(disk: Disk, dataDir: string): boolean {
  return (disk.status(`${dataDir}/${folders.lock}`)?.bytes ?? 0) > 0;
}

/**
 * True for the directory of a standby. The marker file is empty during an ordinary restore, and
 * until a standby's first copy is complete. Hazard: such a directory may be cleared, so the lock
 * file has to show that an empty marker has lost its content.
 */
export function isStandby(disk: Disk, dataDir: string): boolean {
  const marker = disk.status(`${dataDir}/${folders.restoring}`);
  if (marker === null) return false;
  if (marker.bytes > 0) return true;
  return isUsed(disk, dataDir) && disk.list(`${dataDir}/${folders.standby}`).length > 0;
}

/** Marks the store as incomplete. A cluster member deletes it at its next start. */
export function markIncoming(disk: Disk, dataDir: string): void {
  disk.replaceFile(`${dataDir}/${folders.incoming}`, Buffer.alloc(0));
}

export const joiningPath = (dataDir: string): string => `${dataDir}/${folders.joining}`;

/** Uses no temporary file, which after a crash would make a new directory look foreign. */
function createMarker(disk: Disk, path: string): void {
  if (disk.status(path) === null) disk.open(path, { mode: "create" }).close();
  disk.syncDirectory(dirname(path));
}

export function markJoining(disk: Disk, dataDir: string): void {
  createMarker(disk, joiningPath(dataDir));
}

const unflushedPath = (dataDir: string): string => `${dataDir}/${folders.unflushed}`;

/** True if a member has not stopped cleanly in this directory, or in the one it was copied from. */
export function mayBeUnflushed(disk: Disk, dataDir: string): boolean {
  return disk.status(unflushedPath(dataDir)) !== null;
}

/** A member must start even on a full disk, and then has only its progress file as evidence. */
export function markUnflushed(disk: Disk, dataDir: string): void {
  try {
    createMarker(disk, unflushedPath(dataDir));
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

export function markFlushed(disk: Disk, dataDir: string): void {
  if (!mayBeUnflushed(disk, dataDir)) return;
  disk.unlink(unflushedPath(dataDir));
  disk.syncDirectory(dataDir);
}

/** fsck(8) creates this directory at the root of a volume. */
export const ofVolumes = "lost+found";

/** Lists the directory entries that were created neither by this program nor by the file system. */
export function foreignNames(disk: Disk, dataDir: string): string[] {
  return disk.list(dataDir).filter((name) => !knownNames.includes(name) && name !== ofVolumes);
}
