/**
 * The actions of the SQS port as ACL commands: SendMessage is `sqs|sendmessage`, and its queue is
 * the key `sqs:NAME`. As in AWS's policies, a batch action requires the same permission as its
 * single-message form.
 * @module
 */

/** The ACL categories and the key access for each kind of action. */
const kinds = {
  list: { categories: ["read", "slow"], flags: "RO" },
  read: { categories: ["read", "slow"], flags: "RO access" },
  add: { categories: ["write", "slow"], flags: "RW update" },
  take: { categories: ["write", "slow"], flags: "RW access update" },
  admin: { categories: ["admin", "slow", "dangerous"], flags: "RW access update" },
} as const;

export const queueActions = {
  AddPermission: kinds.admin,
  CancelMessageMoveTask: kinds.admin,
  ChangeMessageVisibility: kinds.add,
  CreateQueue: kinds.admin,
  DeleteMessage: kinds.add,
  DeleteQueue: kinds.admin,
  GetQueueAttributes: kinds.read,
  GetQueueUrl: kinds.list,
  ListDeadLetterSourceQueues: kinds.read,
  ListMessageMoveTasks: kinds.read,
  ListQueueTags: kinds.read,
  ListQueues: kinds.list,
  PurgeQueue: kinds.admin,
  ReceiveMessage: kinds.take,
  RemovePermission: kinds.admin,
  SendMessage: kinds.add,
  SetQueueAttributes: kinds.admin,
  StartMessageMoveTask: kinds.admin,
  TagQueue: kinds.admin,
  UntagQueue: kinds.admin,
} as const;

export type QueueAction = keyof typeof queueActions;

/** The actions that also have a "Batch" form. */
export const batchedActions = ["ChangeMessageVisibility", "DeleteMessage", "SendMessage"] as const;

export const queueContainer = "sqs";
export const queueCommandName = (action: string): string =>
  `${queueContainer}|${action.toLowerCase()}`;

/** The key that represents a queue in ACL rules and in the prefixes of an erasure. */
export const queueKeyName = (queue: string): string => `sqs:${queue}`;
