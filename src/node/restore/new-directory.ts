/**
 * A data directory that a restore is writing. Hazard: a node must never start on partial data, so
 * the file `restoring` is made durable first and deleted last. A failed restore deletes everything,
 * except that it keeps its downloads after an outage. The next restore takes over such a directory,
 * as well as one left by a killed restore.
 * @module
 */
import { dirname, isAbsolute, resolve } from "node:path";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import { placeOf, systemVolumes } from "../../platform/volumes/volumes.ts";
import {
  enclosingDataDir,
  folders,
  isStandby,
  markUsed,
  ofVolumes,
} from "../../replica/files/data-directory.ts";
import { type DirectoryLock, lockDirectory } from "../directory-lock.ts";

export const markerOf = (path: string): string => `${path}/${folders.restoring}`;

/** Deletes a file, or a directory with all its contents. */
export function removeTree(disk: Disk, path: string): void {
  const status = disk.status(path);
  if (status?.kind === "directory") {
    for (const name of disk.list(path)) removeTree(disk, `${path}/${name}`);
    disk.removeDirectory(path);
  } else if (status !== null) disk.unlink(path);
}

/**
 * In a directory such as `/tmp`, another user can create the target in advance and later replace
 * its folders with links to this user's files, which the restore would then delete.
 * @throws RESTORE_TARGET_UNSAFE.
 */
export function requireNotPlanted(disk: Disk, path: string): void {
  for (const place of [resolve(path), disk.realPath(path)]) {
    const parent = disk.status(disk.realPath(dirname(place)));
    if (disk.status(place)?.isForeign && ((parent?.mode ?? 0) & 0o002) !== 0)
      throw new StrongroomError("RESTORE_TARGET_UNSAFE", `${place} belongs to another user`);
  }
}

/**
 * An export would leave plaintext in a node's data directory, and a directory in its store would
 * prevent its next start.
 * @param backup - The real path of the backup, if that is a directory.
 * @throws RESTORE_TARGET_UNSAFE.
 */
export function requireOutsideDatabases(disk: Disk, path: string, backup: string | null): void {
  const real = disk.realPath(path);
  const isInBackup = backup !== null && `${real}/`.startsWith(`${backup}/`);
  const place = isInBackup ? backup : enclosingDataDir(disk, real);
  if (place !== null)
    throw new StrongroomError("RESTORE_TARGET_UNSAFE", `${path} must be outside ${place}`);
}

/**
 * Checks that a path is outside the backup at `url` and all data directories. Hazard: the backup
 * may be a mount from a lost site, where a synchronous call would never return.
 * @throws RESTORE_TARGET_UNSAFE, and the errors of `whereUsable`.
 */
export async function requireSafeTarget(disk: Disk, path: string, url: string): Promise<void> {
  const backup = isAbsolute(url) ? (await placeOf(systemVolumes, url)).path : null;
  whereUsable(path, () => requireOutsideDatabases(disk, path, backup));
}

/**
 * @param isOwn - True for the name of a subdirectory that is itself a target.
 * @throws RESTORE_TARGET_NOT_EMPTY unless the directory is missing, empty or left by a killed
 *   restore; RESTORE_TARGET_UNSAFE, STANDBY_NOT_PROMOTED.
 */
export function requireVacant(disk: Disk, path: string, isOwn = (_name: string) => false): void {
  requireNotPlanted(disk, path);
  const kind = disk.status(disk.realPath(path))?.kind ?? "directory";
  if (kind !== "directory")
    throw new StrongroomError("RESTORE_TARGET_NOT_EMPTY", `${path} is a file`);
  if (isStandby(disk, path)) throw new StrongroomError("STANDBY_NOT_PROMOTED", path);
  if (disk.status(markerOf(path)) !== null) return;
  // A restore that was killed right after it started has created only the lock file.
  const isEmptyLock = (name: string) =>
    name === folders.lock && disk.status(`${path}/${name}`)?.bytes === 0;
  for (const name of disk.list(path))
    if (isOwn(name)) requireVacant(disk, `${path}/${name}`);
    else if (name !== ofVolumes && !isEmptyLock(name))
      throw new StrongroomError("RESTORE_TARGET_NOT_EMPTY", `${path} is not empty`);
}

export class NewDirectory implements Disposable {
  readonly path: string;
  private readonly disk: Disk;
  private readonly lock: DirectoryLock;
  /** True if a killed restore has left its lock, which `undo` does not remove. */
  private readonly hadLock: boolean;
  private isKept = false;
  private keepsDownloads = false;

  /** @throws RESTORE_TARGET_*, DATA_DIR_IN_USE, and disk errors. */
  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
    requireVacant(disk, path);
    this.hadLock = disk.status(`${path}/${folders.lock}`) !== null;
    this.lock = lockDirectory(disk, path);
    try {
      // A node may have created a database here before the lock was taken.
      requireVacant(disk, path);
      if (disk.status(markerOf(path)) === null)
        disk.open(markerOf(path), { mode: "create" }).close();
      // This also makes the marker durable.
      this.clear();
    } catch (error) {
      this.lock.undo();
      throw error;
    }
  }

  /**
   * Marks the directory as ready for a node to start in. All its contents must already be durable.
   */
  keep(): void {
    markUsed(this.disk, this.path);
    this.disk.unlink(markerOf(this.path));
    this.isKept = true;
    this.disk.syncDirectory(this.path);
  }

  /**
   * Keeps the downloads if `error` concerns only access to the destination or to a KEK.
   * @returns true if the directory is kept.
   */
  suspendAfter(error: unknown): boolean {
    const codes = ["DESTINATION_UNREACHABLE", "DESTINATION_REFUSED", "KEK_UNAVAILABLE"] as const;
    this.keepsDownloads =
      isStrongroomError(error, ...codes) &&
      this.disk.list(`${this.path}/${folders.downloaded}`).length > 0;
    return this.keepsDownloads;
  }

  /** Deletes all data except the downloads. */
  private clear(): void {
    const stays: string[] = [folders.lock, folders.restoring, ofVolumes];
    if (this.disk.status(`${this.path}/${folders.downloaded}`)?.kind === "directory")
      stays.push(folders.downloaded);
    for (const name of this.disk.list(this.path))
      if (!stays.includes(name)) removeTree(this.disk, `${this.path}/${name}`);
    this.disk.syncDirectory(this.path);
  }

  [Symbol.dispose](): void {
    if (this.isKept || this.keepsDownloads) this.lock.release();
    else this.remove();
  }

  private remove(): void {
    try {
      removeTree(this.disk, `${this.path}/${folders.downloaded}`);
      this.clear();
      this.disk.unlink(markerOf(this.path));
      if (this.hadLock) this.disk.unlink(`${this.path}/${folders.lock}`);
      this.lock.undo();
    } catch {
      // The marker is kept as long as any data remains. The caller reports the first failure.
      this.lock.release();
    }
  }
}

/** Call when a restore fails. @returns the error to throw: RESTORE_SUSPENDED, or `error`. */
export function suspended(directories: readonly NewDirectory[], error: unknown): unknown {
  const kept = directories.filter((directory) => directory.suspendAfter(error));
  if (kept.length === 0) return error;
  const paths = kept.map(({ path }) => path).join(", ");
  const detail = `${(error as Error).message}; the downloads stay in ${paths}`;
  return new StrongroomError("RESTORE_SUSPENDED", detail, { cause: error });
}
