/**
 * Writes the replies of the Query protocol. Lists and maps are flattened: each item is an element
 * with a name of its own.
 * @module
 */
import type { SqsError } from "../errors.ts";

const namespace = 'xmlns="http://queue.amazonaws.com/doc/2012-11-05/"';

/** The element of each item, by the name of the list. */
const lists: Readonly<Record<string, string>> = {
  Failed: "BatchResultErrorEntry",
  Messages: "Message",
  QueueUrls: "QueueUrl",
  queueUrls: "QueueUrl",
  Results: "ListMessageMoveTasksResultEntry",
};

/** The elements of each pair and of its key, by the name of the map. */
const maps: Readonly<Record<string, readonly [pair: string, key: string]>> = {
  Attributes: ["Attribute", "Name"],
  MessageAttributes: ["MessageAttribute", "Name"],
  Tags: ["Tag", "Key"],
};

/** Characters that XML 1.0 (section 2.2) does not allow, and that SQS rejects in a message. */
export const notXml = /[^\t\n\r\x20-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/u;

/** By byte. A parser would turn a carriage return into a line feed. */
const entities = Array.from({ length: 256 }, (_, byte) => {
  const name = { "&": "amp", "<": "lt", ">": "gt", '"': "quot", "\r": "#xD" }[
    String.fromCharCode(byte)
  ];
  return name === undefined ? null : Buffer.from(`&${name};`);
});
const entityBytesMax = 6;
const allNotXml = new RegExp(notXml, "gu");

/** It copies bytes, because `replace` needs seconds for the millions of entities of a reply. */
function escaped(given: string): string {
  const text = given.replace(allNotXml, "\uFFFD");
  if (!/[&<>"\r]/.test(text)) return text;
  const from = Buffer.from(text);
  const to = Buffer.allocUnsafe(entityBytesMax * from.length);
  let end = 0;
  for (let at = 0; at < from.length; at++) {
    const entity = entities[from[at]];
    if (entity === null) to[end++] = from[at];
    else for (let n = 0; n < entity.length; n++) to[end++] = entity[n];
  }
  return to.toString("utf8", 0, end);
}

const tag = (name: string, content: string): string =>
  content === "" ? `<${name}/>` : `<${name}>${content}</${name}>`;

function element(name: string, value: unknown, action: string): string {
  if (value === undefined) return "";
  if (Array.isArray(value)) {
    const item = lists[name] ?? `${action}ResultEntry`;
    return value.map((one) => element(item, one, action)).join("");
  }
  if (typeof value !== "object") return tag(name, escaped(String(value)));
  const pairs = Object.entries(value as object);
  if (!(name in maps))
    return tag(name, pairs.map(([member, one]) => element(member, one, action)).join(""));
  const [pair, key] = maps[name];
  const given = pairs.filter(([, one]) => one !== undefined);
  return given.map(([text, Value]) => element(pair, { [key]: text, Value }, action)).join("");
}

export function resultXml(action: string, result: unknown, RequestId: string): string {
  const metadata = element("ResponseMetadata", { RequestId }, action);
  const content = element(`${action}Result`, result, action) + metadata;
  return `<${action}Response ${namespace}>${content}</${action}Response>`;
}

/** The errors for which AWS has a different message in this protocol. */
const messages: Partial<Record<SqsError["code"], string>> = {
  QueueDoesNotExist: "The specified queue does not exist for this wsdl version.",
};

export function errorXml({ code, fault, queryCode, message }: SqsError, requestId: string): string {
  if (code === "UnknownOperationException") return tag(code, "");
  const Message = messages[code] ?? message;
  const error = element("Error", { Type: fault, Code: queryCode, Message, Detail: "" }, "");
  return `<ErrorResponse ${namespace}>${error}${tag("RequestId", requestId)}</ErrorResponse>`;
}
