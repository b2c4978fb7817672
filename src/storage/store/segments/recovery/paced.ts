/**
 * Runs the steps of a recovery with pauses, in which the process answers health checks and signals.
 * @module
 */
import type { Scheduler } from "../../../../base/ports.ts";

/** The work between two pauses. As many records take about 10 ms to load. */
const turnUnits = 32_768;

/**
 * @param steps - Yields the amount of work that each step has done.
 * @param paused - Called after each pause. It may throw to cancel the work.
 */
export async function runPaced<T>(
  steps: Generator<number, T>,
  scheduler: Scheduler,
  paused: () => void = () => {},
): Promise<T> {
  let units = 0;
  try {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      units += step.value;
      if (units < turnUnits) continue;
      units = 0;
      await scheduler.yieldNow();
      paused();
    }
  } finally {
    // Closes the files and zeroes the keys of cancelled work.
    steps.return(undefined as never);
  }
}
