/**
 * Waiting in tests. A test waits for a condition, because a busy machine exceeds any fixed time.
 * @module
 */
const waitMsMax = 60_000;

/** Lets time pass. Use it only where a longer pause cannot make the test fail. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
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
  const endMs = performance.now() + waitMsMax;
  for (let turn = 0; !(await holds()); turn++) {
    if (performance.now() > endMs)
      throw new Error(`still false after ${waitMsMax} ms: ${holds}\n${explain()}`);
    await pause(Math.min(1 + turn, 20));
  }
}
