/**
 * Restores the modes in a directory that Kubernetes has opened to a group. With `fsGroup`, the
 * kubelet gives the group access to each file of a volume, and sets the setgid bit of each
 * directory. It does this again for every new pod.
 * @module
 */
import { chmodSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ownGroups } from "./secret-file.ts";

/** The setgid and group-write permission bits. */
const opened = 0o2020;
const othersWrite = 0o002;

/**
 * Gives the directory and its contents the modes 0700 and 0600, if it belongs to this user and has
 * been opened to a group of this process. Symbolic links are not followed.
 * @returns whether anything was changed.
 * @throws Node's errors, with `code`.
 */
function closeToGroup(directory: string): boolean {
  const found = lstatSync(directory, { throwIfNoEntry: false });
  if (found?.isDirectory() !== true || (found.mode & (opened | othersWrite)) !== opened)
    return false;
  if (found.uid !== process.geteuid?.() || !ownGroups().includes(found.gid)) return false;
  // The top directory is changed last, so that the next start can resume after an interruption.
  closeContents(directory, found.uid);
  chmodSync(directory, 0o700);
  return true;
}

function closeContents(directory: string, uid: number): void {
  for (const name of readdirSync(directory)) {
    const path = join(directory, name);
    const found = lstatSync(path);
    if (found.uid !== uid || !(found.isFile() || found.isDirectory())) continue;
    chmodSync(path, found.isFile() ? 0o600 : 0o700);
    if (found.isDirectory()) closeContents(path, uid);
  }
}

/** Calls `closeToGroup` before a node opens its directories. @returns those that it has changed. */
export function restoreModes(directories: readonly string[]): string[] {
  return directories.filter((directory) => {
    try {
      return closeToGroup(directory);
    } catch {
      // Startup reports an unusable directory later.
      return false;
    }
  });
}
