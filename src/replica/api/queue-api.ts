/**
 * The operations on queues and access keys for operators. Any node accepts them, and the leader of
 * group 0 runs them. They throw QUEUE_UNKNOWN, QUEUE_FORBIDDEN, QUEUE_REFUSED,
 * QUEUE_OUTCOME_UNKNOWN and CLUSTER_NO_LEADER.
 * @module
 */

import type { MoveTask } from "../../state/commands/queues/catalog.ts";
import type { QueueCounts } from "../../state/commands/queues/queue.ts";
import type { Login } from "../../stored-settings/users.ts";

export interface QueueTotals extends QueueCounts {
  readonly queues: number;
  /** Age of the oldest message in any queue. */
  readonly oldestAgeMs: number;
}

export interface QueueInfo extends QueueCounts {
  readonly name: string;
  /** Identifies the queue in the audit log. */
  readonly id: string;
  readonly fifo: boolean;
  /** Age of the oldest message, or 0 if the queue is empty. */
  readonly oldestAgeMs: number;
  /** Empty and 0, respectively, if there is no redrive policy. */
  readonly deadLetterQueue: string;
  readonly maxReceiveCount: number;
  /** Up to 100 queues that use this one as their dead-letter queue. */
  readonly sources: readonly string[];
  readonly hasMoreSources: boolean;
  /** Newest first. */
  readonly tasks: readonly Omit<MoveTask, "number">[];
  /** What the asker's rules allow: `peek`, `send`, `purge`, `redrive` and `cancel`. */
  readonly permitted: readonly string[];
  /** In the format that SetQueueAttributes accepts. */
  readonly attributes: Readonly<Record<string, string>>;
  readonly tags: Readonly<Record<string, string>>;
}

export interface PeekedMessage {
  readonly id: string;
  /** Truncated to 64 KiB. */
  readonly body: string;
  readonly bodyBytes: number;
  readonly state: "visible" | "in flight" | "delayed";
  readonly sentMs: number;
  readonly receives: number;
  readonly group: string;
  /** For a dead letter, the queue that it came from. */
  readonly source: string;
  /** Binary values are base64-encoded. Each value is truncated to 4 KiB. */
  readonly attributes: readonly { name: string; type: string; value: string; isCut: boolean }[];
}

interface AccessKeyInfo {
  readonly id: string;
  readonly user: string;
  readonly createdMs: number;
}

/**
 * The ACL user whose rules apply. Null for an operator, who may do everything except read messages.
 */
export type Asker = Login | null;

interface NamedQueue {
  readonly queue: string;
  /** Unless it is empty, a queue with another `id` is refused with DATA_CHANGED. */
  readonly id?: string;
}

export interface QueueOperations {
  /** @returns up to 100 queues whose names sort after `after`. `next` is empty at the end. */
  list(
    user: Asker,
    asked: { readonly prefix: string; readonly after: string },
  ): Promise<{
    readonly queues: readonly QueueInfo[];
    readonly next: string;
    readonly mayCreate: boolean;
  }>;
  /** The `id` of a queue, or "" if it does not exist or cannot be read. */
  idOf(queue: string): Promise<string>;
  /** Returns up to 100 of the oldest messages, without changing them. */
  peek(
    user: Asker,
    asked: { readonly queue: string; readonly count: number },
  ): Promise<readonly PeekedMessage[]>;
  /** @returns false if the queue already exists with the same attributes. */
  create(
    user: Asker,
    asked: { readonly queue: string; readonly attributes: Readonly<Record<string, string>> },
  ): Promise<boolean>;
  /** @returns the id of the message. In a FIFO queue, `token` is its deduplication id. */
  send(
    user: Asker,
    asked: NamedQueue & Readonly<Record<"body" | "group" | "token", string>>,
  ): Promise<string>;
  /** @returns the number of deleted messages. */
  purge(user: Asker, asked: NamedQueue): Promise<number>;
  /**
   * Starts a move task, or cancels the running one.
   * @returns the number of messages that it will move, or has moved.
   */
  redrive(
    user: Asker,
    asked: NamedQueue & {
      readonly destination: string;
      readonly rate: number;
      readonly cancel: boolean;
      /** The task to cancel. By default, the newest one. */
      readonly taskId?: string;
    },
  ): Promise<number>;
  /** This is the only call that returns the secret. @throws ACCESS_KEY_REFUSED. */
  createAccessKey(owner: string): Promise<AccessKeyInfo & { readonly secret: string }>;
  accessKeys(): Promise<readonly AccessKeyInfo[]>;
  hasAccessKey(id: string): Promise<boolean>;
  /** @throws ACCESS_KEY_REFUSED. */
  deleteAccessKey(id: string): Promise<null>;
}

/** Counters of the SQS front end since the process started. */
export interface QueueCounters {
  /** Number of requests that this node has handled, by action. */
  readonly actions: ReadonlyMap<string, { readonly calls: number; readonly failed: number }>;
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
  readonly deadLetters: number;
  /** Number of receive requests that are currently waiting for a message. */
  readonly waiting: number;
}
