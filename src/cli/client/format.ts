/**
 * Prints replies in the notation of redis-cli. Hazard: any client can store escape sequences, so
 * only raw output contains control characters.
 * @module
 */
import { isUtf8 } from "node:buffer";
import { ReplyError, type Value } from "../../resp/values.ts";

const shortEscapes: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Commands that reply with a report of several lines, which is printed without quotes. */
const reports =
  /^(info|lolwut|client (list|info)|cluster (info|nodes)|(latency|memory) (doctor|graph))( |$)/;

function escaped(text: string, encoding: BufferEncoding): string {
  const inHex = (found: string): string =>
    Buffer.from(found, encoding).toString("hex").replace(/../g, "\\x$&");
  const hidden = encoding === "utf8" ? /\p{C}/gu : /[^ -~]/g;
  return text.replace(hidden, (found) => shortEscapes[found] ?? inHex(found));
}

/** Quotes bytes so that the prompt, or redis-cli, reads the same bytes back. */
export function quoted(bytes: Uint8Array): string {
  const encoding = isUtf8(bytes) ? "utf8" : "latin1";
  return `"${escaped(Buffer.from(bytes).toString(encoding).replace(/["\\]/g, "\\$&"), encoding)}"`;
}

/** @param line - A status or error reply, with one character for each byte. */
export function printable(line: string): string {
  return escaped(Buffer.from(line, "latin1").toString(), "utf8");
}

function linesOf(value: Value): string[] {
  if (value === null) return ["(nil)"];
  if (value instanceof ReplyError) return [`(error) ${printable(value.message)}`];
  if (typeof value === "string") return [printable(value)];
  if (Buffer.isBuffer(value)) return [quoted(value)];
  if (!Array.isArray(value)) return [`(integer) ${value}`];
  if (value.length === 0) return ["(empty array)"];
  const width = `${value.length}) `.length;
  return value.flatMap((item, at) =>
    linesOf(item).map((line, n) => (n === 0 ? `${at + 1}) ` : "").padStart(width) + line),
  );
}

/**
 * The lines of a RESP2 reply, for people.
 * @param command - The first words of the command, in lowercase.
 */
export function formatReply(value: Value, command = ""): string[] {
  if (!Buffer.isBuffer(value) || !reports.test(command)) return linesOf(value);
  return value.toString("latin1").trimEnd().split(/\r?\n/).map(printable);
}

/** The lines of a RESP2 reply, for programs: each element's bytes, and an empty line for nil. */
export function rawReply(value: Value): Buffer[] {
  if (Array.isArray(value)) return value.flatMap(rawReply);
  if (Buffer.isBuffer(value)) return [value];
  return [Buffer.from(value instanceof ReplyError ? value.message : `${value ?? ""}`, "latin1")];
}
