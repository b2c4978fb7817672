/**
 * Converts bytes to text and back. Hazard: an editor that decodes or normalizes text would change
 * bytes that the user never touched. Each format therefore either round-trips the bytes exactly or
 * rejects them.
 * @module
 */

/**
 * Bytes as a string with one character per byte. It must be passed through `escaped` before it is
 * displayed.
 */
export type Bytes = string;

export function toArray(bytes: Bytes): Uint8Array {
  const array = new Uint8Array(bytes.length);
  for (let n = 0; n < bytes.length; n++) array[n] = bytes.charCodeAt(n);
  return array;
}

export function fromArray(array: Uint8Array): Bytes {
  let bytes = "";
  for (let at = 0; at < array.length; at += 8192)
    bytes += String.fromCharCode(...array.subarray(at, at + 8192));
  return bytes;
}

export const utf8 = (text: string): Bytes => fromArray(new TextEncoder().encode(text));

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Null if the bytes are not valid UTF-8. */
function decoded(bytes: Bytes): string | null {
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return null;
  }
}

const hexOf = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, "0");
const byteOf = (hex: string): string => String.fromCharCode(Number.parseInt(hex, 16));
const shortEscapes: Record<string, string> = { "\n": "n", "\r": "r", "\t": "t", "\\": "\\" };
const shortBytes: Record<string, string> = { n: "\n", r: "\r", t: "\t", "\\": "\\" };
/** Characters that are invisible, or that reorder the text around them. */
const hidden = /[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u;
const notPlain =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;

/**
 * No language puts this many combining marks on one letter. They would cover other text or hang the
 * browser.
 */
const piledMarks = /\p{M}{12,}/gu;
const inHex = (bytes: Bytes): string => bytes.replace(/./gs, (byte) => `\\x${hexOf(byte)}`);

/**
 * Renders bytes as one line of visible characters. Other bytes are escaped as `\n` or `\xff`, and a
 * backslash as `\\`.
 */
export function escaped(bytes: Bytes): string {
  const shown = bytes.replace(notPlain, (found) => {
    if (found in shortEscapes) return `\\${shortEscapes[found]}`;
    const text = found.length > 1 ? decoded(found) : null;
    return text !== null && !hidden.test(text) ? text : inHex(found);
  });
  return shown.replace(piledMarks, (marks) => inHex(utf8(marks)));
}

/** The inverse of `escaped`. A backslash before any other character is kept. */
export function unescaped(text: string): Bytes {
  return utf8(text).replace(/\\(x[0-9a-fA-F]{2}|[nrt\\])/g, (_, code: string) =>
    code.length > 1 ? byteOf(code.slice(1)) : shortBytes[code],
  );
}

/** Like `escaped`, but limited to the given number of bytes. */
export function shortened(bytes: Bytes, bytesMax = 200): string {
  if (bytes.length <= bytesMax) return bytes === "" ? '""' : escaped(bytes);
  return `${escaped(bytes.slice(0, bytesMax).replace(/[\xc2-\xf4][\x80-\xbf]{0,3}$/, ""))}…`;
}

/** Splits a command line into words, with redis-cli's quoting. @throws if a quote is not closed. */
export function quotedWordsOf(line: string): { bytes: Bytes; isQuoted: boolean }[] {
  const word = /\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\'|[^'])*)'|([^\s"']\S*))(?=\s|$)/y;
  const words = [];
  while (line.slice(word.lastIndex).trim() !== "") {
    const [, double, single, plain] = word.exec(line) ?? [];
    const text = single?.replaceAll("\\'", "'") ?? plain;
    const inner = double?.replace(/\\./g, (pair) => (pair === '\\"' ? '"' : pair));
    if (inner === undefined && text === undefined)
      throw new Error("A quote is not closed, or is not followed by a space.");
    const bytes = inner === undefined ? utf8(text) : unescaped(inner);
    words.push({ bytes, isQuoted: plain === undefined });
  }
  return words;
}

export const wordsOf = (line: string): Bytes[] => quotedWordsOf(line).map(({ bytes }) => bytes);

/** Quotes a word so that `wordsOf` can parse it. */
export const quoted = (bytes: Bytes): string => `"${escaped(bytes).replaceAll('"', '\\"')}"`;

const jsonToken = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|[^\s"{}[\],:]+/g;
const indentMax = 32;
/** Browsers take many seconds to render a text field with far more lines than this. */
export const linesMax = 20_000;

const hasFewLines = (text: string): boolean => text.split("\n", linesMax + 1).length <= linesMax;

/** Removes the whitespace between the tokens. Numbers keep all their digits. */
const compact = (json: string): string => json.match(jsonToken)?.join("") ?? "";
const isCompact = (bytes: Bytes): boolean => compact(plain.show(bytes)) === plain.show(bytes);

function indented(json: string): string {
  let depth = 0;
  const line = (): string => `\n${"  ".repeat(Math.min(depth, indentMax))}`;
  return json.replace(jsonToken, (token) => {
    depth += Number(token === "{" || token === "[") - Number(token === "}" || token === "]");
    if (token === "{" || token === "[" || token === ",") return token + line();
    if (token === "}" || token === "]") return line() + token;
    return token === ":" ? ": " : token;
  });
}

export interface Format {
  readonly name: string;
  shows(bytes: Bytes): boolean;
  /** Only valid for bytes that `shows` accepts. */
  show(bytes: Bytes): string;
  /** @param before - The bytes that were shown. @throws with a message for the user. */
  read(text: string, before: Bytes): Bytes;
}

/**
 * Compact JSON is shown indented if it is not too long, and is compacted again when saved. Other
 * JSON keeps its whitespace.
 */
const json: Format = {
  name: "JSON",
  shows(bytes) {
    try {
      return /^\s*[[{]/.test(bytes) && plain.shows(bytes) && JSON.parse(plain.show(bytes)) !== null;
    } catch {
      return false;
    }
  },
  show(bytes) {
    const text = plain.show(bytes);
    const isShort = text.split(/[,[\]{}]/, linesMax + 1).length <= linesMax;
    return isShort && isCompact(bytes) ? indented(text) : text;
  },
  read(text, before) {
    JSON.parse(text);
    return utf8(isCompact(before) ? compact(text) : text);
  },
};

const notText = /[^\P{Cc}\n\t]|\p{Bidi_Control}|\ufeff|[\p{M}\p{Cf}]{12}/u;

/** Browsers normalize line endings in a text field, so a value with CR is not treated as text. */
const plain: Format = {
  name: "Text",
  shows: (bytes) => hasFewLines(bytes) && !notText.test(decoded(bytes) ?? "\0"),
  show: (bytes) => decoded(bytes) ?? "",
  read: utf8,
};

const escapes: Format = { name: "Escaped", shows: () => true, show: escaped, read: unescaped };

const hex: Format = {
  name: "Hex",
  shows: () => true,
  show: (bytes) =>
    bytes.replace(/./gs, (byte, n: number) => hexOf(byte) + (n % 16 === 15 ? "\n" : " ")).trim(),
  read(text) {
    const digits = text.replace(/\s+/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2 === 1)
      throw new Error("Enter each byte as two hexadecimal digits.");
    return digits.replace(/../g, byteOf);
  },
};

export const formats: readonly Format[] = [json, plain, escapes, hex];

/** Returns the format in which the user most likely wants to see these bytes. */
export function formatOf(bytes: Bytes): Format {
  const sample = bytes.slice(0, 512);
  const isBinary = escaped(sample).length > sample.length * 1.5;
  return [json, plain].find((format) => format.shows(bytes)) ?? (isBinary ? hex : escapes);
}

/** Browsers hang when wrapping a very long word of joined letters, as in Arabic. */
export const mayWrap = (text: string): boolean =>
  !text.split(/\s/).some((word) => word.length > 20_000 && /[\u0590-\u1cff]/.test(word));
