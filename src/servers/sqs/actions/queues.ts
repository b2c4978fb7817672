/**
 * The actions that create, describe, change, empty and delete a queue.
 * @module
 */
import { dropQueue } from "../../../state/commands/queues/drop.ts";
import { purgeQueue } from "../../../state/commands/queues/purge.ts";
import { isFifoName, Queue } from "../../../state/commands/queues/queue.ts";
import type { Database } from "../../../state/keyspace/api.ts";
import { action, type Call, queueIdOf } from "../call.ts";
import { invalid, invalidValue, missingText, noSuchQueue, required, SqsError } from "../errors.ts";
import { isAccount, isQueueName } from "../names.ts";
import { allowsSource, redriveOf } from "../policies.ts";
import { list, map, text } from "../protocol/shapes.ts";
import {
  type Attributes,
  badAttribute,
  checkAttributes,
  defaultSettings,
  isSettable,
  parseSettings,
  unknownAttribute,
  withAttributes,
  withTags,
} from "../settings.ts";

/** Hex digits in the id of a queue. */
const idLength = 12;
const attributeMap = map(text, "Attribute");
export const tagMap = map(text, "Tag", "Key");

/** @throws InvalidParameterValue unless the queue may use this dead-letter queue. */
function checkTarget(call: Call, name: string, { RedrivePolicy }: Attributes, db: Database): void {
  if (!RedrivePolicy) return;
  const refusal = (reason: string) => invalidValue("RedrivePolicy", RedrivePolicy, reason);
  const { target } = redriveOf(RedrivePolicy);
  if (target === name) throw refusal("A queue cannot be its own dead-letter queue.");
  call.permit(target, "SendMessage");
  const settings = parseSettings(new Queue(db, target).settings);
  if (settings === null) throw refusal("Dead letter target does not exist.");
  if (isFifoName(target) !== isFifoName(name))
    throw refusal("Dead-letter queue must be same type of queue as the source.");
  if (!allowsSource(settings.attributes.RedriveAllowPolicy, name))
    throw refusal("The RedriveAllowPolicy of the dead-letter queue does not permit this queue.");
}

/** @throws SqsError unless the name is valid, and consistent with the attribute FifoQueue. */
function checkName(name: string, given: ReadonlyMap<string, string>): void {
  const kind = given.get("FifoQueue")?.toLowerCase() ?? "false";
  if (kind !== "true" && kind !== "false") throw badAttribute("FifoQueue");
  if (isQueueName(name) && isFifoName(name) === (kind === "true")) return;
  throw invalid(
    kind === "true"
      ? "The name of a FIFO queue can only include alphanumeric characters, hyphens, or " +
          "underscores, must end with .fifo suffix and be 1 to 80 in length."
      : "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
  );
}

export const CreateQueue = action(
  "CreateQueue",
  { QueueName: text, Attributes: attributeMap, tags: tagMap },
  async (call, { QueueName: name, Attributes: given = new Map(), tags = new Map() }) => {
    if (name === undefined) throw new SqsError("MissingParameter", missingText("QueueName"));
    checkName(name, given);
    call.permit(name);
    if (tags.size > 0) call.permit(name, "TagQueue");
    const changes = checkAttributes(name, given);
    await call.put(name, (old, db) => {
      const tagged = withTags(defaultSettings(name, db.nowMs), name, tags);
      if (old === null) {
        checkTarget(call, name, changes, db);
        const id = call.parts.ids.next().slice(0, idLength);
        return withAttributes({ id, ...tagged }, changes, db.nowMs);
      }
      const other = Object.keys(changes).find(
        (one) => changes[one] !== (old.attributes[one] ?? ""),
      );
      if (other === undefined) return null;
      const text = "A queue already exists with the same name and a different value for attribute";
      throw new SqsError("QueueNameExists", `${text} ${other}`);
    });
    return { QueueUrl: call.urlOf(name) };
  },
);

export const GetQueueUrl = action(
  "GetQueueUrl",
  { QueueName: text, QueueOwnerAWSAccountId: text },
  async (call, { QueueName, QueueOwnerAWSAccountId: owner }) => {
    const name = required(QueueName, "QueueName");
    if (!isQueueName(name) || (owner && !isAccount(owner))) throw noSuchQueue();
    await call.authorize(name);
    return call.read(name, () => ({ QueueUrl: call.urlOf(name) }));
  },
);

export const SetQueueAttributes = action(
  "SetQueueAttributes",
  { QueueUrl: text, Attributes: attributeMap },
  async (call, { QueueUrl, Attributes: given }) => {
    const name = await call.queueAt(QueueUrl);
    if (!given?.size) throw new SqsError("MissingParameter", missingText("Attribute.Name"));
    return call.edit(name, (old, db) => {
      const changes = checkAttributes(name, given);
      checkTarget(call, name, changes, db);
      return withAttributes(old, changes, db.nowMs);
    });
  },
);

export const GetQueueAttributes = action(
  "GetQueueAttributes",
  { QueueUrl: text, AttributeNames: list(text, "AttributeName") },
  async (call, { QueueUrl, AttributeNames }) => {
    const name = await call.queueAt(QueueUrl);
    const all = await call.read(name, ({ attributes }, { counts }) => ({
      QueueArn: call.arnOf(name),
      ApproximateNumberOfMessages: String(counts.visible),
      ApproximateNumberOfMessagesNotVisible: String(counts.inFlight),
      ApproximateNumberOfMessagesDelayed: String(counts.delayed),
      ...attributes,
    }));
    const wanted = new Set(AttributeNames);
    for (const one of wanted)
      if (one !== "All" && !Object.hasOwn(all, one) && !isSettable(name, one))
        throw unknownAttribute(one);
    const pairs = Object.entries(all).filter(([one]) => wanted.has("All") || wanted.has(one));
    return pairs.length === 0 ? {} : { Attributes: Object.fromEntries(pairs) };
  },
);

/** @returns the number of messages beforehand, or 0 if a corrupted page prevents counting them. */
export async function purge(call: Call, name: string): Promise<number> {
  const count = await call
    .read(name, (_, { counts }) => counts.visible + counts.inFlight + counts.delayed)
    .catch(() => 0);
  await call.write(purgeQueue.spec, purgeQueue.args(name, {}));
  return count;
}

export const PurgeQueue = action("PurgeQueue", { QueueUrl: text }, async (call, { QueueUrl }) => {
  await purge(call, await call.queueAt(QueueUrl));
  return undefined;
});

export const DeleteQueue = action("DeleteQueue", { QueueUrl: text }, async (call, { QueueUrl }) => {
  const { polling } = call.parts;
  const name = await call.queueAt(QueueUrl);
  call.deletedId = await queueIdOf(call.parts, name);
  await call.write(dropQueue.spec, dropQueue.args(name, {}));
  polling.changed(name);
  return undefined;
});
