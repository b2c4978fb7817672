// Permanent format (docs/formats/queues.md):   length u32 | envelope as JSON | body as UTF-8
/**
 * The content of a message: its body and its attributes, with their checks and digests. (Amazon SQS
 * Developer Guide, "Message metadata".)
 * @module
 */

import { md5Of } from "../../platform/crypto/md5.ts";
import { invalid, SqsError } from "./errors.ts";
import type { SqsRequest } from "./protocol/http.ts";
import { blob, type Input, list, structure, text } from "./protocol/shapes.ts";
import { notXml } from "./protocol/xml.ts";

const valueMembers = {
  DataType: text,
  StringValue: text,
  BinaryValue: blob,
  StringListValues: list(text, "StringListValue"),
  BinaryListValues: list(blob, "BinaryListValue"),
};
export const attributeValue = structure(valueMembers);
type GivenAttributes = ReadonlyMap<string, Input<typeof valueMembers>>;

/** The value of a binary attribute is base64. */
export type Attribute = readonly [name: string, type: string, value: string];

interface Envelope {
  /** The body's digest. */
  readonly md5: string;
  /** The access key that sent the message. */
  readonly sender?: string | undefined;
  /** MessageDeduplicationId. */
  readonly token?: string | undefined;
  /** AWSTraceHeader. */
  readonly trace?: string | undefined;
  /** Sorted by name. */
  readonly attributes?: readonly Attribute[] | undefined;
}

const attributesMax = 10;
const nameLengthMax = 256;
const traceLengthMax = 4096;
/** The API reference lists only ASCII, but AWS accepts the letters and digits of any script. */
const namePattern = /^[\p{L}\p{Nd}_-]+(\.[\p{L}\p{Nd}_-]+)*$/u;
export const traceName = "AWSTraceHeader";

export function encodeContent(envelope: Envelope, body: string, bodyBytes: number): Buffer {
  const head = JSON.stringify(envelope);
  const headBytes = Buffer.byteLength(head);
  const content = Buffer.allocUnsafe(4 + headBytes + bodyBytes);
  content.writeUInt32BE(headBytes);
  content.write(head, 4);
  content.write(body, 4 + headBytes);
  return content;
}

export function decodeContent(content: Buffer): { envelope: Envelope; body: Buffer } {
  const end = 4 + content.readUInt32BE(0);
  return { envelope: JSON.parse(content.toString("utf8", 4, end)), body: content.subarray(end) };
}

const isBinary = (type: string): boolean => type.startsWith("Binary");

const valueBytes = ([, type, value]: Attribute): Buffer =>
  Buffer.from(value, isBinary(type) ? "base64" : "utf8");

/** The bytes that attributes add to a message's size. The attributes need not be valid. */
export function attributeBytes(given: GivenAttributes | undefined): number {
  let bytes = 0;
  for (const [name, { DataType = "", StringValue = "", BinaryValue }] of given ?? [])
    bytes += Buffer.byteLength(name + DataType + StringValue) + (BinaryValue?.length ?? 0);
  return bytes;
}

/**
 * The MD5 digest (RFC 1321) of each length-prefixed name, type and value; undefined without
 * attributes.
 */
export function attributesDigest(attributes: readonly Attribute[]): string | undefined {
  if (attributes.length === 0) return undefined;
  const counted = (bytes: Buffer): Buffer[] => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(bytes.length);
    return [length, bytes];
  };
  const parts = attributes.flatMap((one) => [
    ...counted(Buffer.from(one[0])),
    ...counted(Buffer.from(one[1])),
    Buffer.of(isBinary(one[1]) ? 2 : 1),
    ...counted(valueBytes(one)),
  ]);
  return md5Of(Buffer.concat(parts));
}

/** The attributes in the form used in replies, or undefined if there are none. */
export function attributesResult(attributes: readonly Attribute[]): object | undefined {
  const pairs = attributes.map(([name, DataType, value]) => [
    name,
    { [isBinary(DataType) ? "BinaryValue" : "StringValue"]: value, DataType },
  ]);
  return pairs.length === 0 ? undefined : Object.fromEntries(pairs);
}

/** @throws InvalidMessageContents. */
export function checkBody(body: string): void {
  const found = notXml.exec(body)?.[0].codePointAt(0);
  if (found === undefined) return;
  throw new SqsError(
    "InvalidMessageContents",
    `Invalid binary character '#x${found.toString(16).toUpperCase()}' was found in the message ` +
      "body, the set of allowed characters is #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to " +
      "#xFFFD | #x10000 to #x10FFFF",
  );
}

/** Up to 38 significant digits, between 10^-128 and 10^126. */
function isNumber(value: string): boolean {
  const parts = value.length > 1024 ? null : /^[+-]?(\d*)\.?(\d*)(e[+-]?\d+)?$/i.exec(value);
  const digits = parts === null ? "" : parts[1] + parts[2];
  const significant = digits.replace(/^0+|0+$/g, "").length;
  const size = Math.abs(Number(value));
  return (
    digits !== "" && (significant === 0 || (significant <= 38 && size >= 1e-128 && size <= 1e126))
  );
}

function checkName(name: string): void {
  if (/^(aws|amazon)\./i.test(name))
    throw invalid(
      "You can't use message attribute names beginning with 'AWS.' or " +
        "'Amazon.'. These strings are reserved for internal use.",
    );
  if (name.length > nameLengthMax || !namePattern.test(name))
    throw invalid(
      `Message (user) attribute name '${name}' is invalid. It can have 1 to ${nameLengthMax} ` +
        "letters, digits, hyphens and underscores, with single periods between them.",
    );
}

function checkValue(name: string, given: Input<typeof valueMembers>): Attribute {
  const { DataType: type = "", StringValue: value = "", BinaryValue: bytes } = given;
  const refusal = (reason: string) => invalid(`Message (user) attribute '${name}' ${reason}`);
  if (given.StringListValues?.length || given.BinaryListValues?.length)
    throw new SqsError("UnsupportedOperation", "Message attribute list values are not supported.");
  if (type === "") throw refusal("must contain a non-empty attribute type.");
  const [, kind] = /^(String|Number|Binary)(\..+)?$/s.exec(type) ?? [];
  if (kind === undefined || type.length > nameLengthMax || notXml.test(type))
    throw refusal(
      "has an invalid type. You must use only the following supported type " +
        "prefixes: Binary, Number, String.",
    );
  if (kind === "Binary" ? !bytes?.length : value === "")
    throw refusal(`must contain a non-empty value of type '${kind}'.`);
  if (value !== "" && bytes?.length) throw refusal("must have only one value.");
  if (notXml.test(value)) throw refusal("has a value with an invalid binary character.");
  if (kind === "Number" && !isNumber(value))
    throw invalid(`Can't cast the value of message (user) attribute '${name}' to a number.`);
  return [name, type, kind === "Binary" ? (bytes as Buffer).toString("base64") : value];
}

/** @returns the attributes sorted by name. @throws SqsError. */
export function checkMessageAttributes(given: GivenAttributes | undefined): Attribute[] {
  if (given === undefined) return [];
  if (given.size > attributesMax)
    throw invalid(
      `Number of message attributes [${given.size}] exceeds the allowed ` +
        `maximum [${attributesMax}].`,
    );
  for (const name of given.keys()) checkName(name);
  const checked = [...given].map(([name, value]) => checkValue(name, value));
  return checked.sort(([one], [other]) => (one < other ? -1 : 1));
}

const isTrace = (value: string): boolean =>
  value.length <= traceLengthMax && /^[ -~]*$/.test(value) && value.includes("Root=");

/**
 * The trace header of the HTTP request, which applies to messages that have none of their own. An
 * invalid one is ignored. (AWS X-Ray Developer Guide, "Amazon SQS and AWS X-Ray".)
 */
export function traceInHeaders(headers: SqsRequest["headers"]): string | undefined {
  const value = headers["x-amzn-trace-id"];
  return value !== undefined && isTrace(value) ? value : undefined;
}

/** @returns the trace header, which is the only system attribute. @throws InvalidParameterValue. */
export function checkSystemAttributes(given: GivenAttributes | undefined): string | undefined {
  for (const [name, { DataType, StringValue = "" }] of given ?? []) {
    if (name !== traceName) throw invalid(`Message system attribute name '${name}' is invalid.`);
    if (DataType !== "String" || !isTrace(StringValue))
      throw invalid(
        `Message system attribute '${name}' must be a String with an X-Ray trace header.`,
      );
  }
  return given?.get(traceName)?.StringValue;
}
