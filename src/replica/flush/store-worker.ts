/**
 * A worker thread that seals and writes store runs and compaction copies. It receives only the
 * subkeys of individual segments, never a DEK. WorkerExecutor starts it as a module of its own.
 * @module
 */

import { readlinkSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { detachBuffer } from "../../base/bytes.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { ScratchDisk } from "../../platform/disk/scratch.ts";
import { type Job, type JobOutcome, StoreJobs } from "../../storage/store/segments/worker/jobs.ts";

/**
 * Lowers this thread's priority below that of the thread that serves clients. On Linux, priority is
 * per thread.
 */
function yieldToOthers(): void {
  try {
    const thread = readlinkSync("/proc/thread-self").split("/").at(-1);
    setPriority(Number(thread), constants.priority.PRIORITY_BELOW_NORMAL);
  } catch {
    // Ignore errors, because the thread also works at normal priority.
  }
}

// The same value as in bin/strongroom.ts.
Buffer.poolSize = 8192;
yieldToOthers();
const disk = workerData
  ? new ScratchDisk(new NodeDisk(), systemRandom, workerData)
  : new NodeDisk();
const writer = new StoreJobs(disk, loadPrimitives());

/** Buffers over 64 KiB, which are transferred to the main thread instead of copied. */
function movable(outcome: JobOutcome): ArrayBuffer[] {
  if (!outcome.ok) return [];
  const { places, hint } = outcome;
  return (hint === null ? [places] : [places, hint.entries])
    .filter(({ length }) => length > 64 * 1024)
    .map(({ buffer }) => buffer as ArrayBuffer);
}

parentPort?.on("message", (job: Job) => {
  const outcome = writer.execute(job);
  // This thread rarely collects garbage, so its copies of the lists would pile up.
  if (outcome.ok && job.type === "copy")
    for (const list of [job.list.headers, job.list.table]) detachBuffer(list);
  parentPort?.postMessage(outcome, movable(outcome));
});
