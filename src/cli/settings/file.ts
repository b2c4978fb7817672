/**
 * Parses a configuration file: lines `name value` as in redis.conf, or one JSON object with the
 * same names. An unknown name is an error, so that a misspelt setting is not silently ignored.
 * @module
 */
import { invalid, type Origin } from "./parse.ts";

/** One value of the file. Lists may repeat a name. */
export interface FileEntry {
  readonly name: string;
  readonly text: string;
  readonly origin: Origin;
}

/**
 * Splits a line into words. Double quotes (with backslash escapes) and single quotes keep spaces.
 */
function words(line: string, origin: Origin): string[] {
  const found: string[] = [];
  const word = /\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^\s"']+))(?=\s|$)/y;
  let at = 0;
  while (line.slice(at).trim() !== "") {
    word.lastIndex = at;
    const match = word.exec(line);
    if (match === null) throw invalid(origin, "a quote is not closed");
    const escaped = match[1]?.replace(/\\(.)/g, "$1");
    found.push(escaped ?? match[2] ?? match[3]);
    at = word.lastIndex;
  }
  return found;
}

function readLines(text: string, file: string): FileEntry[] {
  return text.split(/\r?\n/).flatMap((line, at): FileEntry[] => {
    const trimmed = line.trim();
    const origin = `${file}:${at + 1}`;
    if (trimmed === "" || trimmed.startsWith("#")) return [];
    const [name, ...values] = words(trimmed, origin);
    if (values.length === 0) throw invalid(origin, "the value is missing");
    return values.map((value) => ({ name: name as string, text: value, origin }));
  });
}

function readJson(text: string, file: string): FileEntry[] {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    throw invalid(file, "is not valid JSON");
  }
  if (typeof parsed !== "object" || parsed === null || Array.isArray(parsed))
    throw invalid(file, "must contain one JSON object");
  return Object.entries(parsed).flatMap(([name, value]) => {
    const origin = `${file}: ${name}`;
    const values: unknown[] = Array.isArray(value) ? value : [value];
    return values.map((one) => {
      if (!["string", "number", "boolean"].includes(typeof one))
        throw invalid(origin, "must be a string, a number, true or false");
      return { name, text: String(one), origin };
    });
  });
}

/**
 * Returns the entries of a configuration file in order.
 * @param file - Name of the file in errors.
 * @throws CONFIG_INVALID if the text is in neither format.
 */
export function readConfiguration(text: string, file: string): FileEntry[] {
  return text.trimStart().startsWith("{") ? readJson(text, file) : readLines(text, file);
}
