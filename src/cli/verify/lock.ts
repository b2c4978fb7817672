/**
 * Locks a data directory while `verify` reads it. A backup may be read-only: on a read-only mount,
 * or owned by another user. In that case no lock file is created, but an existing one still shows
 * whether a node is running.
 * @module
 */
import type { Disk } from "../../base/ports.ts";
import { isUnwritable } from "../../platform/disk/lock.ts";
import { folders } from "../../replica/files/data-directory.ts";

/** If there is no lock file, no node is using the directory. */
const unheld = { release(): void {} };

/** @returns null if a node is using the directory. */
export function lockForReading(disk: Disk, dataDir: string): { release(): void } | null {
  const path = `${dataDir}/${folders.lock}`;
  try {
    const lock = disk.lock(path);
    // Delete a lock file that this call created, so that the directory is left unchanged.
    return lock?.made === true ? { release: () => lock.remove() } : lock;
  } catch (error) {
    if (!isUnwritable(error)) throw error;
  }
  try {
    return disk.lock(path, "existing");
  } catch (error) {
    // EBADF: NFS cannot lock a file that is open only for reading.
    const { code } = error as { code?: unknown };
    if (!isUnwritable(error) && code !== "ENOENT" && code !== "EBADF") throw error;
    return unheld;
  }
}
