/**
 * Parses a configuration file: lines `name value` with the syntax of redis.conf, or one JSON object
 * with the same names. Strings have one character per byte here, because a quoted value can contain
 * any byte.
 * @module
 */
import { splitInline } from "../resp/inline.ts";
import { invalid, type Origin } from "./parse.ts";

/** One line of the file, or one value of the JSON object. */
export interface FileEntry {
  /** In lower case. */
  readonly name: string;
  readonly words: readonly string[];
  readonly origin: Origin;
}

export const bytesOf = (text: string): string => Buffer.from(text, "utf8").toString("latin1");
export const textOf = (bytes: string): string => Buffer.from(bytes, "latin1").toString("utf8");

export const isJson = (bytes: string): boolean => bytes.trimStart().startsWith("{");

/** Splits a line into words. A comment has no words. @throws CONFIG_INVALID. */
export function wordsIn(line: string, origin: Origin): string[] {
  if (/^[ \t]*#/.test(line)) return [];
  if (line.includes("\0")) throw invalid(origin, "must not contain a zero byte");
  const found = splitInline(Buffer.from(line, "latin1"), 0, line.length);
  if (found === null) throw invalid(origin, "a quote is not closed, or is not followed by a space");
  return found.starts.map((start, n) => found.buffer.toString("latin1", start, found.ends[n]));
}

/** Quotes a word so that `wordsIn` can parse it. */
export function quoted(word: string): string {
  if (/^[!#-&(-[\]-~]+$/.test(word)) return word;
  const hex = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `"${word.replace(/["\\]/g, "\\$&").replace(/[^ -~]/g, hex)}"`;
}

function readLines(bytes: string, file: string): FileEntry[] {
  return bytes.split("\n").flatMap((line, at): FileEntry[] => {
    const origin = `${file}:${at + 1}`;
    const [name, ...words] = wordsIn(line, origin);
    if (name === undefined) return [];
    if (words.length === 0) throw invalid(origin, "the value is missing");
    return [{ name: name.toLowerCase(), words, origin }];
  });
}

/** @throws CONFIG_INVALID unless the file holds one JSON object. */
export function jsonObjectIn(bytes: string, file: string): Record<string, unknown> {
  try {
    return JSON.parse(textOf(bytes));
  } catch {
    throw invalid(file, "is not valid JSON");
  }
}

function readJson(bytes: string, file: string): FileEntry[] {
  return Object.entries(jsonObjectIn(bytes, file)).flatMap(([name, value]) => {
    const origin = `${file}: ${name}`;
    const values: unknown[] = Array.isArray(value) ? value : [value];
    return values.map((one) => {
      if (!["string", "number", "boolean"].includes(typeof one))
        throw invalid(origin, "must be a string, a number, true or false");
      const text = typeof one === "boolean" ? (one ? "yes" : "no") : bytesOf(String(one));
      return { name, words: name === "user" ? wordsIn(text, origin) : [text], origin };
    });
  });
}

/**
 * Returns the entries of a configuration file in order.
 * @param file - The file name to use in error messages.
 * @throws CONFIG_INVALID if the text is in neither format.
 */
export function readConfiguration(bytes: string, file: string): FileEntry[] {
  return isJson(bytes) ? readJson(bytes, file) : readLines(bytes, file);
}
