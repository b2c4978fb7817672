/**
 * Runs jobs at the end of the current event loop callback. `process.nextTick` does this at a cost
 * of several microseconds. The addon's sockets have tens of thousands of ticks per second, so their
 * jobs go into a list that is run at the end of the tick. Hazard: a job that throws must not
 * prevent the other jobs.
 * @module
 */

/** jobs[0, count) are pending. The elements after them are stale. */
const jobs: (() => void)[] = [];
let count = 0;
let inTurn = false;

/** Runs `job` once at the end of the current tick or event loop callback, before other I/O. */
export function afterTick(job: () => void): void {
  if (inTurn) jobs[count++] = job;
  else process.nextTick(job);
}

/** Starts a tick for the reads of many sockets, which `endTick` ends. */
export function beginTick(): void {
  inTurn = true;
}

/** Runs all pending jobs, and the jobs that they add. @throws the error of a job. */
export function endTick(): void {
  let next = 0;
  try {
    while (next < count) (jobs[next++] as () => void)();
  } finally {
    inTurn = false;
    while (next < count) process.nextTick(jobs[next++] as () => void);
    count = 0;
  }
}
