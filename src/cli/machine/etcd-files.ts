/**
 * Searches the files of a machine's etcd for old log entries and old keyrings, because etcd does
 * not confirm what it has deleted. No node keeps a retired key to compare with, so both are
 * recognized by their log index (docs/formats/etcd.md).
 * @module
 */
import { createReadStream } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { pathError } from "../../platform/disk/path-errors.ts";
import type { EtcdRemains, EtcdSearch } from "../../replica/api/machine-api.ts";

/** The key of an entry or of its part, or the index in a keyring document. */
const indexPattern = /\/(?:e|parts)\/([0-9a-f]{16})|"applied_index": (\d+),/g;
/** More than the length of a match. */
const overlapBytes = 64;
const pieceBytes = 256 * 1024;

function isOld([, entry, keyring]: RegExpMatchArray, index: number): boolean {
  if (keyring !== undefined) return Number(keyring) < index;
  // Every deletion of entries names index 0, which no entry has.
  const found = Number.parseInt(entry, 16);
  return found > 0 && found < index;
}

async function hasOldData(path: string, index: number): Promise<boolean> {
  let text = "";
  try {
    const pieces = createReadStream(path, { encoding: "latin1", highWaterMark: pieceBytes });
    for await (const piece of pieces) {
      text = text.slice(-overlapBytes) + piece;
      if (text.matchAll(indexPattern).some((match) => isOld(match, index))) return true;
    }
  } catch (error) {
    // etcd has deleted the file since it was listed.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  return false;
}

/** The files of etcd's log come first, from the newest, and the large database file is last. */
async function filesIn(directory: string): Promise<EtcdRemains[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
  const wals = paths
    .filter((path) => path.endsWith(".wal"))
    .sort()
    .reverse();
  const databases = paths.filter((path) => basename(path) === "db");
  const others = paths.filter((path) => !wals.includes(path) && !databases.includes(path));
  return [
    ...wals.map((path, at) => ({ kind: at === 0 ? "open-wal" : "closed-wal", path }) as const),
    ...others.map((path) => ({ kind: "other", path }) as const),
    ...databases.map((path) => ({ kind: "database", path }) as const),
  ];
}

export class EtcdFiles {
  private readonly directory: string;
  /** A file of etcd's log only grows, so one with old data need not be read again. */
  private known = { path: "", index: 0 };

  constructor(directory: string) {
    this.directory = directory;
  }

  /** Implements `LocalMachine.searchEtcd`. */
  async search({ index, scope }: EtcdSearch): Promise<EtcdRemains | null> {
    try {
      const files = await filesIn(this.directory);
      for (const file of files.filter(({ kind }) => scope === "all" || kind === scope))
        if (await this.remainsIn(file.path, index)) return file;
      return null;
    } catch (error) {
      throw pathError(error, this.directory);
    }
  }

  private async remainsIn(path: string, index: number): Promise<boolean> {
    if (path === this.known.path && index === this.known.index) return true;
    if (!(await hasOldData(path, index))) return false;
    if (path.endsWith(".wal")) this.known = { path, index };
    if (!path.endsWith(".wal.broken")) return true;
    // etcd leaves this copy behind when it repairs its log after a power failure.
    await rm(path);
    return false;
  }
}
