/**
 * Locks a data directory for one process with an exclusive flock(2). The kernel releases the lock
 * when its last holder dies, so no stale lock remains. Node has no flock, so the lock is taken by
 * the addon or, on macOS, by open(2) itself. Otherwise a helper program locks an inherited
 * descriptor; the lock belongs to the open file description, so it remains when the helper exits.
 *
 * Hazard: the holder may remove the lock file. One process could then lock the removed file while
 * another creates and locks a new one. A lock therefore counts only if the file still has its name
 * after locking.
 * @module
 */
import { spawnSync } from "node:child_process";
import { closeSync, constants, fstatSync, openSync, statSync, unlinkSync } from "node:fs";
import { constants as system } from "node:os";
import { StrongroomError } from "../../base/errors.ts";
import type { FileLock } from "../../base/ports.ts";
import type { NativeAddon } from "../native/native.ts";
import { systemError } from "./file.ts";

/** Like `openSync`. */
type Open = (path: string, flags: number, mode?: number) => number;

const fileMode = 0o600;
/** Number of attempts if the file is removed while it is being locked. */
const goneMax = 16;
/** O_EXLOCK of macOS, which Node passes on but does not export. See open(2) of macOS. */
const exclusiveLock = 0x20;
const locksAtOpen = process.platform === "darwin";

/** Each program locks descriptor 3, and exits with `heldStatus` if another process has the lock. */
const helpers = [
  ["flock", "-x", "-n", "3"],
  ["perl", "-e", 'open(F, "<&=3") or exit 2; exit(flock(F, 6) ? 0 : $!{EWOULDBLOCK} ? 1 : 2)'],
];
const heldStatus = 1;

/**
 * Acquires the lock, or returns null if another process holds it. A missing file is created with
 * mode 0600.
 * @param mode - With `existing`, the file is not created, and is opened read-only if it is not
 *   writable.
 */
export function lockFile(
  path: string,
  native: NativeAddon | null,
  mode?: "existing",
  open: Open = openSync,
): FileLock | null {
  for (let gone = 0; gone < goneMax; gone++) {
    const opened = openLockFile(path, mode, open);
    if (opened === null) return null;
    const { fd, made } = opened;
    let held = false;
    try {
      const free = locksAtOpen || (native === null ? lockByHelper(fd) : lockByAddon(fd, native));
      if (!free) return null;
      // The previous holder may have removed the file in the meantime, in which case the lock is
      // useless.
      held = isAt(fd, path);
      if (held) return heldLock(path, fd, made);
    } finally {
      if (!held) closeSync(fd);
    }
  }
  return null;
}

/** On macOS, this also takes the lock, and returns null if another process holds it. */
function openLockFile(path: string, mode: "existing" | undefined, open: Open) {
  const openAs = mode === "existing" ? openExisting : openOrMake;
  if (!locksAtOpen) return openAs(path, open);
  const locking = exclusiveLock | constants.O_NONBLOCK;
  try {
    return openAs(path, (name, flags, bits) => open(name, flags | locking, bits));
  } catch (error) {
    const { code, errno = 0 } = error as NodeJS.ErrnoException;
    if (code === "EAGAIN") return null;
    if (code !== "ENOTSUP" && -errno !== system.errno.EOPNOTSUPP) throw error;
    throw new StrongroomError("DISK_LOCK_UNSUPPORTED", "the file system has no locks");
  }
}

function heldLock(path: string, fd: number, made: boolean): FileLock {
  let open = true;
  const release = (): void => {
    if (open) closeSync(fd);
    open = false;
  };
  return {
    made,
    release,
    remove() {
      // Remove the file while holding the lock, so that no other process can unknowingly lock a
      // removed file.
      try {
        if (open && isAt(fd, path)) unlinkSync(path);
      } finally {
        release();
      }
    },
  };
}

/** True if this name still refers to the open file. */
function isAt(fd: number, path: string): boolean {
  const named = statSync(path, { bigint: true, throwIfNoEntry: false });
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return named !== undefined && named.dev === dev && named.ino === ino;
}

function openOrMake(path: string, open: Open): { fd: number; made: boolean } {
  // A symbolic link at this path would cause a file elsewhere to be created or locked.
  const flags = constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW;
  try {
    return { fd: open(path, flags | constants.O_EXCL, fileMode), made: true };
  } catch (error) {
    if ((error as { code?: unknown }).code !== "EEXIST") throw error;
    return { fd: open(path, flags, fileMode), made: false };
  }
}

/**
 * Opens for writing if possible, which NFS requires for an exclusive lock. See flock(2), NFS
 * details.
 */
function openExisting(path: string, open: Open): { fd: number; made: boolean } {
  // Without O_NONBLOCK, a named pipe in an untrusted copy would block the command forever.
  const flags = constants.O_NOFOLLOW | constants.O_NONBLOCK;
  try {
    return { fd: open(path, constants.O_RDWR | flags), made: false };
  } catch (error) {
    if (!isUnwritable(error)) throw error;
    return { fd: open(path, constants.O_RDONLY | flags), made: false };
  }
}

/** The open(2) errors for a file that exists but is not writable. */
export function isUnwritable(error: unknown): boolean {
  return ["EACCES", "EPERM", "EROFS"].includes(String((error as { code?: unknown }).code));
}

function lockByAddon(fd: number, native: NativeAddon): boolean {
  const result = native.flock(fd);
  if (result === 0) return true;
  if (-result === system.errno.EWOULDBLOCK) return false;
  throw systemError(result, "flock");
}

function lockByHelper(fd: number): boolean {
  for (const [program, ...words] of helpers) {
    const { status, error } = spawnSync(program, words, {
      stdio: ["ignore", "ignore", "ignore", fd],
    });
    if (status === 0 || status === heldStatus) return status === 0;
    if (error === undefined)
      throw new StrongroomError("DISK_LOCK_UNSUPPORTED", `${program} exited with status ${status}`);
  }
  throw new StrongroomError("DISK_LOCK_UNSUPPORTED", "there is no addon, flock or perl");
}
