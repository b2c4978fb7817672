/**
 * Creates key files. A key file has 32 random bytes (docs/formats, "KEK file"). A new key must
 * never replace one that is still needed, and a key must not be stored next to the data it
 * protects. So no file is ever overwritten, and the default key is created only for an empty data
 * directory.
 * @module
 */
import { dirname, join, resolve } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import type { Disk, Random } from "../base/ports.ts";
import { requireNeverUsed } from "../node/known-database.ts";
import { whereUsable } from "../platform/disk/path-errors.ts";
import { foreignNames, holdsData } from "../replica/files/data-directory.ts";
import { isInside } from "../setup/paths.ts";
import { type CliContext, isDisposable } from "./context.ts";

const kekBytes = 32;
const reasons: Readonly<Record<string, string>> = {
  EEXIST: "the file already exists, and a key is never overwritten",
  EACCES: "permission denied; create the directory as root, and give it to the node's user",
};

function failure(path: string, cause: unknown): StrongroomError {
  const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
  const why = reasons[code] ?? code;
  return new StrongroomError("KEYGEN_FAILED", `${path}: ${why}`, { cause });
}

/**
 * Writes a new key file (O_EXCL, mode 0600) and syncs it before it returns. Creates missing
 * directories with mode 0700.
 * @throws KEYGEN_FAILED if `path` exists or cannot be written.
 */
export function makeKeyFile(disk: Disk, random: Random, path: string): void {
  try {
    if (disk.status(dirname(path)) === null) disk.makeDirectory(dirname(path));
  } catch (cause) {
    throw failure(dirname(path), cause);
  }
  const key = random.secret(kekBytes, "kek");
  try {
    const file = disk.open(path, { mode: "create" });
    try {
      file.write(key, 0);
      file.sync();
    } catch (error) {
      // On a full disk, a partial key would remain, and the next start would mistake it for the
      // key.
      disk.unlink(path);
      throw error;
    } finally {
      file.close();
    }
    disk.syncDirectory(dirname(resolve(path)));
  } catch (cause) {
    throw failure(path, cause);
  } finally {
    key.fill(0);
  }
}

function isThere(disk: Disk, path: string): boolean {
  try {
    return disk.status(path) !== null;
  } catch (cause) {
    throw failure(path, cause);
  }
}

interface Places {
  readonly dataDir: string;
  readonly stateDir: string;
}

/**
 * Checks that `dataDir` can become a new database, before a key is created for it.
 * @throws StrongroomError if the directory is not new.
 */
function checkNew(context: CliContext, { dataDir, stateDir }: Places, path: string): void {
  const { disk } = context;
  if (holdsData(disk, dataDir)) throw new StrongroomError("KEK_COPY_MISSING", path);
  requireNeverUsed(disk, { dataDir, stateDir, isDisposable: isDisposable(context, dataDir) });
  const foreign = foreignNames(disk, dataDir).length;
  if (foreign > 0) throw new StrongroomError("DATA_DIR_FOREIGN", `${foreign} unknown files`);
}

/** Path of the default key file, or null if the user has no home directory. */
export function defaultKeyPath({ home }: CliContext): string | null {
  return home === "" ? null : join(home, ".strongroom", "kek");
}

interface DefaultKey {
  readonly path: string;
  readonly made: boolean;
}

/**
 * The key file of `serve --default-key-file` without `--kek`: `~/.strongroom/kek`. Creates the file
 * if it does not exist and the data directory is empty.
 * @throws KEK_COPY_MISSING if there is data; CONFIG_INVALID if the key file would be in the data
 *   directory; DATA_DIR_FOREIGN, DATA_DIR_EMPTIED, DATA_DIR_UNUSABLE, STATE_DIR_UNUSABLE,
 *   KEYGEN_FAILED.
 */
export function defaultKeyFile(context: CliContext, places: Places): DefaultKey {
  const { disk, random } = context;
  const { dataDir } = places;
  const path = defaultKeyPath(context);
  if (path === null)
    throw new StrongroomError(
      "CONFIG_INVALID",
      "there is no home directory for a key file; use --kek",
    );
  if (isInside(path, dataDir))
    throw new StrongroomError(
      "CONFIG_INVALID",
      `the key file ${path} would be in the data directory`,
    );
  if (isThere(disk, path)) return { path, made: false };
  whereUsable(dataDir, () => checkNew(context, places, path));
  makeKeyFile(disk, random, path);
  return { path, made: true };
}
