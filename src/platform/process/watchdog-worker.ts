/**
 * The watchdog thread; see watchdog.ts. The main thread may be stuck, so this thread writes its own
 * lines to the node's log, in the same format.
 * @module
 */
import { fdatasyncSync, writeSync } from "node:fs";
import {
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  workerData,
} from "node:worker_threads";
import { nestedWorkKindMin, watchdogFinding, workWords } from "../../base/ports.ts";
import { killProcess } from "./exit.ts";
import { residentBytes } from "./memory.ts";
import { type FindingsPlace, field, tripped, type WatchdogWords } from "./watchdog.ts";

const pollMs = 50;
/**
 * An entry that takes longer than this is logged, and logged again at this interval. Other work
 * counts as stuck from then on, because a liveness probe may kill the process before its limit.
 */
const reportMs = 10_000;
/** Growth by this much explains a death for a while, in which V8 may still collect garbage. */
const growthBytesMin = 4 << 20;
const growthMsMax = 10_000;
const level = { warn: 40, fatal: 60 } as const;

const { turn, fields } = workerData as WatchdogWords;
/** This value never changes, so waiting on it is equivalent to sleeping. */
const pause = new Int32Array(new SharedArrayBuffer(4));

/** CPU time of all other threads. When the main thread is stuck, they soon run out of work. */
function othersMs(): number {
  const all = process.cpuUsage();
  const own = process.threadCpuUsage();
  return (all.user + all.system - own.user - own.system) / 1000;
}

function log(severity: number, detail: object, msg: string): void {
  const time = new Date().toISOString();
  const line = { level: severity, time, pid: process.pid, ...detail, msg };
  try {
    writeSync(2, `${JSON.stringify(line)}\n`);
  } catch {
    // The log may be on a full disk.
  }
}

function markEntry(): void {
  const fd = fields[field.markFd];
  if (fd < 0) return;
  try {
    writeSync(fd, Uint8Array.of(fields[field.markValue]), 0, 1, fields[field.markPosition]);
    fdatasyncSync(fd);
  } catch {
    // The next startup then treats this as an ordinary crash during the entry.
  }
}

let place: FindingsPlace | undefined;
const noWork: readonly number[] = new Array(workWords).fill(0);
let recorded = "";
/** The resident size from which growth is measured, and the last growth beyond the limit. */
let baseBytes = 0;
let growth = { work: noWork, atMs: Number.NEGATIVE_INFINITY };

function currentWork(): readonly number[] {
  place ??= receiveMessageOnPort(parentPort as MessagePort)?.message;
  return place === undefined ? noWork : [...place.words];
}

function record(finding: number, work: readonly number[]): void {
  const words = Int32Array.of(finding, ...work);
  if (place === undefined || recorded === words.join()) return;
  recorded = words.join();
  try {
    writeSync(place.fd, words, 0, words.byteLength, place.findingAt);
  } catch {
    // The next startup then treats the death as a kill from outside.
  }
}

function recordMemory(work: readonly number[]): void {
  const bytes = residentBytes();
  const hasGrown = bytes >= baseBytes + growthBytesMin;
  const isOver = bytes > fields[field.residentBytesMax];
  if (hasGrown || bytes < baseBytes) baseBytes = bytes;
  if (hasGrown && isOver) growth = { work, atMs: performance.now() };
  const isRecent = performance.now() - growth.atMs < growthMsMax;
  if (isOver && isRecent) record(watchdogFinding.memory, growth.work);
  else record(watchdogFinding.none, hasGrown ? work : noWork);
}

/** Terminates the process, unless the main thread has just made progress. */
function trip(seen: number, what: string, detail: object, mark: () => void): void {
  if (Atomics.compareExchange(turn, 0, seen, tripped) !== seen) return;
  mark();
  log(level.fatal, detail, `${what} is not finishing; the node is exiting, and its data is safe`);
  killProcess();
}

/** The CPU time since the main thread last made progress, by the work that each poll has seen. */
class Stall {
  private readonly seen: number;
  private entryMs = 0;
  private reportedMs = 0;
  private otherMs = 0;
  private readonly byWork = new Map<string, number>();
  /** The work outside of the entry that has taken the most time. */
  longest = { work: noWork, ms: 0 };

  constructor(seen: number) {
    this.seen = seen;
  }

  add(work: readonly number[], ms: number): void {
    if (this.seen % 2 === 1 && work[0] < nestedWorkKindMin) this.addToEntry(work, ms);
    else this.addToOther(work, ms);
  }

  private addToEntry(work: readonly number[], ms: number): void {
    this.entryMs += ms;
    const detail = { entry: fields[field.index], cpuSeconds: Math.round(this.entryMs / 1000) };
    if (this.entryMs >= fields[field.entryMsMax])
      trip(this.seen, "a log entry", detail, () => {
        record(watchdogFinding.stuck, work);
        markEntry();
      });
    if (this.entryMs - this.reportedMs < reportMs) return;
    this.reportedMs = this.entryMs;
    log(level.warn, detail, "still applying a log entry");
  }

  private addToOther(work: readonly number[], ms: number): void {
    const ownMs = (this.byWork.get(work.join()) ?? 0) + ms;
    this.byWork.set(work.join(), ownMs);
    if (ownMs > this.longest.ms) this.longest = { work, ms: ownMs };
    this.otherMs += ms;
    if (this.otherMs < fields[field.turnMsMax]) return;
    const detail = { cpuSeconds: Math.round(this.otherMs / 1000) };
    const mark = (): void => record(watchdogFinding.stuck, this.longest.work);
    trip(this.seen, "work outside the log", detail, mark);
  }
}

let wokeMs = performance.now();

function noteWakeUp(): void {
  const nowMs = performance.now();
  fields[field.lateMs] += Math.max(0, nowMs - wokeMs - pollMs);
  fields[field.wakeUps]++;
  wokeMs = nowMs;
}

/** Returns when the main thread has made progress. */
function watch(seen: number): void {
  const stall = new Stall(seen);
  for (let isStalled = true; isStalled;) {
    const beganMs = performance.now();
    const workedMs = othersMs();
    Atomics.wait(pause, 0, 0, pollMs);
    noteWakeUp();
    const work = currentWork();
    isStalled = Atomics.load(turn, 0) === seen;
    if (isStalled) stall.add(work, Math.min(othersMs() - workedMs, performance.now() - beganMs));
    if (stall.longest.ms >= reportMs) record(watchdogFinding.stuck, stall.longest.work);
    else recordMemory(work);
  }
}

for (;;) watch(Atomics.load(turn, 0));
