/**
 * The data directory of a standby. It is an unfinished restore, whose marker file says which of the
 * folders `standby/N` holds the current copy of the data. Hazard: that copy may be the only one
 * that is left, so it is deleted only after the marker has durably named its replacement. See
 * docs/formats/files.md.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { Point } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { folders, isStandby, markUsed, ofVolumes } from "../../replica/files/data-directory.ts";
import { type DirectoryLock, lockDirectory } from "../directory-lock.ts";
import {
  markerOf,
  removeTree,
  requireNotPlanted,
  requireVacant,
} from "../restore/new-directory.ts";
import type { RestoredGroup } from "../restore/restore.ts";

/** The result of a promotion. The point is the state that the new database starts from. */
export interface Promoted extends RestoredGroup, TimelineName, Point {
  readonly database: string;
  /** The time of the last log entry, in milliseconds since 1970. */
  readonly lastWriteMs: number;
}

export interface Marker extends TimelineName {
  /** The number of the current copy. */
  readonly copy: number;
  /** The cluster id, in hex. */
  readonly database: string;
  /** False if the copy's base backup came from a single node. */
  readonly wasCluster: boolean;
  /** The last record at a clean stop, and for how long no further one had arrived. */
  readonly silence?: { readonly record: number; readonly ms: number };
  /** The primary's last known time, plus the silences that the standby has timed since. */
  readonly reachedMs?: number;
  /** Set once the new database is complete, so that only the copy remains to be deleted. */
  readonly promoted?: Promoted;
}

/** A base backup has no hint files, which add up to a quarter to the size of the segments. */
const sizeWithHints = 1.25;

function readMarker(disk: Disk, path: string): Marker | null {
  if (!isStandby(disk, path)) return null;
  try {
    const marker = JSON.parse(disk.readFile(markerOf(path)).toString());
    const { copy, group, timeline } = Object(marker);
    const isValid = [copy, group].every(Number.isSafeInteger) && /^[0-9a-f]{32}$/.test(timeline);
    // With a wrong number, the real copy would be deleted as an unfinished one.
    const copies = disk.list(`${path}/${folders.standby}`);
    if (isValid && (copies.length === 0 || copies.includes(`${copy}`))) return marker;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new StrongroomError("STANDBY_NOT_FOUND", `${markerOf(path)} is corrupted`);
}

function requireUsable(disk: Disk, path: string): void {
  if (isStandby(disk, path)) requireNotPlanted(disk, path);
  else requireVacant(disk, path);
}

function lock(disk: Disk, path: string): DirectoryLock {
  try {
    return lockDirectory(disk, path);
  } catch (error) {
    if (!isStrongroomError(error, "DATA_DIR_IN_USE") || !isStandby(disk, path)) throw error;
    throw new StrongroomError("STANDBY_RUNNING", path);
  }
}

export class StandbyDirectory implements Disposable {
  readonly disk: Disk;
  readonly path: string;
  /** Null until the first copy is complete. */
  marker: Marker | null;
  private readonly lock: DirectoryLock;

  /** @throws RESTORE_TARGET_*, STANDBY_RUNNING, STANDBY_NOT_FOUND, DATA_DIR_IN_USE, disk errors. */
  constructor(disk: Disk, path: string) {
    this.disk = disk;
    this.path = path;
    requireUsable(disk, path);
    this.lock = lock(disk, path);
    try {
      // A node may have created a database here before the lock was taken.
      requireUsable(disk, path);
      this.marker = readMarker(disk, path);
      if (disk.status(markerOf(path)) === null)
        disk.open(markerOf(path), { mode: "create" }).close();
      if (this.marker?.promoted === undefined) this.removeUnfinished();
    } catch (error) {
      this.lock.undo();
      throw error;
    }
  }

  get downloads(): string {
    return `${this.path}/${folders.downloaded}`;
  }

  pathOf(copy: number): string {
    return `${this.path}/${folders.standby}/${copy}`;
  }

  /** A full disk would prevent a promotion. @throws STORE_DISK_FULL. */
  requireRoomFor(baseBytes: number): void {
    const { disk, downloads } = this;
    const sizes = disk
      .list(downloads)
      .map((name) => disk.status(`${downloads}/${name}`)?.bytes ?? 0);
    const roomBytes = sizes.reduce((sum, bytes) => sum + bytes, disk.freeBytes(this.path));
    if (roomBytes < baseBytes * sizeWithHints) throw new StrongroomError("STORE_DISK_FULL");
  }

  /** Whatever the marker refers to must already be durable. */
  mark(marker: Marker): void {
    try {
      this.disk.replaceFile(markerOf(this.path), Buffer.from(`${JSON.stringify(marker)}\n`));
      markUsed(this.disk, this.path);
    } finally {
      // The file may have been replaced even though the call has failed.
      this.marker = readMarker(this.disk, this.path);
    }
  }

  /** Deletes the other copies, and the files of an interrupted promotion. */
  removeUnfinished(): void {
    const { disk, path, marker } = this;
    const { lock, restoring, downloaded, standby } = folders;
    const keepOnly = (folder: string, kept: readonly string[]): void => {
      for (const name of disk.list(folder))
        if (!kept.includes(name)) removeTree(disk, `${folder}/${name}`);
    };
    const isFolder = (name: string) => disk.status(`${path}/${name}`)?.kind === "directory";
    // The marker must be durable first.
    disk.syncDirectory(path);
    keepOnly(path, [lock, restoring, ofVolumes, ...[downloaded, standby].filter(isFolder)]);
    keepOnly(`${path}/${standby}`, [`${marker?.copy}`]);
  }

  /** Leaves only the new database, and lets a node start on it. */
  finishPromotion(): void {
    const { disk, path } = this;
    removeTree(disk, this.downloads);
    removeTree(disk, `${path}/${folders.standby}`);
    disk.syncDirectory(path);
    markUsed(disk, path);
    disk.unlink(markerOf(path));
    disk.syncDirectory(path);
  }

  /** A standby that has downloaded nothing leaves nothing behind. */
  [Symbol.dispose](): void {
    const { disk, path } = this;
    const own: string[] = [folders.lock, folders.restoring, ofVolumes];
    try {
      const isEmpty = this.marker === null && disk.list(path).every((name) => own.includes(name));
      if (isEmpty) disk.unlink(markerOf(path));
    } finally {
      this.lock.undo();
    }
  }
}
