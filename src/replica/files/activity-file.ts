/**
 * Tells the next start in which work outside of log entries the process has died, and keeps the
 * list of such crashes. It complements the progress file, but only availability depends on it, so
 * it is not synced, and the node runs without it.
 *
 * Hazard: a busy node is nearly always doing somebody's work when it is killed from outside. A
 * death therefore counts only with evidence of its cause: a mark of the watchdog or of the handler
 * for fatal signals, or the kernel's count of out-of-memory kills.
 * See "Activity file" in docs/formats/files.md.
 * @module
 */
import { crc32 } from "node:zlib";
import {
  type Disk,
  type DiskFile,
  type Watchdog,
  watchdogFinding,
  workWords,
} from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { outOfMemoryKills } from "../../platform/process/memory.ts";
import { type Activity, workKind } from "../api/activity.ts";

const causes = ["watchdog", "memory", "signal", "exception"] as const;

/** See `Activity.words`. */
interface Work {
  readonly kind: number;
  readonly subject: number;
  readonly user: number;
}

export interface Crash extends Work {
  readonly cause: (typeof causes)[number];
  /** When the node learned of it, in ms since 1970. */
  readonly atMs: number;
  /** True once it has raised an alarm. */
  readonly isReported: boolean;
}

interface Place {
  readonly disk: Disk;
  readonly path: string;
  readonly bootId: string | null;
  /** Called if the file cannot be read or written. */
  readonly failed: (error: Error) => void;
}

const version = 1;
const fileBytes = 512;
/** Field offsets. Integers are little-endian. */
const at = {
  work: 0,
  signal: 12,
  finding: 16,
  suspect: 20,
  isRunning: 32,
  boot: 36,
  memoryKills: 40,
  checksum: 44,
  version: 48,
  count: 49,
  crashes: 56,
} as const;
const crashBytes = 24;
const crashesMax = 16;
/** Crashes that are further apart than this are regarded as unrelated. */
const relatedMsMax = 86_400_000;

/** The last of these crashes, together with those of the day before it. */
export function latestOf(crashes: readonly Crash[]): Crash[] {
  const lastMs = crashes.at(-1)?.atMs ?? 0;
  return crashes.filter(({ atMs }) => atMs >= lastMs - relatedMsMax);
}

export class ActivityFile {
  /** Oldest first. Each change replaces the array. */
  crashes: readonly Crash[] = [];
  /** False until `open` has succeeded. On a full disk, that may take another call. */
  isRecording = false;
  private readonly activity: Activity;
  private place: Place | null = null;
  private file: DiskFile | null = null;
  /** The kernel's count of out-of-memory kills, as the file has it. */
  private memoryKills = 0;

  constructor(activity: Activity) {
    this.activity = activity;
  }

  /** Reads the file, and adds the death of the previous process if that was a crash. */
  load(place: Place, nowMs: number): void {
    const { disk, path } = place;
    const bytes = Buffer.alloc(fileBytes);
    this.place = place;
    this.guarded(() => disk.status(path) !== null && disk.readFile(path).copy(bytes));
    const checksum = crc32(bytes.subarray(at.version));
    if (bytes[at.version] !== version || bytes.readUInt32LE(at.checksum) !== checksum) return;
    const count = Math.min(bytes[at.count], crashesMax);
    this.crashes = Array.from({ length: count }, (_, n) => readCrash(bytes, n));
    const death = deathIn(bytes, place);
    if (death !== null && death.kind !== workKind.entry) this.add({ ...death, atMs: nowMs });
  }

  /**
   * Starts recording. Does nothing without a watchdog, because a library cannot tell its own
   * crashes from those of its host.
   * @param expectedBytes - See `WatchedWork.expectedBytes`.
   */
  open(watchdog: Watchdog | null, expectedBytes: () => number): void {
    const { place, activity } = this;
    if (place === null || this.isRecording || watchdog?.watch === undefined) return;
    const { disk, path } = place;
    this.guarded(() => {
      const bytes = this.encoded();
      bytes[at.isRunning] = 1;
      bytes.writeUInt32LE(crc32(place.bootId ?? ""), at.boot);
      this.memoryKills = outOfMemoryKills(disk);
      bytes.writeUInt32LE(this.memoryKills, at.memoryKills);
      this.file ??= disk.open(path, { mode: disk.status(path) === null ? "create" : "write" });
      this.file.write(bytes, 0);
      const mapped = disk.map(this.file, fileBytes);
      if (mapped) activity.mapped = new Int32Array(mapped.buffer, mapped.byteOffset, workWords);
      const marks = { path, findingAt: at.finding, signalAt: at.signal };
      watchdog.watch?.({ ...marks, words: activity.words, owners: activity, expectedBytes });
      this.isRecording = true;
    });
  }

  /**
   * Call regularly. The kernel counts the kills of the whole machine, and one that this process has
   * survived must not explain its death later.
   */
  noteSurvival(): void {
    const kills = this.place === null ? 0 : outOfMemoryKills(this.place.disk);
    if (kills <= this.memoryKills) return;
    this.memoryKills = kills;
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32LE(kills);
    this.guarded(() => this.file?.write(bytes, at.memoryKills));
  }

  close(): void {
    this.isRecording = false;
    this.activity.mapped = new Int32Array(workWords);
    this.guarded(() => this.file?.write(Buffer.alloc(at.checksum), 0));
    this.file?.close();
    this.file = null;
  }

  add(crash: Omit<Crash, "isReported">): void {
    this.replace([...this.crashes, { ...crash, isReported: false }].slice(-crashesMax));
  }

  replace(crashes: readonly Crash[]): void {
    this.crashes = crashes;
    this.guarded(() => this.file?.write(this.encoded().subarray(at.checksum), at.checksum));
  }

  private encoded(): Buffer {
    const bytes = Buffer.alloc(fileBytes);
    bytes[at.version] = version;
    bytes[at.count] = this.crashes.length;
    for (const [n, crash] of this.crashes.entries()) writeCrash(bytes, n, crash);
    bytes.writeUInt32LE(crc32(bytes.subarray(at.version)), at.checksum);
    return bytes;
  }

  private guarded(use: () => unknown): void {
    try {
      use();
    } catch (error) {
      if (!isSystemError(error)) throw error;
      this.place?.failed(error);
    }
  }
}

/** Null if the process has stopped normally, was killed from outside, or has lost power. */
function deathIn(bytes: Buffer, { disk, bootId }: Place): (Work & Pick<Crash, "cause">) | null {
  if (bytes[at.isRunning] !== 1 || bytes.readUInt32LE(at.boot) !== crc32(bootId ?? "")) return null;
  const finding = bytes[at.finding];
  const suspect = readWork(bytes, at.suspect);
  if (finding === watchdogFinding.stuck) return { ...suspect, cause: "watchdog" };
  // If the file was not mapped, only the watchdog's sample names the work.
  const last = readWork(bytes, at.work);
  const work = last.kind === workKind.none ? suspect : last;
  const hasKernelKilled = outOfMemoryKills(disk) > bytes.readUInt32LE(at.memoryKills);
  if (finding === watchdogFinding.memory) return { ...work, cause: "memory" };
  if (bytes[at.signal] !== 0) return { ...work, cause: "signal" };
  return hasKernelKilled ? { ...work, cause: "memory" } : null;
}

function readWork(bytes: Buffer, start: number): Work {
  const [kind, subject, user] = [0, 4, 8].map((offset) => bytes.readUInt32LE(start + offset));
  return { kind, subject, user };
}

function readCrash(bytes: Buffer, n: number): Crash {
  const start = at.crashes + n * crashBytes;
  return {
    ...readWork(bytes, start),
    cause: causes[bytes[start + 12]] ?? "signal",
    isReported: bytes[start + 13] === 1,
    atMs: bytes.readDoubleLE(start + 16),
  };
}

function writeCrash(bytes: Buffer, n: number, crash: Crash): void {
  const start = at.crashes + n * crashBytes;
  bytes.writeUInt32LE(crash.kind, start);
  bytes.writeUInt32LE(crash.subject, start + 4);
  bytes.writeUInt32LE(crash.user, start + 8);
  bytes[start + 12] = causes.indexOf(crash.cause);
  bytes[start + 13] = Number(crash.isReported);
  bytes.writeDoubleLE(crash.atMs, start + 16);
}
