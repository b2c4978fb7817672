/**
 * ReceiveMessage. A receive is a write, so its messages are durably hidden before the client gets
 * them. A receive that finds nothing is a read.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { makeRoom } from "../../../base/garbage.ts";
import { isSmall, queueReplyBytesFor } from "../../../base/memory-budget.ts";
import { visibilitySecondsMax } from "../../../state/commands/queues/change-visibility.ts";
import { decodeMessage, type Message } from "../../../state/commands/queues/message.ts";
import { isFifoName, Queue } from "../../../state/commands/queues/queue.ts";
import { attemptName, receiveMessages } from "../../../state/commands/queues/receive.ts";
import { action, type Call } from "../call.ts";
import { type Attribute, attributesDigest, attributesResult, decodeContent } from "../content.ts";
import { SqsError, within } from "../errors.ts";
import { handleOf } from "../handles.ts";
import { uuidOf } from "../host.ts";
import { redriveOf } from "../policies.ts";
import { isOverLimit } from "../polling.ts";
import { type Input, integer, list, text } from "../protocol/shapes.ts";
import type { Attributes } from "../settings.ts";
import { checkToken, sequenceText } from "./send.ts";

const members = {
  QueueUrl: text,
  AttributeNames: list(text, "AttributeName"),
  MessageSystemAttributeNames: list(text, "MessageSystemAttributeName"),
  MessageAttributeNames: list(text, "MessageAttributeName"),
  MaxNumberOfMessages: integer,
  VisibilityTimeout: integer,
  WaitTimeSeconds: integer,
  ReceiveRequestAttemptId: text,
};
type Given = Input<typeof members>;

/**
 * Once its wait time is over, a receive skips at most this many batches of dead or expired
 * messages.
 */
const extraRoundsMax = 100;
/** The maximum number of requested names that each message is compared with. */
const namesMax = 1000;
/** The messages whose size a small node checks. Concurrent receives may take the first ones. */
const aheadMax = 40;

interface Asked {
  readonly name: string;
  readonly countMax: number;
  readonly visibility: number | undefined;
  readonly wait: number | undefined;
  readonly attempt: string;
}

/**
 * How many messages fit into one reply. SQS may always return fewer than were asked for, and a
 * small node does so, because a reply needs several times the memory of its messages.
 */
async function fittingCount(call: Call, { name, countMax }: Asked): Promise<number> {
  const { memoryBytes = Number.POSITIVE_INFINITY } = call.parts.host;
  if (countMax === 1 || !isSmall(memoryBytes)) return countMax;
  const next = await call.read(name, (_, queue) => queue.next(aheadMax));
  const largest = Math.max(1, ...next.map(({ bytes }) => bytes));
  return Math.max(1, Math.min(countMax, Math.floor(queueReplyBytesFor(memoryBytes) / largest)));
}

/** Performs one write. The receive must already be counted as in progress. */
async function takeNow(call: Call, asked: Asked, known: Attributes | null): Promise<Message[]> {
  const { polling, counts } = call.parts;
  const { name, countMax, attempt } = asked;
  try {
    const fitting = await fittingCount(call, asked);
    // Settings and permissions may have changed during a wait.
    const settings = known ?? (await call.read(name, ({ attributes }) => attributes));
    if (known === null) call.permit(name);
    if (call.exchange.isClosed) return [];
    const visibilityMs = 1000 * (asked.visibility ?? Number(settings.VisibilityTimeout));
    const retentionMs = 1000 * Number(settings.MessageRetentionPeriod);
    const redrive = redriveOf(settings.RedrivePolicy);
    const args = receiveMessages.args(name, {
      countMax: fitting,
      visibilityMs,
      retentionMs,
      attempt,
      ...redrive,
    });
    const [dead, ...taken] = (await call.write(receiveMessages.spec, args)) as [
      number,
      ...Buffer[],
    ];
    counts.deadLetters += dead;
    if (dead > 0) polling.changed(redrive.target);
    return taken.map(decodeMessage);
  } finally {
    polling.done(name, countMax);
  }
}

async function take(call: Call, asked: Asked): Promise<Message[]> {
  const { polling, host, mayWait } = call.parts;
  const { waitedMs } = call.context;
  const { name, countMax, attempt } = asked;
  const beginMs = host.clock.monotonicMs() - waitedMs;
  for (let round = 0, extra = 0; extra < extraRoundsMax && !call.exchange.isClosed; round++) {
    const { attributes, available, isRepeated } = await call.read(
      name,
      ({ attributes }, queue) => ({
        attributes,
        available: isOverLimit(queue) ? -1 : queue.available,
        isRepeated: round === 0 && attempt !== "" && queue.recall(attemptName(attempt)) !== null,
      }),
    );
    const waitMs = 1000 * (asked.wait ?? Number(attributes.ReceiveMessageWaitTimeSeconds));
    const leftMs = beginMs + waitMs - host.clock.monotonicMs();
    if (available < 0 && waitMs === 0 && !isFifoName(name))
      throw new SqsError(
        "OverLimit",
        "The queue has too many messages in flight. Delete the ones that have been processed.",
      );
    const isNow = isRepeated || (leftMs <= 0 ? available > 0 : polling.isFree(name, available));
    if (leftMs <= 0) extra++;
    if (isNow) polling.begin(name, countMax);
    else if (leftMs <= 0) break;
    else {
      const end = mayWait() ? await polling.wait(name, countMax, leftMs, call.exchange) : "moved";
      if (end === "moved") throw new StrongroomError("NODE_NOT_LEADER");
      if (end !== "turn") break;
    }
    const taken = await takeNow(call, asked, isNow ? attributes : null);
    if (taken.length > 0) return taken;
  }
  return [];
}

/** `All`, `.*` and `*` select all attributes, and `NAME.*` those that begin with NAME. */
function isSelected([name]: Attribute, wanted: readonly string[]): boolean {
  return wanted.some((one) => {
    if (one === "All" || one === "*" || one === name) return true;
    return one.endsWith(".*") && name.startsWith(one.slice(0, -2));
  });
}

function describer(call: Call, name: string, given: Given) {
  const isFifo = isFifoName(name);
  const system = new Set([
    ...(given.AttributeNames ?? []),
    ...(given.MessageSystemAttributeNames ?? []),
  ]);
  const wanted = given.MessageAttributeNames?.slice(0, namesMax) ?? [];
  return (message: Message, content: Buffer): object => {
    const { envelope, body } = decodeContent(content);
    const MessageId = uuidOf(message.id);
    const all = system.size > 0 && {
      SenderId: envelope.sender ?? call.context.account,
      SentTimestamp: String(message.sentMs),
      ApproximateReceiveCount: String(message.receives),
      ApproximateFirstReceiveTimestamp: String(message.firstMs),
      SequenceNumber: isFifo && sequenceText(message.sequence),
      MessageDeduplicationId: isFifo && (message.source === "" ? envelope.token : MessageId),
      MessageGroupId: message.group,
      AWSTraceHeader: envelope.trace,
      DeadLetterQueueSourceArn: message.source && call.arnOf(message.source),
    };
    const pairs = Object.entries(all).filter(
      ([one, value]) => value && (system.has("All") || system.has(one)),
    );
    const attributes = envelope.attributes?.filter((one) => isSelected(one, wanted)) ?? [];
    return {
      MessageId,
      ReceiptHandle: handleOf(name, message),
      MD5OfBody: envelope.md5,
      Body: body.toString(),
      Attributes: pairs.length === 0 ? undefined : Object.fromEntries(pairs),
      MD5OfMessageAttributes: attributesDigest(attributes),
      MessageAttributes: attributesResult(attributes),
    };
  };
}

/**
 * Loads message contents once there is memory for them. Null for a message that has since been
 * deleted.
 */
export async function contentsOf(call: Call, name: string, messages: readonly Message[]) {
  const { exchange, parts, caller } = call;
  const bytes = messages.reduce((sum, message) => sum + message.bytes, 0);
  await new Promise<void>((resolve) => {
    parts.limiter.take(caller.user()?.name ?? "", bytes, exchange, resolve);
    exchange.onClose(resolve);
  });
  if (exchange.isClosed) return [];
  // The contents, their text and the encoded reply all become garbage.
  makeRoom(3 * bytes);
  const read = (some: readonly Message[]) =>
    call.look((db) => {
      const queue = new Queue(db, name);
      return some.map((message) => queue.content(message));
    });
  return read(messages).catch(async (error) => {
    if (isFifoName(name)) throw error;
    // These messages would keep being returned together, so a corrupted one is omitted.
    const singles = await Promise.all(messages.map((one) => read([one]).catch(() => [null])));
    if (singles.every(([content]) => content === null)) throw error;
    return singles.flat();
  });
}

export const ReceiveMessage = action("ReceiveMessage", members, async (call, given) => {
  const name = await call.queueAt(given.QueueUrl);
  const attempt = checkToken("ReceiveRequestAttemptId", given.ReceiveRequestAttemptId);
  const taken = await take(call, {
    name,
    countMax: within(given.MaxNumberOfMessages, "MaxNumberOfMessages", 1, 10) ?? 1,
    visibility: within(given.VisibilityTimeout, "VisibilityTimeout", 0, visibilitySecondsMax),
    wait: within(given.WaitTimeSeconds, "WaitTimeSeconds", 0, 20, ">= 0 and <= 20"),
    attempt: isFifoName(name) ? attempt : "",
  });
  if (taken.length === 0) return {};
  const describe = describer(call, name, given);
  const contents = await contentsOf(call, name, taken);
  const Messages = contents.flatMap((content, n) =>
    content === null ? [] : describe(taken[n], content),
  );
  call.parts.counts.received += Messages.length;
  return Messages.length === 0 ? {} : { Messages };
});
