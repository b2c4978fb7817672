/**
 * The admin methods for queues and their access keys.
 * @module
 */

import type { HandlerContext } from "@connectrpc/connect";
import { queueSubject } from "../../../audit/event.ts";
import { StrongroomError } from "../../../base/errors.ts";
import {
  AccessKeySchema,
  ListAccessKeysResponseSchema,
  ListQueuesResponseSchema,
  PeekMessagesResponseSchema,
} from "../../../proto/strongroom/admin/v1/queues_pb.ts";
import type { Asker, QueueOperations } from "../../../replica/api/queue-api.ts";
import { auditAbout } from "../auditing.ts";
import { toMessage } from "../convert.ts";
import { actorOf } from "../data/actor.ts";
import { isOperator, principalOf } from "../rights.ts";
import { answering, type Implementation } from "./calls.ts";
import { type ChangeDeps, Changes, type Mutating } from "./changes.ts";

export interface QueueDeps extends ChangeDeps {
  /** Null until the node is serving clients. */
  readonly queues?: () => QueueOperations | null;
}

type Queueing = Pick<
  Implementation,
  | ("listQueues" | "peekMessages" | "sendMessage" | "purgeQueue" | "redriveQueue")
  | ("createQueue" | "createAccessKey" | "listAccessKeys" | "deleteAccessKey")
>;

/**
 * An operator remains an operator after logging in as a user. Only reading messages requires that
 * user.
 */
function askerOf(context: HandlerContext): Asker {
  const { isOperator, user } = actorOf(context);
  if (!isOperator && user === null) throw new StrongroomError("QUEUE_FORBIDDEN");
  return isOperator ? null : user;
}

export function queueHandlers(deps: QueueDeps, changes: Changes): Queueing {
  const { queues: find, random } = deps;
  // Any user may request these, so they must not use up the capacity reserved for operators'
  // changes.
  const ofUsers = new Changes(deps);
  const queues = (): QueueOperations => {
    const found = find?.() ?? null;
    if (found === null) throw new StrongroomError("NODE_STARTING", "it is not serving clients yet");
    return found;
  };
  const change = <T>(request: Mutating, context: HandlerContext, work: () => Promise<T>) =>
    (isOperator(principalOf(context)) ? changes : ofUsers).local(request, "free", work);
  const changeQueue = <T>(
    request: Mutating & { readonly queue: string; readonly destination?: string },
    context: HandlerContext,
    work: () => Promise<T>,
  ) =>
    change(request, context, async () => {
      const names = [request.queue, request.destination ?? ""];
      const ids = await Promise.all(names.map((name) => name && queues().idOf(name)));
      auditAbout(context, queueSubject(ids[0], ids[1]));
      return work();
    });
  return {
    listQueues: answering(async ({ prefix, after }, context) =>
      toMessage(ListQueuesResponseSchema, await queues().list(askerOf(context), { prefix, after })),
    ),
    peekMessages: answering(async ({ queue, count }, context) =>
      toMessage(PeekMessagesResponseSchema, {
        messages: await queues().peek(actorOf(context).user, { queue, count }),
      }),
    ),
    createQueue: async (request, context) => {
      const { queue, attributes } = request;
      const { applied, value } = await change(request, context, async () => {
        const created = await queues().create(askerOf(context), { queue, attributes });
        auditAbout(context, queueSubject(await queues().idOf(queue), ""));
        return created;
      });
      return { applied, created: value };
    },
    sendMessage: async (request, context) => {
      const { queue, id, body, group } = request;
      const token = request.requestId || random.public(16).toString("hex");
      const { applied, value } = await changeQueue(request, context, () =>
        queues().send(askerOf(context), { queue, id, body, group, token }),
      );
      return { applied, messageId: value };
    },
    purgeQueue: async (request, context) => {
      const { applied, value } = await changeQueue(request, context, () =>
        queues().purge(askerOf(context), { queue: request.queue, id: request.id }),
      );
      return { applied, deleted: BigInt(value) };
    },
    redriveQueue: async (request, context) => {
      const { queue, id, destination, rate, cancel, taskId } = request;
      const { applied, value } = await changeQueue(request, context, () =>
        queues().redrive(askerOf(context), { queue, id, destination, rate, cancel, taskId }),
      );
      return { applied, count: BigInt(value) };
    },
    createAccessKey: async (request, context) => {
      const { applied, value } = await change(request, context, () =>
        queues().createAccessKey(request.user),
      );
      return { applied, key: toMessage(AccessKeySchema, value), secret: value.secret };
    },
    listAccessKeys: answering(async () =>
      toMessage(ListAccessKeysResponseSchema, { keys: await queues().accessKeys() }),
    ),
    deleteAccessKey: async (request, context) => ({
      applied: (await change(request, context, () => queues().deleteAccessKey(request.id))).applied,
    }),
  };
}
