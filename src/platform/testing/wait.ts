/**
 * Waiting in tests. A test waits for a condition, because a busy machine exceeds any fixed time.
 * @module
 */
import { runningTest } from "./time-tag.ts";

const waitMsMax = 60_000;

/** Lets time pass. Use it only where a longer pause cannot make the test fail. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Polling other processes too often would take the CPU time that they need to make progress. */
function restAfter(checkMs: number, waitedMs: number): number {
  return Math.max(Math.min(checkMs, 1000), Math.min(waitedMs / 10, 150));
}

/**
 * Resolves once `holds` returns true.
 * @param explain - Returns more text for the error, such as the output of a process.
 * @throws the errors of `holds`; after a minute, an error with the source of `holds`.
 */
export async function until(
  holds: () => boolean | Promise<boolean>,
  explain: () => string = () => "",
): Promise<void> {
  const beginMs = performance.now();
  for (let turn = 0; ; turn++) {
    const askedMs = performance.now();
    const answer = holds();
    if (await answer) return;
    const nowMs = performance.now();
    if (nowMs - beginMs > waitMsMax)
      throw new Error(`still false after ${waitMsMax} ms: ${holds}\n${explain()}`);
    const isCostly = answer instanceof Promise && !runningTest.isVirtual;
    const restMs = isCostly ? restAfter(nowMs - askedMs, nowMs - beginMs) : 0;
    await pause(Math.max(Math.min(1 + turn, 20), restMs));
  }
}
