/**
 * Converts the node's errors into SQS errors. The SDKs retry a request after a 503.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { noQueue } from "../../state/commands/queues/queue.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { noSuchQueue, SqsError } from "./errors.ts";

const corrupted =
  "A stored page of the queue is corrupted. A cluster repairs it without losing a message, so " +
  "try again. On a single node, `strongroom verify` shows which file contains it. Restore that " +
  "file, or discard the messages by purging the queue. If that also fails, delete the queue.";

/**
 * Only the first code matters, because a halted node also reports the corruption at which it
 * halted.
 */
export const isCorruption = (error: unknown): boolean =>
  error instanceof CommandError &&
  /^[^[]*\[(STORE_RECORD_DAMAGED|NODE_RECORD_NEEDED)\]/.test(error.message);

/** True if the request has had no effect, because another node has to run it. */
export const needsLeader = (error: unknown): boolean =>
  isStrongroomError(error, "NODE_NOT_LEADER") ||
  (error instanceof CommandError && error.message.startsWith("CLUSTERDOWN [NODE_NOT_LEADER]"));

/** @returns null for a bug. */
export function asSqsError(error: unknown): SqsError | null {
  if (error instanceof SqsError) return error;
  if (error instanceof StrongroomError) return new SqsError("ServiceUnavailable", error.explain());
  if (!(error instanceof CommandError)) return null;
  if (error.message === noQueue) return noSuchQueue();
  if (isCorruption(error)) return new SqsError("ServiceUnavailable", corrupted);
  return new SqsError("ServiceUnavailable", error.message.replace(/^[A-Z]+ /, ""));
}
