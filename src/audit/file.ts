/**
 * Appends lines to the audit log in the background, and rotates the file by size. If the file
 * cannot be written, the node continues and keeps the lines in a bounded buffer; lines beyond the
 * bound are lost and counted. Several nodes can write to the same file.
 * @module
 */

import type { Disk, Scheduler } from "../base/ports.ts";
import { AuditChain } from "./chain.ts";

/** Maximum size of a file before it is renamed. */
export const fileBytesMax = 16 * 2 ** 20;
/** Number of renamed files that are kept. `audit.jsonl.1` is the newest. */
export const oldFilesMax = 4;
const waitingBytesMax = 2 ** 20;
const retryMs = 5000;

interface AuditFileOptions {
  readonly disk: Disk;
  readonly scheduler: Scheduler;
  readonly path: string;
  /** Called once when writes start to fail. */
  readonly failed: (error: Error, path: string) => void;
}

export class AuditFile {
  /** Number of written lines. */
  written = 0;
  lost = 0;
  /** True if the last write failed. */
  failing = false;
  private readonly options: AuditFileOptions;
  private readonly chain: AuditChain;
  private waiting: string[] = [];
  /** The first pending lines with their chain fields, kept from the first write attempt onward. */
  private linked: string[] = [];
  private waitingBytes = 0;
  private writing = Promise.resolve();
  private busy = false;
  private closed = false;
  private isSyncFailing = false;

  constructor(options: AuditFileOptions) {
    this.options = options;
    this.chain = new AuditChain(options.disk, options.path);
  }

  /**
   * Creates the file if it does not exist.
   * @throws if the file cannot be written.
   */
  async open(): Promise<void> {
    await this.options.disk.appendAsync(this.options.path, Buffer.alloc(0));
  }

  /**
   * Adds a line.
   * @param line - A JSON object, without a newline.
   */
  add(line: string): void {
    const bytes = Buffer.byteLength(line) + 1;
    if (this.closed || this.waitingBytes + bytes > waitingBytesMax) {
      this.lost++;
      return;
    }
    this.waiting.push(line);
    this.waitingBytes += bytes;
    if (!this.failing) this.begin();
  }

  private begin(): void {
    if (this.busy) return;
    this.busy = true;
    this.writing = this.writeAll();
  }

  /** Writes until the buffer is empty or a write fails. Never rejects. */
  private async writeAll(): Promise<void> {
    try {
      while (this.waiting.length > 0) await this.writeWaiting();
    } catch (error) {
      this.fail(error as Error);
    }
    this.busy = false;
  }

  private async writeWaiting(): Promise<void> {
    const { disk, path } = this.options;
    if (this.linked.length === 0) this.linked = this.chain.link(this.waiting);
    const count = this.linked.length;
    const lines = Buffer.from(`${this.linked.join("\n")}\n`);
    // A failed write may have left an incomplete line.
    const data = this.failing ? Buffer.concat([Buffer.from("\n"), lines]) : lines;
    try {
      if (this.isFull(data.length)) await this.rotate(data.length);
    } catch {
      // For example, the directory belongs to another user. A growing file is better than lost
      // events.
    }
    await disk.appendAsync(path, data);
    this.failing = false;
    this.written += count;
    this.chain.written();
    this.linked = [];
    for (const line of this.waiting.splice(0, count))
      this.waitingBytes -= Buffer.byteLength(line) + 1;
  }

  private fail(error: Error): void {
    if (!this.failing) this.options.failed(error, this.options.path);
    this.failing = true;
    if (this.closed) return;
    this.options.scheduler.delay(retryMs).then(
      () => this.begin(),
      () => {},
    );
  }

  /** True if the file has no room for `bytes` more bytes. */
  private isFull(bytes: number): boolean {
    const size = this.options.disk.status(this.options.path)?.bytes ?? 0;
    return size > 0 && size + bytes > fileBytesMax;
  }

  private async rotate(bytes: number): Promise<void> {
    const { disk, path } = this.options;
    // Later syncs reach only the new file.
    await this.syncFile();
    // If another node holds the lock, it rotates the file for both.
    const lock = disk.lock(`${path}.lock`);
    if (lock === null) return;
    try {
      if (!this.isFull(bytes)) return;
      for (let n = oldFilesMax - 1; n >= 1; n--)
        if (disk.status(`${path}.${n}`) !== null) disk.rename(`${path}.${n}`, `${path}.${n + 1}`);
      disk.rename(path, `${path}.1`);
    } finally {
      lock.remove();
    }
  }

  /** @returns true once all lines so far are durable, or false if they cannot be written now. */
  async sync(): Promise<boolean> {
    await this.writing;
    return !this.failing && this.syncFile();
  }

  private async syncFile(): Promise<boolean> {
    const { disk, path } = this.options;
    try {
      // The node may have no other access to the file than to append.
      await disk.appendAsync(path, Buffer.alloc(0), "sync");
      this.isSyncFailing = false;
    } catch (error) {
      if (!this.isSyncFailing) this.options.failed(error as Error, path);
      this.isSyncFailing = true;
    }
    return !this.isSyncFailing;
  }

  /** Writes the buffer. Lines that cannot be written now are lost. */
  async close(): Promise<void> {
    await this.writing;
    this.begin();
    this.closed = true;
    await this.writing;
    this.lost += this.waiting.length;
    this.waiting = [];
  }
}
