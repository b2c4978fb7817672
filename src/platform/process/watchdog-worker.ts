/**
 * The watchdog thread; see watchdog.ts. The main thread may be stuck, so this thread writes its own
 * lines to the node's log, in the same format.
 * @module
 */
import { fdatasyncSync, writeSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { killProcess } from "./exit.ts";
import { field, tripped, type WatchdogWords } from "./watchdog.ts";

const pollMs = 250;
/** An entry that takes longer than this is logged, and logged again at this interval. */
const reportMs = 10_000;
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

/** Terminates the process, unless the main thread has just made progress. */
function trip(seen: number, detail: object): void {
  if (Atomics.compareExchange(turn, 0, seen, tripped) !== seen) return;
  const isEntry = seen % 2 === 1;
  if (isEntry) markEntry();
  const what = isEntry ? "a log entry" : "a request outside the log";
  log(level.fatal, detail, `${what} is not finishing; the node is exiting, and its data is safe`);
  killProcess();
}

/** Returns when the main thread has made progress. */
function watch(seen: number): void {
  const isEntry = seen % 2 === 1;
  let stuckMs = 0;
  let reportedMs = 0;
  for (;;) {
    const beganMs = performance.now();
    const workedMs = othersMs();
    Atomics.wait(pause, 0, 0, pollMs);
    if (Atomics.load(turn, 0) !== seen) return;
    stuckMs += Math.min(othersMs() - workedMs, performance.now() - beganMs);
    const cpuSeconds = Math.round(stuckMs / 1000);
    const detail = isEntry ? { entry: fields[field.index], cpuSeconds } : { cpuSeconds };
    if (stuckMs >= fields[isEntry ? field.entryMsMax : field.turnMsMax]) trip(seen, detail);
    if (!isEntry || stuckMs - reportedMs < reportMs) continue;
    reportedMs = stuckMs;
    log(level.warn, detail, "still applying a log entry");
  }
}

for (;;) watch(Atomics.load(turn, 0));
