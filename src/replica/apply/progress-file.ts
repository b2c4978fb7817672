/**
 * The progress file tells the next start which log entry the process was applying when it ended,
 * and whether it had finished the entries that it proposed. It is mapped into memory, so it
 * survives any kill without a system call; without the addon, each change is a write(2).
 *
 * Hazard: after a reboot the file may be outdated, and an acknowledged entry would look unfinished.
 * The progress is therefore valid only within the same boot. A recorded failure describes a process
 * that has exited, and remains valid. See "Progress file" in docs/formats/files.md.
 * @module
 */
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import type { Disk, DiskFile, WatchdogMark } from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";

/**
 * How an attempt to apply an entry ended. `crash` means that the process died without a trigger.
 */
const causes = ["crash", "exception", "budget", "watchdog"] as const;
export type Cause = (typeof causes)[number];

/** This node's failed attempts to apply one entry. */
export interface Failure {
  readonly session: bigint;
  readonly index: number;
  /** True if this node proposed the entry, and its process ended without finishing it. */
  readonly isUnacknowledged: boolean;
  /** Number of attempts. */
  readonly count: number;
  /** Why the node last aborted an attempt to apply the entry, if it did. */
  readonly cause: Cause;
  /** Code of the command that was running, or 0 if there was none. */
  readonly command: number;
  /** The `userTag` of its user, or 0 if unknown. */
  readonly user: number;
}

interface ProgressPlace {
  readonly disk: Disk;
  readonly path: string;
  /** Null if the system has no boot id, in which case only triggers are counted. */
  readonly bootId: string | null;
  /** Called if the file cannot be written. Progress is then tracked only in memory. */
  readonly failed: (error: NodeJS.ErrnoException) => void;
}

const version = 1;
/** The file fits in one sector, so that a write cannot be torn. */
const fileBytes = 512;
/** Field offsets. Integers are little-endian. */
const at = {
  state: 0,
  command: 4,
  user: 8,
  index: 16,
  session: 24,
  finished: 32,
  ownSession: 40,
  checksum: 48,
  version: 52,
  failureCount: 53,
  bootId: 56,
  failures: 96,
} as const;
const bootIdBytes = at.failures - at.bootId;
const failureBytes = 32;
const failuresMax = 8;
const states = { idle: 0, running: 1, stuck: 2 } as const;

export class ProgressFile {
  /** The byte that the watchdog writes to mark the running entry as failed. */
  readonly mark: { -readonly [Key in keyof WatchdogMark]: WatchdogMark[Key] } = {
    fd: -1,
    position: at.state,
    value: states.stuck,
  };
  /** The last entry that an earlier process is known to have applied, even before a reboot. */
  formerIndex = 0;
  /** True if the earlier process ended in this boot and between entries, so that index is exact. */
  isFormerExact = false;
  /** Oldest first. */
  private failures: Failure[] = [];
  private place: ProgressPlace | null = null;
  private isOpened = false;
  private file: DiskFile | null = null;
  private isMapped = false;
  /** The descriptor stays open even then, because the watchdog may still write to it. */
  private isDeleted = false;
  private bytes: Buffer = Buffer.alloc(fileBytes);
  private view = viewOf(this.bytes);

  /** False while progress is tracked only in memory. */
  get isRecorded(): boolean {
    return this.file !== null && !this.isDeleted;
  }

  /**
   * Reads the file, and counts an unfinished entry in it as a failure. It writes nothing before the
   * first entry or session, so that a failed start leaves the file unchanged.
   */
  load(place: ProgressPlace): void {
    const { disk, path, bootId } = place;
    this.place = place;
    try {
      if (disk.status(path) !== null) disk.readFile(path).copy(this.bytes);
    } catch (error) {
      if (!isSystemError(error)) throw error;
    }
    const boot = Buffer.alloc(bootIdBytes);
    boot.write(bootId ?? "", "latin1");
    this.recover(bootId !== null && boot.equals(this.bytes.subarray(at.bootId, at.failures)));
    boot.copy(this.bytes, at.bootId);
  }

  /** The node runs even without the file, because a full disk must not prevent it from starting. */
  private open(): void {
    if (this.place === null || this.isOpened) return;
    const { disk, path, failed } = this.place;
    this.isOpened = true;
    try {
      const isNew = disk.status(path) === null;
      this.file = disk.open(path, { mode: isNew ? "create" : "write" });
      this.file.write(this.encoded(), 0);
      // A trigger syncs only the contents.
      if (isNew) disk.syncDirectory(dirname(path));
    } catch (error) {
      if (!isSystemError(error)) throw error;
      this.close();
      failed(error);
      return;
    }
    this.mark.fd = this.file.fd;
    const mapped = disk.map(this.file, fileBytes);
    this.isMapped = mapped !== null;
    this.use(mapped ?? this.bytes);
  }

  private recover(isSameBoot: boolean): void {
    const { bytes } = this;
    const isIntact =
      bytes[at.version] === version && bytes.readUInt32LE(at.checksum) === checksumOf(bytes);
    if (!isIntact) bytes.fill(0);
    const count = Math.min(bytes[at.failureCount], failuresMax);
    this.failures = Array.from({ length: count }, (_, n) => readFailure(bytes, n));
    const state = bytes[at.state];
    const index = bytes.readDoubleLE(at.index);
    const hasFailed = this.failureOf(bytes.readBigUInt64LE(at.session), index) !== undefined;
    this.formerIndex = state === states.idle && !hasFailed ? index : index - 1;
    this.isFormerExact = isIntact && isSameBoot && state === states.idle;
    // The watchdog has synced the file, and the process has not changed it since.
    if (state === states.stuck) this.addFailure("watchdog");
    else if (state === states.running && isSameBoot) this.addFailure("crash");
    bytes[at.state] = states.idle;
    if (!isSameBoot) bytes.fill(0, 0, at.checksum);
  }

  close(): void {
    const { file } = this;
    this.use(Buffer.from(this.bytes));
    this.isMapped = false;
    this.isOpened = true;
    this.file = null;
    this.mark.fd = -1;
    file?.close();
  }

  /** Call once the node has caught up with a log that may have given up the later entries. */
  forgetAfter(appliedIndex: number): void {
    if (this.formerIndex <= appliedIndex) return;
    this.formerIndex = appliedIndex;
    this.open();
    const { view } = this;
    if (view.getUint8(at.state) !== states.idle) return;
    view.setFloat64(at.index, appliedIndex, true);
    this.publish(at.index, at.session);
  }

  /** Must be called before this process proposes in a session. */
  enterSession(session: bigint, appliedIndex: number): void {
    this.open();
    const { view } = this;
    if (view.getBigUint64(at.ownSession, true) === session) return;
    view.setFloat64(at.finished, appliedIndex, true);
    view.setBigUint64(at.ownSession, session, true);
    this.publish(at.finished, at.checksum);
  }

  /** True if this node proposed the entry, and has definitely not replied to any of its clients. */
  isUnacknowledged(session: bigint, index: number): boolean {
    const { view } = this;
    if (view.getBigUint64(at.ownSession, true) === session)
      return index > view.getFloat64(at.finished, true);
    return this.failureOf(session, index)?.isUnacknowledged === true;
  }

  failureOf(session: bigint, index: number): Failure | undefined {
    for (const failure of this.failures)
      if (failure.index === index && failure.session === session) return failure;
    return undefined;
  }

  begin(session: bigint, index: number): void {
    this.open();
    const { view } = this;
    view.setUint32(at.command, 0, true);
    view.setUint32(at.user, 0, true);
    view.setFloat64(at.index, index, true);
    view.setBigUint64(at.session, session, true);
    view.setUint8(at.state, states.running);
    this.publish(0, at.finished);
  }

  /** Records the request that is currently running. */
  blame(command: number, user: number): void {
    const { view } = this;
    if (view.getUint32(at.command, true) === command && view.getUint32(at.user, true) === user)
      return;
    view.setUint32(at.command, command, true);
    view.setUint32(at.user, user, true);
    this.publish(at.command, at.index);
  }

  /**
   * Marks the running entry as complete. Must be called before any reply to it leaves the process.
   */
  finish(): void {
    const { view } = this;
    const index = view.getFloat64(at.index, true);
    const isOwn = view.getBigUint64(at.session, true) === view.getBigUint64(at.ownSession, true);
    if (isOwn && index > view.getFloat64(at.finished, true))
      view.setFloat64(at.finished, index, true);
    view.setUint8(at.state, states.idle);
    this.publish(0, at.ownSession);
    if (this.failures.length > 0) this.forget(view.getBigUint64(at.session, true), index);
  }

  private forget(session: bigint, index: number): void {
    const overcome = this.failureOf(session, index);
    if (overcome === undefined) return;
    this.failures = this.failures.filter((failure) => failure !== overcome);
    this.saveFailures();
  }

  /**
   * A single write replaces the entire contents, so that killing the process cannot leave a bad
   * checksum.
   */
  private saveFailures(): void {
    const copy = this.encoded(Buffer.from(this.bytes));
    this.guarded((file) => file.write(copy, 0));
    copy.copy(this.bytes);
  }

  /** Records durably that the running entry has failed. This process must not finish it. */
  trip(cause: Cause): Failure {
    const failure = this.addFailure(cause);
    this.saveFailures();
    this.guarded((file) => file.sync());
    return failure;
  }

  /** Counts an attempt to apply the running entry. */
  private addFailure(cause: Cause): Failure {
    const { view } = this;
    const session = view.getBigUint64(at.session, true);
    const index = view.getFloat64(at.index, true);
    const command = view.getUint32(at.command, true);
    const earlier = this.failureOf(session, index);
    // Only the proposer knows the users, so a replay keeps the user from the first attempt.
    const earlierUser = earlier?.command === command ? earlier.user : 0;
    const keepsEarlier = cause === "crash" && earlier !== undefined && earlier.cause !== "crash";
    const attempt = { cause, command, user: view.getUint32(at.user, true) || earlierUser };
    const failure: Failure = {
      ...(keepsEarlier ? earlier : attempt),
      session,
      index,
      isUnacknowledged: this.isUnacknowledged(session, index),
      count: Math.min((earlier?.count ?? 0) + 1, 0xff),
    };
    const others = this.failures.filter((other) => other !== earlier);
    this.failures = [...others, failure].slice(-failuresMax);
    return failure;
  }

  /** Writes the failures into `bytes`, and marks them as idle. */
  private encoded(bytes = this.bytes): Buffer {
    bytes[at.state] = states.idle;
    bytes[at.version] = version;
    bytes[at.failureCount] = this.failures.length;
    for (const [n, failure] of this.failures.entries()) writeFailure(bytes, n, failure);
    bytes.writeUInt32LE(checksumOf(bytes), at.checksum);
    return bytes;
  }

  private use(bytes: Buffer): void {
    this.bytes = bytes;
    this.view = viewOf(bytes);
  }

  private publish(from: number, to: number): void {
    if (!this.isMapped) this.write(from, to);
  }

  private write(from: number, to: number): void {
    this.guarded((file) => file.write(this.bytes.subarray(from, to), from));
  }

  /**
   * A file that is missing an update would mislead the next start, so it is deleted.
   * @throws if even that fails, in which case the entry must not be acknowledged.
   */
  private guarded(change: (file: DiskFile) => void): void {
    const { file, place } = this;
    if (file === null || place === null || this.isDeleted) return;
    try {
      change(file);
    } catch (error) {
      if (!isSystemError(error)) throw error;
      if (place.disk.status(file.path) !== null) place.disk.unlink(file.path);
      this.isDeleted = true;
      place.failed(error);
    }
  }
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}

function checksumOf(bytes: Buffer): number {
  return crc32(bytes.subarray(at.version));
}

function readFailure(bytes: Buffer, n: number): Failure {
  const start = at.failures + n * failureBytes;
  return {
    session: bytes.readBigUInt64LE(start),
    index: bytes.readDoubleLE(start + 8),
    command: bytes.readUInt32LE(start + 16),
    user: bytes.readUInt32LE(start + 20),
    count: bytes[start + 24],
    cause: causes[bytes[start + 25]] ?? "crash",
    isUnacknowledged: bytes[start + 26] === 1,
  };
}

function writeFailure(bytes: Buffer, n: number, failure: Failure): void {
  const start = at.failures + n * failureBytes;
  bytes.writeBigUInt64LE(failure.session, start);
  bytes.writeDoubleLE(failure.index, start + 8);
  bytes.writeUInt32LE(failure.command, start + 16);
  bytes.writeUInt32LE(failure.user, start + 20);
  bytes[start + 24] = failure.count;
  bytes[start + 25] = causes.indexOf(failure.cause);
  bytes[start + 26] = Number(failure.isUnacknowledged);
}
