/**
 * The 23 SQS actions, by name.
 * @module
 */
import type { Action } from "../call.ts";
import { ListDeadLetterSourceQueues, ListQueues } from "./lists.ts";
import { CancelMessageMoveTask, ListMessageMoveTasks, StartMessageMoveTask } from "./moves.ts";
import { AddPermission, RemovePermission } from "./permissions.ts";
import {
  CreateQueue,
  DeleteQueue,
  GetQueueAttributes,
  GetQueueUrl,
  PurgeQueue,
  SetQueueAttributes,
} from "./queues.ts";
import {
  ChangeMessageVisibility,
  ChangeMessageVisibilityBatch,
  DeleteMessage,
  DeleteMessageBatch,
} from "./receipts.ts";
import { ReceiveMessage } from "./receive.ts";
import { SendMessage, SendMessageBatch } from "./send.ts";
import { ListQueueTags, TagQueue, UntagQueue } from "./tags.ts";

export const actions: ReadonlyMap<string, Action<unknown>> = new Map<string, Action<unknown>>(
  Object.entries({
    CreateQueue,
    DeleteQueue,
    GetQueueAttributes,
    GetQueueUrl,
    PurgeQueue,
    SetQueueAttributes,
    ListDeadLetterSourceQueues,
    ListQueues,
    ListQueueTags,
    TagQueue,
    UntagQueue,
    AddPermission,
    RemovePermission,
    SendMessage,
    SendMessageBatch,
    ReceiveMessage,
    DeleteMessage,
    DeleteMessageBatch,
    ChangeMessageVisibility,
    ChangeMessageVisibilityBatch,
    CancelMessageMoveTask,
    ListMessageMoveTasks,
    StartMessageMoveTask,
  }),
);
