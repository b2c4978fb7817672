/**
 * Files that have no name until they are complete, so that the kernel deletes them if the process
 * is killed. Such a file can only be linked with AT_SYMLINK_FOLLOW, which Node does not offer, but
 * `ln -L` does. See O_TMPFILE in open(2), and linkat(2).
 * @module
 */
import { spawnSync } from "node:child_process";
import { closeSync, constants, openSync, unlinkSync } from "node:fs";
import { constants as os } from "node:os";
import { dirname, resolve } from "node:path";
import { systemError } from "./file.ts";

/** O_TMPFILE of Linux on x86-64 and ARM, which Node passes on but does not export. */
const unnamedFlags = 0o20000000 | constants.O_DIRECTORY | constants.O_RDWR;
/** The errors of a file system or a kernel without O_TMPFILE. */
const unsupported = ["ENOTSUP", "EOPNOTSUPP", "EISDIR"];

function link(fd: number, path: string): boolean {
  const words = ["-L", "-T", "/proc/self/fd/3", resolve(path)];
  return spawnSync("ln", words, { stdio: ["ignore", "ignore", "ignore", fd] }).status === 0;
}

/**
 * Opens a file without a name in the directory of `unused`. It first links an empty file under that
 * name, because a failure at the end would waste the work.
 * @returns its descriptor, or null if the system or the file system cannot do that.
 */
export function openUnnamed(unused: string, mode: number): number | null {
  if (process.platform !== "linux") return null;
  const open = (): number => openSync(dirname(unused), unnamedFlags, mode);
  try {
    const trial = open();
    const isLinked = link(trial, unused);
    closeSync(trial);
    if (!isLinked) return null;
    unlinkSync(unused);
    return open();
  } catch (error) {
    if (unsupported.includes(Object(error).code)) return null;
    throw error;
  }
}

/** The name is durable once its directory has been synced. @throws EIO. */
export function nameFile(fd: number, path: string): void {
  if (!link(fd, path)) throw systemError(-os.errno.EIO, "link");
}
