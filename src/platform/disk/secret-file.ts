/**
 * Reads a small secret file, such as a key, after checking its status. Hazard: the file could be
 * replaced between a check by name and the read. The check therefore uses the opened descriptor.
 * @module
 */
import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  statSync,
} from "node:fs";
import { join } from "node:path";

export interface SecretFileStatus {
  readonly regular: boolean;
  /** The permission bits, including setuid, setgid and the sticky bit. */
  readonly mode: number;
  /** True if the owner is this process's user or root. */
  readonly ownerTrusted: boolean;
  /**
   * True if the file's group is trusted to read it, because either root owns the file and chose the
   * group, or this process is in the group. Kubernetes (`fsGroup`) and systemd (`LoadCredential`)
   * create such files.
   */
  readonly groupTrusted: boolean;
  readonly bytes: number;
}

export function ownGroups(): (number | undefined)[] {
  return [process.getegid?.(), ...(process.getgroups?.() ?? [])];
}

/**
 * True if only the owner can write the file, and only the owner and a trusted group can read it.
 */
export function isPrivate({ mode, groupTrusted }: SecretFileStatus): boolean {
  return (mode & (groupTrusted ? 0o027 : 0o067)) === 0;
}

/**
 * @param judge - Throws to reject the file. It is called before anything is read.
 * @returns at most `bytesMax` bytes in a buffer of its own. The caller zeroes it.
 * @throws Node's errors, with `code`; errors of `judge`.
 */
export function readSecretFile(
  path: string,
  bytesMax: number,
  judge: (status: SecretFileStatus) => void,
): Buffer {
  // O_NONBLOCK prevents the open from blocking on a pipe without a writer. It has no effect on
  // regular files.
  const fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  try {
    const found = fstatSync(fd);
    judge({
      regular: found.isFile(),
      mode: found.mode & 0o7777,
      ownerTrusted: found.uid === 0 || found.uid === process.geteuid?.(),
      groupTrusted: found.uid === 0 || ownGroups().includes(found.gid),
      bytes: found.size,
    });
    const buffer = Buffer.allocUnsafeSlow(bytesMax);
    let length = 0;
    while (length < bytesMax) {
      const bytes = readSync(fd, buffer, length, bytesMax - length, null);
      if (bytes === 0) break;
      length += bytes;
    }
    const read = Buffer.allocUnsafeSlow(length);
    buffer.copy(read, 0, 0, length);
    buffer.fill(0);
    return read;
  } finally {
    closeSync(fd);
  }
}

/**
 * The names of the regular files in a folder, including symbolic links to such files.
 * @throws Node's errors, with `code`.
 */
export function listFiles(folder: string): string[] {
  const isFile = (name: string) =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.isFile();
  return readdirSync(folder).filter(isFile);
}
