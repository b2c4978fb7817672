/**
 * Locks a data directory, so that only one process uses it. Hazard: a failed start removes the
 * directory that it has created, while another process may be about to lock it.
 * @module
 */

import { dirname, resolve } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import type { Disk, FileLock } from "../base/ports.ts";
import { folders, knownNames } from "../replica/files/data-directory.ts";

/** The lock on a data directory. */
export interface DirectoryLock {
  release(): void;
  /** Deletes the lock file and the new directories after a failed start, unless data exists. */
  undo(): void;
}

/**
 * Maximum number of attempts to create the lock. An attempt fails if another process concurrently
 * deletes the directory after a failed start.
 */
const goneMax = 16;

/** Locks a data directory, and creates it if necessary. */
export function lockDirectory(disk: Disk, dataDir: string): DirectoryLock {
  const made: string[] = [];
  for (let path = resolve(dataDir); disk.status(path) === null; path = dirname(path))
    made.push(path);
  const lock = makeLock(disk, dataDir);
  if (lock === null) throw new StrongroomError("DATA_DIR_IN_USE");
  return {
    release: () => lock.release(),
    undo() {
      try {
        const others = knownNames.filter((name) => name !== folders.lock);
        if (!lock.made || disk.list(dataDir).some((name) => others.includes(name))) return;
        lock.remove();
        for (const path of made) disk.removeDirectory(path);
      } finally {
        lock.release();
      }
    },
  };
}

function makeLock(disk: Disk, dataDir: string): FileLock | null {
  for (let gone = 0; ; gone++) {
    if (disk.status(dataDir) === null) disk.makeDirectory(dataDir);
    try {
      return disk.lock(`${dataDir}/${folders.lock}`);
    } catch (error) {
      if ((error as { code?: unknown }).code !== "ENOENT" || gone === goneMax) throw error;
    }
  }
}
