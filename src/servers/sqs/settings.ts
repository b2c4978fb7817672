/**
 * The settings of a queue: its attributes and tags. They are stored as JSON in the queue's header.
 * Limits and defaults: Amazon SQS API Reference, CreateQueue.
 * @module
 */
import { isFifoName, type Queue } from "../../state/commands/queues/queue.ts";
import { invalid, noSuchQueue, SqsError } from "./errors.ts";
import { checkAllowPolicy, checkPolicy, checkRedrivePolicy } from "./policies.ts";
import { notXml } from "./protocol/xml.ts";

export type Attributes = Readonly<Record<string, string>>;

export interface Settings {
  /** Random. It stands for the queue in the audit log, which must not contain its name. */
  readonly id?: string;
  /** Includes the attributes that have a default, and the two timestamps. */
  readonly attributes: Attributes;
  readonly tags: Attributes;
}

export const messageBytesMax = 1 << 20;
const tagsMax = 50;

/** Returns the value in the form in which it is stored; null if it is invalid. */
type Check = (value: string) => string | null;

/** A check that can also say what it accepts. */
type RangeCheck = Check & { readonly range?: string };

function between(min: number, max: number, unit = "seconds"): RangeCheck {
  const check: Check = (value) =>
    /^\+?\d{1,10}$/.test(value) && +value >= min && +value <= max ? String(+value) : null;
  return Object.assign(check, {
    range: `It must be a whole number from ${min} to ${max} ${unit}.`,
  });
}
const flag: Check = (value) => (/^(true|false)$/i.test(value) ? value.toLowerCase() : null);
const oneOf =
  (...values: string[]): Check =>
  (value) =>
    values.includes(value) ? value : null;
/** An empty value removes the attribute. */
const optional =
  (check: Check): Check =>
  (value) =>
    value === "" ? value : check(value);

type Table = ReadonlyMap<string, readonly [check: RangeCheck, standard?: string]>;

const ofAll: Table = new Map([
  ["DelaySeconds", [between(0, 900), "0"]],
  ["KmsDataKeyReusePeriodSeconds", [between(60, 86_400)]],
  ["KmsMasterKeyId", [(value) => (value.length <= 2048 && !notXml.test(value) ? value : null)]],
  ["MaximumMessageSize", [between(1024, messageBytesMax, "bytes"), String(messageBytesMax)]],
  ["MessageRetentionPeriod", [between(60, 1_209_600, "seconds (14 days)"), "345600"]],
  ["Policy", [optional(checkPolicy)]],
  ["ReceiveMessageWaitTimeSeconds", [between(0, 20), "0"]],
  ["RedriveAllowPolicy", [optional(checkAllowPolicy)]],
  ["RedrivePolicy", [optional(checkRedrivePolicy)]],
  ["SqsManagedSseEnabled", [flag, "true"]],
  ["VisibilityTimeout", [between(0, 43_200, "seconds (12 hours)"), "30"]],
]);

const ofFifo: Table = new Map([
  ...ofAll,
  ["ContentBasedDeduplication", [flag, "false"]],
  ["DeduplicationScope", [oneOf("queue", "messageGroup"), "queue"]],
  ["FifoQueue", [flag, "true"]],
  ["FifoThroughputLimit", [oneOf("perQueue", "perMessageGroupId"), "perQueue"]],
]);

export const unknownAttribute = (name: string): SqsError =>
  new SqsError("InvalidAttributeName", `Unknown Attribute ${name}.`);

export function badAttribute(name: string, reason = ""): SqsError {
  const text = `Invalid value for the parameter ${name}.`;
  return new SqsError("InvalidAttributeValue", reason === "" ? text : `${text} Reason: ${reason}`);
}

const tableOf = (queue: string): Table => (isFifoName(queue) ? ofFifo : ofAll);

export const isSettable = (queue: string, attribute: string): boolean =>
  tableOf(queue).has(attribute);

/** @returns the attributes in the form in which they are stored. @throws SqsError. */
export function checkAttributes(queue: string, given: ReadonlyMap<string, string>): Attributes {
  const checked: Record<string, string> = {};
  for (const [name, value] of given) {
    const [check] = tableOf(queue).get(name) ?? [];
    if (check === undefined) throw unknownAttribute(name);
    const stored = check(value);
    if (stored === null) throw badAttribute(name).withHint(check.range);
    checked[name] = stored;
  }
  if (checked.FifoQueue === "false")
    throw badAttribute("FifoQueue", "Modifying queue type is not supported.");
  if (checked.KmsMasterKeyId && checked.SqsManagedSseEnabled === "true")
    throw new SqsError(
      "InvalidAttributeName",
      "You can use one type of server-side encryption (SSE) at one time. You can either enable " +
        "KMS SSE or SQS SSE.",
    );
  return checked;
}

const seconds = (ms: number): string => String(Math.floor(ms / 1000));

export function defaultSettings(queue: string, nowMs: number): Settings {
  const standards = [...tableOf(queue)].flatMap(([name, [, value]]) =>
    value ? [[name, value]] : [],
  );
  return {
    attributes: { ...Object.fromEntries(standards), CreatedTimestamp: seconds(nowMs) },
    tags: {},
  };
}

/** @param changes - A result of `checkAttributes`. @throws InvalidAttributeValue. */
export function withAttributes(settings: Settings, changes: Attributes, nowMs: number): Settings {
  const all: Record<string, string> = { ...settings.attributes, ...changes };
  all.LastModifiedTimestamp = seconds(nowMs);
  if (changes.SqsManagedSseEnabled === "true") all.KmsMasterKeyId = "";
  if (all.KmsMasterKeyId) {
    all.SqsManagedSseEnabled = "false";
    all.KmsDataKeyReusePeriodSeconds ??= "300";
  } else if (all.KmsMasterKeyId === "") all.KmsDataKeyReusePeriodSeconds = "";
  if (all.FifoThroughputLimit === "perMessageGroupId" && all.DeduplicationScope === "queue")
    throw badAttribute(
      "FifoThroughputLimit",
      "perMessageGroupId requires the DeduplicationScope messageGroup.",
    );
  const attributes = Object.fromEntries(Object.entries(all).filter(([, value]) => value !== ""));
  return { ...settings, attributes };
}

/**
 * Limits: Amazon SQS Developer Guide, "Quotas related to queues".
 * @throws InvalidParameterValue.
 */
export function withTags(settings: Settings, queue: string, added: ReadonlyMap<string, string>) {
  const tooMany = () => invalid(`Too many tags added for queue ${queue}.`);
  if (added.size > tagsMax) throw tooMany();
  const fits = (text: string, max: number): boolean =>
    text.length <= 2 * max && [...text].length <= max && !notXml.test(text);
  for (const [key, value] of added) {
    if (key === "" || !fits(key, 128)) throw invalid("A tag key must have 1 to 128 characters.");
    if (!fits(value, 256)) throw invalid("A tag value must have at most 256 characters.");
    if (/^aws:/i.test(key)) throw invalid("The tag key prefix aws: is reserved.");
  }
  const tags = { ...settings.tags, ...Object.fromEntries(added) };
  if (Object.keys(tags).length > tagsMax) throw tooMany();
  return { ...settings, tags };
}

/** @returns null for the empty bytes of a queue that does not exist. */
export const parseSettings = (bytes: Buffer): Settings | null =>
  bytes.length === 0 ? null : JSON.parse(bytes.toString());

/** @throws QueueDoesNotExist. */
export function settingsOf(queue: Queue): Settings {
  const settings = parseSettings(queue.settings);
  if (settings === null) throw noSuchQueue();
  return settings;
}
