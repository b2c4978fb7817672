/**
 * Errors of the commands for queues and access keys. SQS clients get the errors of AWS instead.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const queueErrors = {
  QUEUE_UNKNOWN: {
    retryable: false,
    what: "the queue does not exist",
    kept: "nothing was changed",
    todo: "see the names with `strongroom queues list`",
  },
  QUEUE_FORBIDDEN: {
    retryable: false,
    what: "the caller may not do this with the queue",
    kept: "nothing was changed",
    todo: "sign in as an ACL user whose rules allow it, such as `~sqs:NAME +sqs`",
  },
  QUEUE_REFUSED: {
    retryable: false,
    what: "the request for the queue was refused",
    kept: "nothing was changed",
    todo: "correct the request; `strongroom queues show NAME` shows the queue's settings",
  },
  QUEUE_REDRIVE_FAILED: {
    retryable: false,
    what: "the queue for the next message does not exist, or the message names none",
    kept: "the remaining messages are still in the dead-letter queue",
    todo: "create that queue, or name another one with --to, and redrive again",
  },
  QUEUE_OUTCOME_UNKNOWN: {
    retryable: true,
    what: "the leader or the log did not answer, so the request may or may not have been executed",
    kept: "all acknowledged messages are safe",
    todo: "send the request again; a standard queue may then have the message twice",
  },
  ACCESS_KEY_REFUSED: {
    retryable: false,
    what: "the access key could not be created or deleted",
    kept: "nothing was changed",
    todo: "see the users with ACL LIST, and the keys with `strongroom access-keys list`",
  },
} as const satisfies Record<string, ErrorRow>;
