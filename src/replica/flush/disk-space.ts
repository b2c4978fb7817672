/**
 * Watches the free space of the data volume, so that a full disk never blocks the commands that
 * free space. The node keeps a reserve. Ordinary writes are refused before they would use it.
 * Deletes, flushes, compactions and starts may use it.
 *
 * While the volume has little free space, the reserve is a file of zeros, so that other programs
 * cannot take the space. The node deletes the file when it needs the space, and recreates it before
 * it resumes accepting ordinary writes. See docs/design/storage.md#disk-reserve.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";

const mebibyte = 1 << 20;
/** Maximum default size of a segment or a log file. */
const fileBytesMax = 64 * mebibyte;
/** By default, a segment or a log file occupies at most this fraction of the volume. */
const fileShare = 1 / 32;
/** If more space than this is free, no reserve file is needed. */
const ampleBytes = 4096 * mebibyte;
/** Number of bytes by which each check grows the file. */
const stepBytes = 4 * mebibyte;
/** Space for the manifests, hints and log entries of one startup and a few thousand deletes. */
const spareBytes = 2 * mebibyte;
/** Below this multiple of the reserve, the store and the log free space more aggressively. */
const scarceFactor = 4;
/**
 * A write no larger than this fraction of the reserve is accepted ahead of a flush that frees
 * space.
 */
const smallShare = 1 / 16;
/** Fraction of the free space that one compaction may use. */
const roomShare = 3 / 4;
/** Maximum time that writers wait for compaction to free space. */
const waitMsMax = 10_000;
/**
 * While only deletes are accepted, a flush starts once it would free this fraction of the reserve.
 */
const hurryShare = 1 / 8;
/**
 * Fraction of the reserve that deletes must leave for the compactor. By default it is larger than a
 * segment.
 */
const compactorShare = 1 / 2;
/** Maximum number of blocks that a delete uses, in the log and in the next flush. */
const deleteBytes = 16 * 1024;
/** Free space required in addition to the reserve file, as a fraction of the reserve. */
const workShare = 1 / 16;
/**
 * Additional free space, as a fraction of the reserve, that is required before ordinary writes
 * resume.
 */
const resumeShare = 1 / 4;

/**
 * Returns the default size of segments and log files. It is reduced on a small volume, which large
 * files would fill.
 */
export function fileBytesFor(volumeBytes: number): number {
  const bytes = Math.floor((volumeBytes * fileShare) / mebibyte) * mebibyte;
  return Math.min(Math.max(bytes, mebibyte), fileBytesMax);
}

/** Returns the size of the reserve: one compacted segment, two log files, and `spareBytes`. */
export function reserveBytesFor(segmentBytes: number, logFileBytes: number): number {
  const logBytes = 2 * Math.min(logFileBytes, fileBytesMax);
  return Math.min(segmentBytes, fileBytesMax) + logBytes + spareBytes;
}

/** In the `short` state, only commands that free space are accepted. */
type Shortage = "none" | "scarce" | "short";

export interface DiskSpaceDeps {
  readonly disk: Disk;
  readonly dataDir: string;
  /** Path of the reserve file. */
  readonly reserve: string;
  readonly reserveBytes: number;
  /** Bytes of accepted changes that are not in the store yet. */
  readonly unflushedBytes: () => number;
  /** Bytes that the log will free after the next flush. */
  readonly reclaimableBytes: () => number;
  /** Bytes that the log has allocated but not yet used. */
  readonly preparedBytes: () => number;
  /** Bytes that compactions can free. */
  readonly deadBytes: () => number;
  readonly monotonicMs: () => number;
  readonly changed: (shortage: Shortage) => void;
}

export class DiskSpace {
  shortage: Shortage = "none";
  /** True while writers must wait for a flush or a compaction to free space. */
  backpressure = false;
  /** Free bytes of the volume at the last check, excluding the reserve file. */
  freeBytes = Number.POSITIVE_INFINITY;
  /** True while startup is waiting for space. */
  private starting = false;
  /** Bytes of ordinary writes that may be accepted before the next check. */
  private budget = 0;
  /** Space outside the reserve. Fast writes must not use the reserve before the next check. */
  private aboveReserveBytes = 0;
  private readonly deps: DiskSpaceDeps;
  /** Size of the reserve file. */
  private heldBytes: number;
  private growing: Promise<void> | null = null;
  /** Deadline of the current wait for the compactor, or 0 if there is none. */
  private waitUntilMs = 0;
  /** The corresponding deadline for deletes. */
  private deletesWaitUntilMs = 0;

  constructor(deps: DiskSpaceDeps) {
    this.deps = deps;
    this.heldBytes = deps.disk.status(deps.reserve)?.bytes ?? 0;
  }

  /** Frees space for a startup or shutdown, before it writes its first file. */
  makeRoom(): void {
    this.measure();
    if (this.freeBytes < this.deps.reserveBytes) this.release();
  }

  /**
   * Returns true if there is space for the files that startup writes. If not, even deletes are
   * refused until `started` is called.
   */
  allowsStart(): boolean {
    this.measure();
    const allows = this.freeBytes >= spareBytes / 2;
    this.starting ||= !allows;
    if (!allows) this.begin();
    return allows;
  }

  /** Call when startup is complete. */
  started(): void {
    this.starting = false;
  }

  /** Bytes that a compaction may write. The log and the next flush need space at the same time. */
  get roomBytes(): number {
    const { unflushedBytes } = this.deps;
    return Math.max(0, this.freeBytes + this.heldBytes - unflushedBytes()) * roomShare;
  }

  /** True if the next flush must not wait, because it frees space. */
  get needsFlush(): boolean {
    const { reclaimableBytes, reserveBytes } = this.deps;
    return this.backpressure || (this.isShort && reclaimableBytes() > reserveBytes * hurryShare);
  }

  /** Exposed for metrics. */
  get usage(): { freeBytes: number; reserveBytes: number } {
    const { reserveBytes } = this.deps;
    return { freeBytes: this.freeBytes + this.heldBytes, reserveBytes };
  }

  /**
   * Accounts for a write.
   * @param frees - True if the write only deletes data.
   * @returns false if it must be refused.
   */
  admits(bytes: number, frees: boolean): boolean {
    if (frees) return this.admitsDelete();
    if (this.heldBytes > 0 && !this.isShort) this.makeRoomFor(bytes);
    this.budget -= bytes;
    this.aboveReserveBytes -= 2 * bytes;
    if (this.isShort) return false;
    if (this.budget >= 0 && this.aboveReserveBytes >= 0) return true;
    this.check();
    this.budget -= bytes;
    if (this.budget >= 0 || this.isShort) return !this.isShort;
    // The client then waits for a flush. A large write must fit after that flush.
    const after = this.budget + this.deps.unflushedBytes() / 2;
    return after >= 0 || bytes < this.deps.reserveBytes * smallShare;
  }

  /**
   * The write budget and the compactor's allowance include the reserve file, so the log or a flush
   * could hit a full disk before the next check deletes that file.
   */
  private makeRoomFor(bytes: number): void {
    this.freeBytes -= 2 * bytes;
    const neededBytes = this.deps.reserveBytes + this.deps.unflushedBytes();
    if (this.freeBytes >= neededBytes) return;
    this.measure();
    if (this.freeBytes < neededBytes + 2 * bytes) this.release();
  }

  private admitsDelete(): boolean {
    this.freeBytes -= deleteBytes;
    const isLow = this.heldBytes > 0 ? this.freeBytes < this.workBytes : this.isCompactorShort;
    if (isLow) this.check();
    return !this.starting;
  }

  /** True if further deletes would take the space that one compaction needs. */
  private get isCompactorShort(): boolean {
    const bytes = this.freeBytes + this.heldBytes;
    return bytes < this.deps.reserveBytes * compactorShare && bytes > this.workBytes;
  }

  /**
   * Decides whether deletes must wait for the compactor. Deletes consume space before they free
   * any, and if they used all of it, the compactor could never reclaim the deleted data.
   */
  private holdsDeletes(): boolean {
    const { deadBytes, monotonicMs, reserveBytes } = this.deps;
    const helps = this.isCompactorShort && deadBytes() > reserveBytes * hurryShare;
    if (!helps) this.deletesWaitUntilMs = 0;
    else this.deletesWaitUntilMs ||= monotonicMs() + waitMsMax;
    return monotonicMs() < this.deletesWaitUntilMs;
  }

  /** Free space that the reserve file leaves for the log and for flushes. */
  private get workBytes(): number {
    return this.deps.reserveBytes * workShare;
  }

  /** The reason why writes are refused, or null if they are accepted. */
  get refusal(): StrongroomError | null {
    if (!this.isShort) return null;
    return new StrongroomError(this.starting ? "LOG_DISK_FULL" : "NODE_DISK_FULL");
  }

  /** True if only commands that free space are accepted. */
  get isShort(): boolean {
    return this.shortage === "short";
  }

  /** Measures the free space. Call several times per second. */
  check(): void {
    this.measure();
    const { reserveBytes, unflushedBytes, reclaimableBytes, preparedBytes } = this.deps;
    const unflushed = unflushedBytes();
    const room = this.freeBytes + this.heldBytes + preparedBytes();
    const left = room + reclaimableBytes() - unflushed - reserveBytes;
    this.aboveReserveBytes = left;
    // A write uses space twice: in the log, and later in the store.
    this.budget = this.isShort ? 0 : (room - unflushed - reserveBytes / 2) / 2;
    // Larger runs would create segments that the compactor cannot copy into the reserve.
    const large = this.shortage === "scarce" && unflushed > reserveBytes / 2;
    this.backpressure = !this.isShort && unflushed > 0 && (this.budget <= 0 || large);
    if (left >= 0) this.waitUntilMs = 0;
    if (left < 0 && !this.isShort && this.mayWait(left)) this.release();
    else if (left < (this.isShort ? reserveBytes * resumeShare : 0)) this.begin();
    else if (this.keepReserve(unflushed) || !this.isShort)
      this.turn(left < reserveBytes * scarceFactor ? "scarce" : "none");
    if (this.isShort) this.backpressure = this.holdsDeletes();
  }

  /**
   * Decides whether writers wait for the compactor instead of getting errors. Otherwise clients
   * that overwrite their keys would get errors although the live data fits.
   */
  private mayWait(left: number): boolean {
    const { deadBytes, monotonicMs, reserveBytes } = this.deps;
    const now = monotonicMs();
    if (this.waitUntilMs === 0) this.waitUntilMs = now + waitMsMax;
    if (now > this.waitUntilMs || left + deadBytes() < reserveBytes * resumeShare) return false;
    this.backpressure = true;
    return true;
  }

  /**
   * Grows the reserve file, or deletes it if the next flush needs the space.
   * @returns true if the reserve is complete.
   */
  private keepReserve(unflushed: number): boolean {
    const missing = this.deps.reserveBytes - this.heldBytes;
    if (this.freeBytes >= ampleBytes) return true;
    const needed = unflushed * 2 + this.workBytes;
    // The next ordinary write would delete the file again.
    const beside = unflushed > 0 && !this.isShort ? this.deps.reserveBytes : 0;
    if (this.freeBytes < needed) this.release();
    else if (missing > 0 && this.freeBytes - missing >= needed * 2 + beside) this.grow(missing);
    return missing <= 0;
  }

  /**
   * Enters the low-space state after a write has run out of space, which other programs may have
   * used up.
   */
  full(): void {
    this.measure();
    this.begin();
  }

  /** Call before the node writes its final files. */
  async close(): Promise<void> {
    await this.growing;
    this.makeRoom();
  }

  private measure(): void {
    this.freeBytes = this.deps.disk.freeBytes(this.deps.dataDir);
  }

  private begin(): void {
    this.backpressure = false;
    this.budget = 0;
    this.release();
    this.turn("short");
  }

  private turn(shortage: Shortage): void {
    if (this.shortage === shortage) return;
    this.shortage = shortage;
    this.deps.changed(shortage);
  }

  private release(): void {
    const { disk } = this.deps;
    if (this.growing !== null || this.heldBytes === 0) return;
    try {
      if (disk.status(this.deps.reserve) !== null) disk.unlink(this.deps.reserve);
    } catch {
      // The next check retries. Other writes to the same volume will report the problem.
      return;
    }
    this.heldBytes = 0;
    this.measure();
  }

  /** Grows the reserve file by one increment. The next check grows it further. */
  private grow(missing: number): void {
    const { disk } = this.deps;
    this.growing ??= disk
      .appendAsync(this.deps.reserve, Buffer.alloc(Math.min(stepBytes, missing)))
      // If the write was partial, the next check determines how much was written.
      .catch(() => {})
      .then(() => {
        this.heldBytes = disk.status(this.deps.reserve)?.bytes ?? 0;
        this.measure();
      })
      .catch(() => {})
      .finally(() => {
        this.growing = null;
      });
  }
}
