/**
 * The two SQS protocols. A request with the header `X-Amz-Target` uses AWS JSON 1.0, unless its
 * body is a form. Any other one uses the Query protocol: parameters in the URL or in a form, and a
 * reply in XML. (Smithy 2.0, "AWS JSON 1.0 protocol" and "AWS query protocol".)
 * @module
 */
import { isUtf8 } from "node:buffer";
import { noSuchAction, SqsError } from "../errors.ts";
import { type SqsReply, type SqsRequest, splitUrl } from "./http.ts";
import type { QueryNode, Shape } from "./shapes.ts";
import { errorXml, resultXml } from "./xml.ts";

/** A result in the JSON protocol's form. Undefined members are omitted. */
export type Result = Readonly<Record<string, unknown>> | undefined;

interface Decoded {
  readonly action: string;
  input<Value>(shape: Shape<Value>): Value;
}

export interface Protocol {
  /** @throws SqsError. */
  decode(request: SqsRequest): Decoded;
  result(action: string, result: Result, requestId: string): SqsReply;
  error(error: SqsError, requestId: string): SqsReply;
}

const targetPrefix = "AmazonSQS.";
/** A batch with all attributes has about 400 values. */
const parametersMax = 2000;
const partsMax = 8;

function textOf(body: Buffer): string {
  if (isUtf8(body)) return body.toString();
  throw new SqsError("SerializationException", "The request body is not valid UTF-8.");
}

const jsonType = "application/x-amz-json-1.0";

const json: Protocol = {
  decode({ headers, body }) {
    const target = headers["x-amz-target"] as string;
    const action = target.startsWith(targetPrefix)
      ? target.slice(targetPrefix.length)
      : `.${target}`;
    return { action, input: (shape) => shape.fromJson(parseJson(body), "body") };
  },
  result: (_, result, requestId) => ({
    status: 200,
    headers: { "content-type": jsonType, "x-amzn-requestid": requestId },
    body: result === undefined ? "{}" : JSON.stringify(result),
  }),
  error: ({ status, jsonType: type, queryCode, fault, message }, requestId) => ({
    status,
    headers: {
      "content-type": jsonType,
      "x-amzn-requestid": requestId,
      "x-amzn-query-error": `${queryCode};${fault}`,
    },
    body: JSON.stringify({ __type: type, message }),
  }),
};

const [quote, backslash, comma, bracket, brace, plus, space] = Buffer.from('"\\,[{+ ');

/** Counts the members, items and containers of a JSON text, without checking it. */
function countValues(body: Buffer): number {
  let count = 0;
  let isInText = false;
  for (let at = 0; at < body.length; at++) {
    const byte = body[at];
    if (byte === backslash) at++;
    else if (byte === quote) isInText = !isInText;
    else if (!isInText && (byte === comma || byte === bracket || byte === brace)) count++;
  }
  return count;
}

/** Hazard: millions of small values take seconds, and a hundred times their size in memory. */
function parseJson(body: Buffer): unknown {
  if (body.length > 2 * parametersMax && countValues(body) > parametersMax)
    throw new SqsError("SerializationException", "The request has too many parameters.");
  const text = textOf(body);
  try {
    return text === "" ? {} : JSON.parse(text);
  } catch {
    throw new SqsError("SerializationException", "The request body is not valid JSON.");
  }
}

/** `replaceAll` takes a second for a request that is full of spaces. */
function withSpaces(text: string): string {
  if (!text.includes("+")) return text;
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at++) if (bytes[at] === plus) bytes[at] = space;
  return bytes.toString();
}

/** The pairs of a query string or a form. @throws MalformedQueryString. */
export function parsePairs(text: string): [name: string, value: string][] {
  const pairs = text.split("&", parametersMax + 1).filter((pair) => pair !== "");
  if (pairs.length > parametersMax)
    throw new SqsError("MalformedQueryString", "The request has too many parameters.");
  const decode = (part: string): string => decodeURIComponent(withSpaces(part));
  try {
    return pairs.map((pair) => {
      const at = `${pair}=`.indexOf("=");
      return [decode(pair.slice(0, at)), decode(pair.slice(at + 1))];
    });
  } catch {
    throw new SqsError("MalformedQueryString", "A parameter is not percent-encoded UTF-8.");
  }
}

function treeOf(pairs: readonly (readonly [string, string])[]): QueryNode {
  const root: QueryNode = { children: new Map() };
  for (const [name, value] of pairs) {
    let node = root;
    for (const part of name.split(".", partsMax)) {
      node = node.children.getOrInsertComputed(part, () => ({ children: new Map() }));
    }
    node.value = value;
  }
  return root;
}

function xmlReply(status: number, body: string, requestId: string): SqsReply {
  const headers = { "content-type": "text/xml", "x-amzn-requestid": requestId };
  return { status, headers, body: `<?xml version="1.0"?>${body}` };
}

/** AWS refuses these at the URL of a queue. */
const accountActions = ["CreateQueue", "ListQueues"];

const query: Protocol = {
  decode({ url, body }) {
    const { path, query } = splitUrl(url);
    const own = path === "/" ? [] : [["QueueUrl", path] as const];
    const root = treeOf([...own, ...parsePairs(query), ...parsePairs(textOf(body))]);
    const action = root.children.get("Action")?.value ?? "";
    const code = query === "" && body.length === 0 ? "UnknownOperationException" : "MissingAction";
    if (action === "") throw new SqsError(code, "The request must contain an Action.");
    if (accountActions.includes(action) && /^\/\d{12}\/[^/]/.test(path)) throw noSuchAction(action);
    return { action, input: (shape) => shape.fromQuery(root, "") };
  },
  result: (action, result, requestId) =>
    xmlReply(200, resultXml(action, result, requestId), requestId),
  error: (error, requestId) => xmlReply(error.status, errorXml(error, requestId), requestId),
};

export const isForm = (headers: SqsRequest["headers"]): boolean =>
  /^application\/x-www-form-urlencoded\b/i.test(headers["content-type"] ?? "");

export const protocolOf = (headers: SqsRequest["headers"]): Protocol =>
  headers["x-amz-target"] === undefined || isForm(headers) ? query : json;
