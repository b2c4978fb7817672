/**
 * Converts the errors of the node into those of SQS. The SDKs repeat a request after a 503.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { noQueue } from "../../../state/commands/queues/queue.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { noSuchQueue, SqsError } from "../errors.ts";

const corrupted =
  "A stored page of the queue is corrupted, and `strongroom verify` names its file. Restore that " +
  "file, or give up the messages: purge the queue, or delete it if that fails, too.";

/** Only the first code counts: a halted node also names the corruption at which it has halted. */
export const isCorruption = (error: unknown): boolean =>
  error instanceof CommandError &&
  /^[^[]*\[(STORE_RECORD_DAMAGED|NODE_RECORD_NEEDED)\]/.test(error.message);

/** @returns null for a bug. */
export function asSqsError(error: unknown): SqsError | null {
  if (error instanceof SqsError) return error;
  if (error instanceof StrongroomError) return new SqsError("ServiceUnavailable", error.explain());
  if (!(error instanceof CommandError)) return null;
  if (error.message === noQueue) return noSuchQueue();
  if (isCorruption(error)) return new SqsError("ServiceUnavailable", corrupted);
  return new SqsError("ServiceUnavailable", error.message.replace(/^[A-Z]+ /, ""));
}
