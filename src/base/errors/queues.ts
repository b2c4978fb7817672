/**
 * Error codes for the queue and access key commands. SQS clients receive AWS errors instead.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const queueErrors = {
  QUEUE_UNKNOWN: {
    retryable: false,
    what: "the queue does not exist",
    kept: "nothing was changed",
    todo: "list the queues with `strongroom queues list`",
  },
  QUEUE_FORBIDDEN: {
    retryable: false,
    what: "the caller is not allowed to perform this operation on the queue",
    kept: "nothing was changed",
    todo: "sign in as an ACL user whose rules allow it, such as `~sqs:NAME +sqs`",
  },
  QUEUE_REFUSED: {
    retryable: false,
    what: "the queue request was rejected",
    kept: "nothing was changed",
    todo: "correct the request; `strongroom queues show NAME` shows the queue's settings",
  },
  QUEUE_REDRIVE_FAILED: {
    retryable: false,
    what: "the next message's destination queue does not exist, or the message has no source queue",
    kept: "the remaining messages are still in the dead-letter queue",
    todo: "create that queue, or specify another one with --to, and redrive again",
  },
  QUEUE_OUTCOME_UNKNOWN: {
    retryable: true,
    what: "the leader or the log did not answer, so the request may or may not have been executed",
    kept: "all acknowledged messages are safe",
    todo: "send the request again; a standard queue may then contain the message twice",
  },
  ACCESS_KEY_REFUSED: {
    retryable: false,
    what: "the access key could not be created or deleted",
    kept: "nothing was changed",
    todo: "list the users with ACL LIST, and the keys with `strongroom access-keys list`",
  },
} as const satisfies Record<string, ErrorRow>;
