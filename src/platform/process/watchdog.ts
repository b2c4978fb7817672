/**
 * Terminates the process when its main thread is stuck in one log entry or in other work. A second
 * thread (watchdog-worker.ts) measures CPU time, so a slow disk or a paused process never trips it.
 * That thread also records which work is stuck or is exhausting memory.
 *
 * Hazard: an entry that is marked as failed may be dropped from the log, so it must never finish
 * and answer its clients. Finishing and tripping therefore exclude each other by compare-and-swap.
 * @module
 */
import { openSync } from "node:fs";
import { extname } from "node:path";
import { getHeapStatistics } from "node:v8";
import { Worker } from "node:worker_threads";
import type { Timings, Watchdog, WatchdogMark, WatchedWork } from "../../base/ports.ts";
import { loadNative } from "../native/native.ts";
import { killProcess } from "./exit.ts";
import { residentBytes } from "./memory.ts";
import { followPromises } from "./promise-owners.ts";

/** The memory that both threads share. */
export interface WatchdogWords {
  /**
   * A counter that is odd while an entry is being applied, and is set to `tripped` once the worker
   * terminates the process. The main thread changes it whenever it makes progress.
   */
  readonly turn: Int32Array;
  /** See `field`. Written before the counter changes. */
  readonly fields: Float64Array;
}

/** The message with which the worker begins to record its findings. */
export interface FindingsPlace extends Pick<WatchedWork, "words" | "findingAt"> {
  readonly fd: number;
}

export const tripped = -1;
export const field = {
  index: 0,
  entryMsMax: 1,
  /** The limit outside of entries. */
  turnMsMax: 2,
  markFd: 3,
  markPosition: 4,
  markValue: 5,
  /** The resident size above which the process may be about to run out of memory. */
  residentBytesMax: 6,
  /** The worker writes these two. See `Watchdog.lateWakeUps`. */
  wakeUps: 7,
  lateMs: 8,
} as const;

const heartbeatMs = 250;
/** V8's heap counts as exhausted at this fraction of its limit, which includes young objects. */
const heapShareMax = 0.6;
/** Keeps the counter positive, and its lowest bit intact. */
const turnMask = 0x3fff_ffff;

export class ThreadWatchdog implements Watchdog {
  private readonly turn = new Int32Array(new SharedArrayBuffer(4));
  private readonly fields = new Float64Array(new SharedArrayBuffer(8 * 9));
  /** The last value that this thread wrote to the counter. */
  private own = 0;
  private readonly worker: Worker;
  private expectedBytes = (): number => Number.POSITIVE_INFINITY;

  /** @param failed - Called if the thread exits. The process then runs without a watchdog. */
  constructor(failed: (error: Error) => void) {
    this.fields[field.turnMsMax] = Number.POSITIVE_INFINITY;
    // Source files end in .ts, whereas those in a bundle or a package end in .js.
    const file = new URL(`watchdog-worker${extname(import.meta.url)}`, import.meta.url);
    const workerData: WatchdogWords = { turn: this.turn, fields: this.fields };
    const resourceLimits = { maxOldGenerationSizeMb: 32, maxYoungGenerationSizeMb: 1 };
    this.worker = new Worker(file, { execArgv: [], argv: [], resourceLimits, workerData });
    this.worker.on("error", failed).unref();
    setInterval(() => this.heartbeat(), heartbeatMs).unref();
  }

  /** The worker cannot see this thread's heap, so it assumes that any further growth fills it. */
  private heartbeat(): void {
    const heap = getHeapStatistics();
    const heapRoom = heap.heap_size_limit * heapShareMax - heap.used_heap_size;
    const withFullHeap = residentBytes() + heapRoom;
    this.fields[field.residentBytesMax] = Math.min(withFullHeap, this.expectedBytes());
    this.noteProgress();
  }

  watch({ words, owners, path, findingAt, signalAt, expectedBytes }: WatchedWork): void {
    // It is never closed, because a late mark could otherwise reach another file.
    const fd = openSync(path, "r+");
    this.expectedBytes = expectedBytes;
    this.heartbeat();
    this.worker.postMessage({ words, findingAt, fd } satisfies FindingsPlace);
    loadNative()?.markFatalSignals(fd, signalAt);
    followPromises(owners);
  }

  limitTurns(cpuMsMax: number): void {
    this.fields[field.turnMsMax] = cpuMsMax;
  }

  lateWakeUps(): Timings {
    return { count: this.fields[field.wakeUps], totalMs: this.fields[field.lateMs] };
  }

  noteProgress(): void {
    this.advance(2);
  }

  beginEntry(index: number, cpuMsMax: number, mark: WatchdogMark): void {
    const { fields } = this;
    fields[field.index] = index;
    fields[field.entryMsMax] = cpuMsMax;
    fields[field.markFd] = mark.fd;
    fields[field.markPosition] = mark.position;
    fields[field.markValue] = mark.value;
    this.advance(1);
  }

  endEntry(): void {
    this.advance(this.own % 2);
  }

  kill(): void {
    killProcess();
  }

  private advance(steps: number): void {
    const next = (this.own + steps) & turnMask;
    // If the worker has tripped, it is about to terminate the process.
    while (Atomics.compareExchange(this.turn, 0, this.own, next) === tripped)
      Atomics.wait(this.turn, 0, tripped);
    this.own = next;
  }
}
