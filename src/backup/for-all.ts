/**
 * Limits the number of concurrent requests to a destination.
 * @module
 */

const callsAtOnceMax = 8;

/** Runs `work` for all items, a few at a time. No further work starts after a failure. */
export async function forAll<T>(items: Iterable<T>, work: (item: T) => Promise<void>) {
  const left = [...items].reverse();
  const worker = async (): Promise<void> => {
    for (let item = left.pop(); item !== undefined; item = left.pop())
      await work(item).catch((error) => {
        left.length = 0;
        throw error;
      });
  };
  const ended = await Promise.allSettled(Array.from({ length: callsAtOnceMax }, worker));
  for (const one of ended) if (one.status === "rejected") throw one.reason;
}
