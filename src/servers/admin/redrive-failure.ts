/**
 * Explains why a redrive has failed, for `queues redrive` and for the console. A task records only
 * AWS's code.
 * @module
 */

const causes: ReadonlyMap<string, string> = new Map([
  [
    "CouldNotDetermineMessageSource",
    "a message was sent directly to this queue, so it has no source; redrive it to a destination",
  ],
  [
    "AWS.SimpleQueueService.NonExistentQueue",
    "the queue to which a message should go no longer exists; create it, or name a destination",
  ],
  [
    "OverLimit",
    "a message's destination has reached the limit of 4 billion messages; drain it first",
  ],
]);

export function explainFailure(code: string): string {
  return causes.has(code) ? `${causes.get(code)} (${code})` : code;
}
