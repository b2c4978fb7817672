/**
 * A file to which batches are written durably. Each batch is one write at a block boundary and is
 * durable when its callback runs. With direct I/O that takes one call (O_DIRECT | O_DSYNC,
 * open(2)). On a filesystem without direct I/O it takes a buffered write followed by fdatasync. The
 * method is chosen when the file is opened; the bytes on disk are the same.
 *
 * Failures need care. If the disk was full (`full`), the caller truncates the file and may
 * continue. After any other failure, and after every failed sync, it is unknown which data is
 * durable.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { blockBytes } from "./framing.ts";

export interface BatchFailure {
  /** The disk or quota was full, and nothing was reported as durable. */
  readonly full: boolean;
  readonly cause: Error;
}

/** Returns true for errors caused by a full disk or quota. */
export function isDiskFull(error: unknown): boolean {
  const code = (error as { code?: unknown } | null)?.code;
  return code === "ENOSPC" || code === "EDQUOT";
}

function assertAligned(data: Buffer, position: number): void {
  assert(data.length % blockBytes === 0 && position % blockBytes === 0, "batch not aligned");
}

export class BatchFile {
  readonly path: string;
  /** True if batches bypass the page cache. */
  readonly direct: boolean;
  private readonly file: DiskFile;

  private constructor(file: DiskFile) {
    this.file = file;
    this.path = file.path;
    this.direct = file.direct;
  }

  /**
   * @param mode - `create`: the file must not exist; `write`: it must exist.
   * @param direct - If false, use buffered writes even if direct I/O is available.
   */
  static open(disk: Disk, path: string, mode: "create" | "write", direct = true): BatchFile {
    if (!direct) return new BatchFile(disk.open(path, { mode }));
    const file = disk.open(path, { mode, direct, dsync: true });
    if (file.direct) return new BatchFile(file);
    file.close();
    return new BatchFile(disk.open(path, { mode: "write" }));
  }

  /**
   * Writes whole blocks from aligned memory. `done` runs once they are durable, or after a failure.
   */
  write(data: Buffer, position: number, done: (failure: BatchFailure | null) => void): void {
    assertAligned(data, position);
    this.file.writeAsync(data, position, (error) => {
      if (error !== null) done({ full: isDiskFull(error), cause: error });
      else if (this.direct) done(null);
      else this.file.syncAsync((cause) => done(cause === null ? null : { full: false, cause }));
    });
  }

  /** Like `write`, but blocks the event loop, and `done` runs in a microtask. */
  writeOnLoop(data: Buffer, position: number, done: (failure: BatchFailure | null) => void): void {
    assertAligned(data, position);
    let failure: BatchFailure | null = null;
    try {
      this.file.write(data, position);
    } catch (error) {
      failure = { full: isDiskFull(error), cause: error as Error };
    }
    try {
      if (failure === null && !this.direct) this.file.sync();
    } catch (error) {
      failure = { full: false, cause: error as Error };
    }
    void Promise.resolve(failure).then(done);
  }

  /** Writes durably before it returns. */
  writeNow(data: Buffer, position: number): void {
    assertAligned(data, position);
    this.file.write(data, position);
    this.file.sync();
  }

  /** Truncates the file durably. */
  truncate(bytes: number): void {
    this.file.truncate(bytes);
    this.file.sync();
  }

  size(): number {
    return this.file.size();
  }

  close(): void {
    this.file.close();
  }
}
