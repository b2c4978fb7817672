/**
 * Converts the errors of the node into those of SQS. The SDKs repeat a request after a 503.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { noQueue } from "../../../state/commands/queues/queue.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { noSuchQueue, SqsError } from "../errors.ts";

/** @returns null for a bug. */
export function asSqsError(error: unknown): SqsError | null {
  if (error instanceof SqsError) return error;
  if (error instanceof StrongroomError) return new SqsError("ServiceUnavailable", error.explain());
  if (!(error instanceof CommandError)) return null;
  if (error.message === noQueue) return noSuchQueue();
  return new SqsError("ServiceUnavailable", error.message.replace(/^[A-Z]+ /, ""));
}
