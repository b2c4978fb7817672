/**
 * Manages the files of a segment log on disk: creates, lists, recycles and deletes them. After
 * every step, and therefore after a crash at any point, the directory is valid for `recoverLog` and
 * holds every durable entry:
 *
 * - A new file gets its header under a temporary name, then its final name, then its manifest
 *   entry, and only then its first log entry. A file with a final name therefore has a valid
 *   header, a listed file exists, and an unlisted file is empty.
 * - A file is removed from the manifest before it is deleted or renamed.
 * - A file is only overwritten if all stale frames in it have smaller file numbers than its new
 *   one, and if it has no second hard link, which may be a backup.
 * @module
 */
import { join } from "node:path";
import { assert } from "../../../base/assert.ts";
import type { Disk, Scheduler } from "../../../base/ports.ts";
import { BatchFile, isDiskFull } from "../../../formats/files/batch-file.ts";
import { blockBytes } from "../../../formats/files/framing.ts";
import { encodeFileHeader } from "../../../formats/files/header.ts";
import { encodeManifest } from "../../../formats/files/manifest.ts";
import { rewriteTail } from "../../../formats/files/rewrite-tail.ts";
import {
  encodeLogHeader,
  encodeLogState,
  freeFileName,
  type LogIdentity,
  type LogState,
  logFileKind,
  logFileName,
  logManifestKind,
  manifestName,
  temporaryName,
} from "./format.ts";
import type { SegmentLogLimits } from "./limits.ts";
import { type FreeFile, type LogFile, newFile, type RecoveredLog } from "./recover.ts";

/** A file that is open for appending. */
export interface OpenFile {
  readonly record: LogFile;
  readonly file: BatchFile;
  /** File offset up to which blocks have been written. Writes below it do not extend the file. */
  written: number;
  /** True if the disk was full during preallocation, which is not retried for the same file. */
  blocked: boolean;
}

interface FilesOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly identity: LogIdentity;
  readonly limits: SegmentLogLimits;
  readonly scheduler: Scheduler;
  readonly survey: RecoveredLog;
}

export class SegmentFiles {
  /** All files in the manifest, in order. A prepared file at the end has first index 0. */
  readonly list: LogFile[];
  active: OpenFile | null = null;
  prepared: OpenFile | null = null;
  private readonly options: FilesOptions;
  private readonly header: Buffer;
  /** If false, truncated files are deleted, because the disk needs the space. */
  keepsFree = true;
  private free: FreeFile[];
  private readonly leftOver: string[];
  /** Size of the truncated files that have not been deleted yet. */
  private leavingBytes = 0;
  private state: LogState | null;
  /** The last manifest that this process made durable. */
  private manifest: Buffer | null = null;

  constructor(options: FilesOptions) {
    this.options = options;
    this.list = options.survey.files;
    const { survey } = options;
    this.state = survey.state;
    // A free file with a number that is not in use yet comes from a restored backup of this log.
    const { lastFile = 0, recycleFrom = 1 } = this.state ?? {};
    const usable = (file: FreeFile) => file.number <= lastFile && file.number >= recycleFrom;
    this.free = survey.free.filter(usable);
    // It is deleted instead of being reused. So are files that were retired just before a crash.
    const strange = survey.free.filter((file) => !usable(file));
    this.leftOver = [...survey.leftOver, ...strange.map((file) => file.path)];
    this.header = options.disk.alignedBuffer(blockBytes);
  }

  /** Index of the first entry kept. */
  get firstIndex(): number {
    return this.state === null ? 1 : this.state.firstIndex;
  }

  /** Size of all files with entries, without preallocated space. */
  get bytes(): number {
    return this.list.reduce((sum, file) => sum + file.end, 0);
  }

  /** Size of all files that can be removed once their entries are not needed. */
  get removableBytes(): number {
    const active = this.active?.record;
    const removable = (sum: number, file: LogFile) => sum + (file === active ? 0 : file.end);
    return this.list.reduce(removable, this.leavingBytes);
  }

  /** Space that is preallocated for future entries. */
  get preparedBytes(): number {
    return this.active === null ? 0 : this.active.written - this.active.record.end;
  }

  /** True while the log contains files from before the last `retire`. */
  get holdsRetired(): boolean {
    return this.state !== null && this.state.firstFile < this.state.recycleFrom;
  }

  /**
   * Starts writing to the log with a new active file. The last batch of the previous process may be
   * visible but not durable, or its sync may have failed. Because it is served from now on,
   * `confirmLast` first rewrites it. Every earlier batch was durable before the next one began.
   * @param last - Index of the last entry.
   */
  start(last: number): void {
    assert(this.active === null, "a log must be started only once");
    const { disk, directory, limits } = this.options;
    disk.makeDirectory(directory);
    this.confirmLast();
    while (this.leftOver.length > 0) {
      disk.unlink(this.leftOver.at(-1)!);
      this.leftOver.pop();
    }
    this.trimFree(limits.freeFilesMax);
    // Free files will be overwritten, so the deletion of their old names must be durable.
    disk.syncDirectory(directory);
    this.prepare(last);
    this.advance(last);
  }

  /** Makes the last batch of the previous process durable, without using more disk space. */
  confirmLast(): void {
    const newest = this.list.findLast((file) => file.end > blockBytes);
    if (newest === undefined || this.state?.clean !== false) return;
    const file = this.options.disk.open(newest.path, { mode: "write" });
    try {
      rewriteTail(file, newest.seed, newest.lastFrame, newest.end);
    } finally {
      file.close();
    }
  }

  /** Creates the next file in advance. If the disk is full, no partial file remains. */
  prepare(last: number): void {
    if (this.prepared !== null) return;
    const { disk, directory, identity, limits } = this.options;
    const number = (this.state?.lastFile ?? 0) + 1;
    const path = join(directory, logFileName(number));
    const reused = this.reusable(number);
    let source = reused ?? join(directory, temporaryName);
    if (reused === null && disk.status(source) !== null) disk.unlink(source);
    encodeFileHeader(logFileKind, encodeLogHeader(identity, number)).copy(this.header);
    let file: BatchFile | null = null;
    try {
      file = BatchFile.open(disk, source, reused === null ? "create" : "write", limits.direct);
      file.writeNow(this.header, 0);
      disk.rename(source, path);
      source = path;
      disk.syncDirectory(directory);
      this.writeState(last, { lastFile: number });
    } catch (error) {
      file?.close();
      if (isDiskFull(error) && disk.status(source) !== null) disk.unlink(source);
      throw error;
    }
    const record = newFile(number, path);
    this.list.push(record);
    const size = file.size();
    this.prepared = { record, file, written: size - (size % blockBytes), blocked: false };
  }

  /** Switches to the prepared file. The active file must have no write in flight. */
  advance(last: number): void {
    assert(this.prepared !== null, "no file to switch to");
    this.active?.file.close();
    this.active = this.prepared;
    this.prepared = null;
    this.active.record.firstIndex = last + 1;
  }

  /** True if the active file may contain data encrypted with a retired key. */
  get activeIsRetired(): boolean {
    if (this.active === null || this.state === null) return false;
    return this.active.record.number < this.state.recycleFrom;
  }

  /** Removes the files that contain only entries below `before`. */
  async truncate(before: number, last: number): Promise<void> {
    let gone = 0;
    while (this.removable(gone, before)) gone++;
    if (gone === 0) return;
    const first = this.list[gone]!;
    this.writeState(last, { firstFile: first.number, firstIndex: first.firstIndex });
    const free: FreeFile[] = [];
    const files = this.list.splice(0, gone);
    for (const { end } of files) this.leavingBytes += end;
    for (const file of files) {
      await this.remove(file, free);
      this.leavingBytes -= file.end;
    }
    // The removal of the old name must be durable before the file is overwritten.
    if (free.length > 0) this.options.disk.syncDirectory(this.options.directory);
    this.free.push(...free);
  }

  /** Deletes the selected free files. They cannot be reused after this call. */
  async deleteFree(which: (file: FreeFile) => boolean = () => true): Promise<void> {
    const gone = this.free.filter(which);
    this.free = this.free.filter((file) => !gone.includes(file));
    for (const { path } of gone) await this.options.disk.unlinkInPieces(path);
  }

  private removable(at: number, before: number): boolean {
    const file = this.list[at];
    const following = this.list[at + 1];
    if (file === undefined || following === undefined) return false;
    if (file === this.active?.record || file.readers > 0) return false;
    return following.firstIndex > 0 && following.firstIndex <= before;
  }

  /** Deletes a file, or keeps it for reuse while there are few free files. */
  private async remove(file: LogFile, free: FreeFile[]): Promise<void> {
    const { disk, directory, limits } = this.options;
    assert(this.state !== null, "the log was truncated before it was started");
    const { bytes, links } = disk.status(file.path) ?? { bytes: 0, links: 1 };
    const worthKeeping = bytes * 2 >= limits.fileBytes && links <= 1;
    const room = this.keepsFree && this.free.length + free.length < limits.freeFilesMax;
    if (!worthKeeping || !room || file.number < this.state.recycleFrom) {
      await disk.unlinkInPieces(file.path);
      return;
    }
    const path = join(directory, freeFileName(file.number));
    disk.rename(file.path, path);
    free.push({ path, number: file.number });
    await this.options.scheduler.yieldNow();
  }

  /** Forbids the reuse of all existing files, because a log key was retired. */
  async retire(last: () => number): Promise<void> {
    // First free some space, which the manifest may need.
    await this.deleteFree();
    this.forbidReuse(last());
  }

  /** Like `retire`, but the free files are deleted later, by `deleteRetired`. */
  forbidReuse(last: number): void {
    assert(this.state !== null, "files were retired before the log was started");
    this.writeState(last, { recycleFrom: this.state.lastFile + 1 });
  }

  deleteRetired(): Promise<void> {
    return this.deleteFree((file) => !this.mayRecycle(file));
  }

  private mayRecycle(file: FreeFile): boolean {
    return file.number >= (this.state?.recycleFrom ?? 1);
  }

  /** Deletes all free files to gain disk space. */
  releaseFree(): void {
    this.trimFree(0);
  }

  /** Marks the log as cleanly closed, so the next startup must find exactly `last`. */
  finish(last: number): void {
    this.writeState(last, { clean: true });
  }

  close(): void {
    this.active?.file.close();
    this.prepared?.file.close();
    this.active = null;
    this.prepared = null;
  }

  private trimFree(keep: number): void {
    while (this.free.length > keep) {
      this.options.disk.unlink(this.free.at(-1)!.path);
      this.free.pop();
    }
  }

  /**
   * Returns the path of a free file to be reused as number `number`, or null. All stale frames in
   * it have smaller numbers.
   */
  private reusable(number: number): string | null {
    const at = this.free.findIndex((one) => this.mayRecycle(one));
    const file = at < 0 ? undefined : this.free.splice(at, 1)[0];
    if (file === undefined) return null;
    assert(file.number < number, "the file has stale frames with a future number");
    const { kind, links } = this.options.disk.status(file.path) ?? { kind: "file", links: 1 };
    if (kind === "file" && links <= 1) return file.path;
    // Either the file was hard-linked after it became free, and that copy must keep its bytes, or
    // it was replaced with a link.
    this.options.disk.unlink(file.path);
    return this.reusable(number);
  }

  private writeState(last: number, change: Partial<LogState>): void {
    const { disk, directory, identity } = this.options;
    const before = this.state ?? { firstFile: 1, lastFile: 1, firstIndex: 1, recycleFrom: 1 };
    const state: LogState = { ...before, clean: false, durable: last, ...change };
    const path = join(directory, manifestName);
    const data = encodeManifest(logManifestKind, [encodeLogState(identity, state)], null);
    // Do not replace a durable manifest with an identical one, because after an error the contents
    // would not reveal whether the write was durable.
    if (this.manifest?.equals(data) === true) return;
    try {
      disk.replaceFile(path, data);
    } catch (error) {
      // A full disk is reported before the old manifest is replaced. After any other error it is
      // unknown which manifest is durable.
      const replaced = disk.status(path) !== null && disk.readFile(path).equals(data);
      if (isDiskFull(error) && !replaced) throw error;
      throw new Error("it is unknown which manifest is durable", { cause: error });
    }
    this.state = state;
    this.manifest = data;
  }
}
