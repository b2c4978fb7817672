/**
 * SendMessage and SendMessageBatch.
 * @module
 */
import { hash } from "node:crypto";
import { md5Of } from "../../../platform/crypto/md5.ts";
import { isFifoName } from "../../../state/commands/queues/queue.ts";
import { sendMessages } from "../../../state/commands/queues/send.ts";
import { action, type Call } from "../call.ts";
import {
  attributeBytes,
  attributesDigest,
  attributeValue,
  checkBody,
  checkMessageAttributes,
  checkSystemAttributes,
  encodeContent,
  traceInHeaders,
  traceName,
} from "../content.ts";
import { invalid, invalidValue, missingText, required, SqsError, within } from "../errors.ts";
import { uuidOf } from "../host.ts";
import { type Input, integer, list, map, structure, text } from "../protocol/shapes.ts";
import { type Attributes, messageBytesMax } from "../settings.ts";
import { batchResult, checkBatch, onlyResult, runEntries } from "./batch.ts";

const members = {
  MessageBody: text,
  DelaySeconds: integer,
  MessageAttributes: map(attributeValue, "MessageAttribute"),
  MessageSystemAttributes: map(attributeValue, "MessageSystemAttribute"),
  MessageDeduplicationId: text,
  MessageGroupId: text,
};
type Entry = Input<typeof members>;

const entryName = "SendMessageBatchRequestEntry";
const ofOtherType = "The request include parameter that is not valid for this queue type.";
const noToken =
  "The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId " +
  "provided explicitly";

/** The same length as AWS's, so that they sort the same way as strings and as numbers. */
export const sequenceText = (sequence: number): string => `1${String(sequence).padStart(19, "0")}`;

/**
 * Validates an optional group, deduplication or receive attempt id.
 * @throws InvalidParameterValue.
 */
export function checkToken(name: string, value: string | undefined): string {
  if (value === undefined || /^[!-~]{1,128}$/.test(value)) return value ?? "";
  const rule = "can only include alphanumeric and punctuation characters. 1 to 128 in length.";
  throw invalidValue(name, value, `${name} ${rule}`);
}

/** AWS refuses a whole batch for these reasons. @throws SqsError. */
function checkFifo(entry: Entry, settings: Attributes, isBatch: boolean): void {
  const code = isBatch ? "InvalidParameterValue" : "MissingParameter";
  if (entry.MessageGroupId === undefined) throw new SqsError(code, missingText("MessageGroupId"));
  if (entry.MessageDeduplicationId === undefined && settings.ContentBasedDeduplication !== "true")
    throw invalid(noToken);
}

function checkEntry(call: Call, isFifo: boolean, settings: Attributes, entry: Entry) {
  const { parts, caller, context } = call;
  const body = required(entry.MessageBody, "MessageBody");
  const delay = within(entry.DelaySeconds, "DelaySeconds", 0, 900);
  if (isFifo && delay) throw invalidValue("DelaySeconds", delay, ofOtherType);
  const group = checkToken("MessageGroupId", entry.MessageGroupId);
  const given = checkToken("MessageDeduplicationId", entry.MessageDeduplicationId);
  if (!isFifo && given !== "") throw invalidValue("MessageDeduplicationId", given, ofOtherType);
  const bodyBytes = Buffer.byteLength(body);
  const { MaximumMessageSize: bytesMax } = settings;
  if (bodyBytes + attributeBytes(entry.MessageAttributes) > Number(bytesMax))
    throw invalid(
      `One or more parameters are invalid. Reason: Message must be shorter than ${bytesMax} bytes.`,
    );
  checkBody(body);
  const attributes = checkMessageAttributes(entry.MessageAttributes);
  const trace = checkSystemAttributes(entry.MessageSystemAttributes);
  const token = isFifo ? given || hash("sha256", body) : undefined;
  const md5 = md5Of(body);
  const kept = attributes.length === 0 ? undefined : attributes;
  const stored = trace ?? traceInHeaders(context.headers);
  const envelope = { md5, sender: caller.keyId, token, trace: stored, attributes: kept };
  const scope = settings.DeduplicationScope === "messageGroup" ? ` ${group}` : "";
  return {
    id: parts.ids.next(),
    delayMs: 1000 * ((isFifo ? undefined : delay) ?? Number(settings.DelaySeconds)),
    group,
    token: token === undefined ? "" : token + scope,
    content: encodeContent(envelope, body, bodyBytes),
    md5,
    attributesMd5: attributesDigest(attributes),
    traceMd5: trace && attributesDigest([[traceName, "String", trace]]),
  };
}

async function send(call: Call, name: string, entries: readonly Entry[], isBatch: boolean) {
  const { polling, counts } = call.parts;
  const isFifo = isFifoName(name);
  const settings = await call.read(name, ({ attributes }) => attributes);
  if (isFifo) for (const entry of entries) checkFifo(entry, settings, isBatch);
  const check = (entry: Entry) => checkEntry(call, isFifo, settings, entry);
  return runEntries(entries, check, async (valid) => {
    if (valid.length === 0) return [];
    const answers = await call.write(sendMessages.spec, sendMessages.args(name, {}, valid));
    counts.sent += valid.length;
    polling.changed(name);
    return (answers as Buffer[]).map((answer, n) => ({
      MessageId: uuidOf(answer.toString("hex", 6)),
      MD5OfMessageBody: valid[n].md5,
      MD5OfMessageAttributes: valid[n].attributesMd5,
      MD5OfMessageSystemAttributes: valid[n].traceMd5,
      SequenceNumber: isFifo ? sequenceText(answer.readUIntBE(0, 6)) : undefined,
    }));
  });
}

export const SendMessage = action(
  "SendMessage",
  { QueueUrl: text, ...members },
  async (call, input) =>
    onlyResult(await send(call, await call.queueAt(input.QueueUrl), [input], false)),
);

export const SendMessageBatch = action(
  "SendMessage",
  { QueueUrl: text, Entries: list(structure({ Id: text, ...members }), entryName) },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    const entries = checkBatch(input.Entries, entryName);
    let bytes = 0;
    for (const { MessageBody = "", MessageAttributes } of entries)
      bytes += Buffer.byteLength(MessageBody) + attributeBytes(MessageAttributes);
    if (bytes > messageBytesMax) {
      const limit = `Batch requests cannot be longer than ${messageBytesMax} bytes.`;
      throw new SqsError("BatchRequestTooLong", `${limit} You have sent ${bytes} bytes.`);
    }
    return batchResult(entries, await send(call, name, entries, true));
  },
);
