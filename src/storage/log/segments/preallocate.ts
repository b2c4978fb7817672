/**
 * Preallocates a new file by writing zeros ahead of the batches. A durable write is several times
 * faster if its blocks were written before, because the file's size and block map do not change.
 * Preallocation stays only a little ahead, so that a rarely used log stays small.
 * @module
 */
import type { Disk } from "../../../base/ports.ts";
import type { BatchFailure } from "../../../formats/files/batch-file.ts";
import { alignUp } from "../../../formats/files/framing.ts";
import type { OpenFile } from "./files.ts";

const stepBytes = 1024 * 1024;
const aheadBytesMax = 4 * stepBytes;

export class Preallocator {
  /** True while a write to the active file is in flight. */
  busy = false;
  private readonly disk: Disk;
  private readonly fileBytes: number;
  private zeros: Buffer | null = null;

  /** @param fileBytes - Size up to which files are preallocated. */
  constructor(disk: Disk, fileBytes: number) {
    this.disk = disk;
    this.fileBytes = alignUp(fileBytes);
  }

  /** Preallocates the next chunk of `open` if needed. `done` runs only if a write was started. */
  extend(open: OpenFile, done: (failure: BatchFailure | null) => void): void {
    if (this.busy || open.blocked) return;
    const { end } = open.record;
    const wanted = Math.min(this.fileBytes, end + Math.min(end, aheadBytesMax));
    const from = open.written;
    if (from >= wanted) return;
    this.zeros ??= this.disk.alignedBuffer(Math.min(stepBytes, this.fileBytes));
    const data = this.zeros.subarray(0, Math.min(this.zeros.length, this.fileBytes - from));
    this.busy = true;
    open.file.write(data, from, (failure) => {
      this.busy = false;
      if (failure === null) open.written = Math.max(open.written, from + data.length);
      else open.blocked = true;
      done(failure);
    });
  }
}
