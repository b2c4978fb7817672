/**
 * Paths in the state directory. It holds information that the data directory must not be able to
 * forge: which database a data directory holds, the address of the admin port, and the admin
 * tokens. An attacker with write access to the data must have no write access here. See
 * docs/formats/files.md.
 * @module
 */
import { createHash } from "node:crypto";
import { homedir } from "node:os";
import { basename, join, resolve } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { isSystemError } from "../platform/disk/path-errors.ts";

const foldersName = "nodes";

/** The default state directory. Empty if the user has no home directory. */
export function defaultStateDir(): string {
  try {
    return join(homedir(), ".strongroom");
  } catch {
    return ""; // The system has no entry for this user.
  }
}

/**
 * The folder of one data directory in the state directory. It depends on the path that the operator
 * gave. Symbolic links are not followed, because an attacker with write access to the data could
 * replace the directory with a link. For readability, the folder's name starts with the name of the
 * data directory.
 */
export function stateFolderOf(stateDir: string, dataDir: string): string {
  if (stateDir === "") throw new StrongroomError("STATE_DIR_UNUSABLE", "no home directory");
  const path = resolve(dataDir);
  const name = basename(path)
    .replace(/[^\w.-]/g, "_")
    .slice(0, 32);
  const hash = createHash("sha256").update(path).digest("hex").slice(0, 16);
  return join(resolve(stateDir), foldersName, `${name}-${hash}`);
}

/** The folders of all data directories in the state directory. */
export function stateFolders(disk: Disk, stateDir: string): string[] {
  const parent = join(resolve(stateDir), foldersName);
  return disk.list(parent).map((name) => join(parent, name));
}

/**
 * Runs `work`, and turns system errors into STATE_DIR_UNUSABLE.
 * @throws STATE_DIR_UNUSABLE, and the coded errors of `work`.
 */
export function whereStateUsable<T>(stateDir: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    if (!isSystemError(cause)) throw cause;
    const detail = `${cause.path ?? stateDir}: ${cause.code}`;
    throw new StrongroomError("STATE_DIR_UNUSABLE", detail, { cause });
  }
}
