/**
 * The queue operations for operators, which run on the leader. They use the actions of the SQS
 * port, so the same checks and permissions apply.
 * @module
 */

import { parseError, StrongroomError } from "../../../base/errors.ts";
import { queueReplyBytesFor } from "../../../base/memory-budget.ts";
import { readInternal } from "../../../replica/api/call.ts";
import type {
  Asker,
  PeekedMessage,
  QueueInfo,
  QueueOperations,
} from "../../../replica/api/queue-api.ts";
import type { QueueAction } from "../../../state/acl/queue-actions.ts";
import type { User } from "../../../state/acl/user.ts";
import { Catalog } from "../../../state/commands/queues/catalog.ts";
import type { Message } from "../../../state/commands/queues/message.ts";
import { isFifoName, Queue } from "../../../state/commands/queues/queue.ts";
import type { Database } from "../../../state/keyspace/api.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { permittedNames, withPrefix } from "../actions/lists.ts";
import { cancel, start } from "../actions/moves.ts";
import { CreateQueue, purge } from "../actions/queues.ts";
import { contentsOf } from "../actions/receive.ts";
import { SendMessage } from "../actions/send.ts";
import { Call, type Parts, queueIdOf } from "../call.ts";
import { decodeContent } from "../content.ts";
import { noSuchQueue, SqsError } from "../errors.ts";
import { asSqsError, isCorruption } from "../failures.ts";
import { uuidOf } from "../host.ts";
import { isQueueName } from "../names.ts";
import { redriveOf } from "../policies.ts";
import { Exchange } from "../protocol/http.ts";
import { parseSettings } from "../settings.ts";

const listedMax = 100;
const peekedMax = 100;
/** The maximum content that one peek loads. At least one message is always shown. */
const peekedBytesMax = 8 << 20;
const shownBodyBytes = 64 << 10;
const shownValueLength = 4096;
/** The admin port accepts requests without TLS only from this machine. */
const adminContext = {
  from: "admin port",
  origin: "",
  region: "",
  account: "",
  isSecure: true,
  headers: {},
  waitedMs: 0,
};
const base32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

function codedError(error: unknown): unknown {
  const inner = error instanceof CommandError ? parseError(error.message) : null;
  if (inner?.code === "NODE_HALTED") return inner;
  const refusal = asSqsError(error);
  if (refusal === null || error instanceof StrongroomError) return error;
  if (refusal.code === "QueueDoesNotExist") return new StrongroomError("QUEUE_UNKNOWN");
  const isDenied = refusal.code === "AccessDeniedException";
  const detail = `${refusal.message} ${refusal.hint}`.trim();
  return new StrongroomError(isDenied ? "QUEUE_FORBIDDEN" : "QUEUE_REFUSED", detail);
}

/** The actions that each operation requires on its queue. */
const actionsOf = {
  peek: ["ReceiveMessage"],
  send: ["SendMessage"],
  purge: ["PurgeQueue"],
  redrive: ["StartMessageMoveTask", "ReceiveMessage", "DeleteMessage"],
  cancel: ["CancelMessageMoveTask"],
} as const satisfies Record<string, readonly QueueAction[]>;

/** @throws DATA_CHANGED unless the queue has this id, or none is given. */
async function requireId(call: Call, queue: string, id = ""): Promise<void> {
  if (id !== "" && id !== (await call.read(queue, (settings) => settings.id)))
    throw new StrongroomError("DATA_CHANGED", "the queue has been deleted and created again");
}

function infoOf(call: Call, db: Database, name: string): QueueInfo[] {
  const queue = new Queue(db, name);
  const catalog = new Catalog(db);
  const settings = parseSettings(queue.settings);
  if (settings === null) return [];
  const { target, receivesMax } = redriveOf(settings.attributes.RedrivePolicy);
  const tasks = call.may(name, "ListMessageMoveTasks") ? catalog.tasks(name) : [];
  const sources = catalog.sources(name, "", listedMax + 1);
  const info = {
    name,
    id: settings.id ?? "",
    fifo: queue.isFifo,
    ...queue.counts,
    oldestAgeMs: db.nowMs - (queue.oldest(1)[0]?.sentMs ?? db.nowMs),
    deadLetterQueue: target,
    maxReceiveCount: receivesMax,
    sources: sources.slice(0, listedMax).filter((source) => call.may(source)),
    hasMoreSources: sources.length > listedMax,
    tasks: tasks.map(({ number: _, ...task }) => task),
    permitted: Object.entries(actionsOf)
      .filter(([, actions]) => actions.every((action) => call.may(name, action)))
      .map(([operation]) => operation),
    attributes: settings.attributes,
    tags: call.may(name, "ListQueueTags") ? settings.tags : {},
  };
  return [info];
}

function peeked(message: Message, content: Buffer, nowMs: number): PeekedMessage {
  const { envelope, body } = decodeContent(content);
  const { sentMs, receives, group, source, dueMs } = message;
  const state = dueMs <= nowMs ? "visible" : receives > 0 ? "in flight" : "delayed";
  const attributes = (envelope.attributes ?? []).map(([name, type, value]) => {
    const isCut = value.length > shownValueLength;
    return { name, type, value: value.slice(0, shownValueLength).toWellFormed(), isCut };
  });
  const shown = { body: body.toString("utf8", 0, shownBodyBytes), bodyBytes: body.length };
  return { id: uuidOf(message.id), ...shown, state, sentMs, receives, group, source, attributes };
}

async function peek(call: Call, name: string, count: number): Promise<PeekedMessage[]> {
  if (call.caller.user() === null)
    throw new StrongroomError("QUEUE_FORBIDDEN", "only an ACL user may read messages");
  const { oldest, nowMs } = await call.read(name, (_, queue) => ({
    oldest: queue.oldest(Math.min(count || 10, peekedMax)),
    nowMs: queue.nowMs,
  }));
  const { memoryBytes = Number.POSITIVE_INFINITY } = call.parts.host;
  const bytesMax = Math.min(peekedBytesMax, queueReplyBytesFor(memoryBytes));
  let bytes = 0;
  const shown = oldest.filter((message, n) => {
    bytes += message.bytes;
    return n === 0 || bytes <= bytesMax;
  });
  const contents = await contentsOf(call, name, shown);
  return contents.flatMap((content, n) =>
    content === null ? [] : peeked(shown[n], content, nowMs),
  );
}

async function create(call: Call, { queue, attributes }: Parameters<QueueOperations["create"]>[1]) {
  const existed = isQueueName(queue) && (await queueIdOf(call.parts, queue)) !== "";
  const Attributes = new Map(Object.entries(attributes));
  if (isFifoName(queue)) Attributes.set("FifoQueue", "true");
  await CreateQueue.run(call, { QueueName: queue, Attributes });
  return !existed;
}

async function redrive(call: Call, asked: Parameters<QueueOperations["redrive"]>[1]) {
  const { queue, destination, rate } = asked;
  await call.read(queue, () => {});
  await requireId(call, queue, asked.id);
  if (asked.cancel) return cancel(call, queue, asked.taskId || null);
  if (destination !== "" && !isQueueName(destination))
    throw new StrongroomError("QUEUE_UNKNOWN", "the destination is not the name of a queue");
  return (await start(call, queue, destination || null, rate || undefined)).count;
}

function accessKeyOperations({ engine, host }: Parts) {
  const { users } = engine();
  const refused = (error: unknown): never => {
    if (!(error instanceof CommandError)) throw error;
    throw new StrongroomError("ACCESS_KEY_REFUSED", error.message.replace(/^ERR /, ""));
  };
  /** User names have one character per byte. */
  const shown = (user: string): string => Buffer.from(user, "latin1").toString();
  return {
    async createAccessKey(owner: string) {
      // Like AWS's: 20 and 40 characters, here with 80 and 240 random bits.
      const id = `SRAK${Array.from(host.random.public(16), (byte) => base32[byte & 31]).join("")}`;
      const bytes = host.random.secret(30, "access-key");
      const key = { id, secret: bytes.toString("base64"), createdMs: host.clock.nowMs() };
      bytes.fill(0);
      await users.accessKeys
        .add({ ...key, user: Buffer.from(owner).toString("latin1") })
        .catch(refused);
      return { ...key, user: owner };
    },
    accessKeys: () =>
      readInternal(engine(), () =>
        users.accessKeys.all.map(({ id, user, createdMs }) => ({
          id,
          user: shown(user),
          createdMs,
        })),
      ),
    hasAccessKey: (id: string) => readInternal(engine(), () => users.accessKeys.get(id) !== null),
    deleteAccessKey: (id: string) => users.accessKeys.delete(id).then(() => null, refused),
  };
}

export function queueOperations(parts: Parts): QueueOperations {
  /** @param queue - Null if the operation does not concern a single queue. */
  async function as<Result>(
    asker: Asker,
    permission: QueueAction,
    queue: string | null,
    run: (call: Call) => Promise<Result>,
  ): Promise<Result> {
    const user = (): User | null => {
      const found = asker && parts.engine().users.resume(asker);
      if (asker === null || found !== null) return found;
      throw new SqsError("AccessDeniedException", "Group 0 has no such user or password.");
    };
    const exchange = new Exchange();
    const call = new Call(parts, { user }, permission, adminContext, exchange);
    try {
      if (queue !== null && !isQueueName(queue)) throw noSuchQueue();
      call.permit(queue);
      return await run(call);
    } catch (error) {
      throw codedError(error);
    } finally {
      exchange.close();
    }
  }
  return {
    ...accessKeyOperations(parts),
    list: (user, { prefix, after }) =>
      as(user, "GetQueueAttributes", null, async (call) => {
        const from = isQueueName(after) ? after : "";
        const { names, isCut } = await permittedNames(call, withPrefix(prefix), from, listedMax);
        const queues: QueueInfo[] = [];
        for (const name of names) {
          const failed = (error: unknown): never => {
            if (!isCorruption(error)) throw error;
            throw new StrongroomError("QUEUE_REFUSED", `${name}: ${asSqsError(error)?.message}`);
          };
          queues.push(
            ...(await readInternal(parts.engine(), (db) => infoOf(call, db, name)).catch(failed)),
          );
        }
        const mayCreate = call.may(null, "CreateQueue");
        return { queues, next: isCut ? names[listedMax - 1] : "", mayCreate };
      }),
    idOf: async (name) => (isQueueName(name) ? queueIdOf(parts, name) : ""),
    peek: (user, { queue, count }) =>
      as(user, "ReceiveMessage", queue, (call) => peek(call, queue, count)),
    create: (user, asked) => as(user, "CreateQueue", null, (call) => create(call, asked)),
    send: (user, { queue, id, body, group, token }) =>
      as(user, "SendMessage", queue, async (call) => {
        await requireId(call, queue, id);
        const sent = await SendMessage.run(call, {
          QueueUrl: queue,
          MessageBody: body,
          ...(group === "" ? {} : { MessageGroupId: group }),
          ...(isFifoName(queue) ? { MessageDeduplicationId: token } : {}),
        });
        return sent?.MessageId as string;
      }),
    purge: (user, { queue, id }) =>
      as(user, "PurgeQueue", queue, async (call) => {
        await requireId(call, queue, id);
        return purge(call, queue);
      }),
    redrive: (user, asked) => {
      const permission = asked.cancel ? "CancelMessageMoveTask" : "StartMessageMoveTask";
      return as(user, permission, asked.queue, (call) => redrive(call, asked));
    },
  };
}
