/**
 * What a search finds. The user's text is literal, unless the user chooses a pattern. Hazard: a
 * backslash may be part of a name, as in `App\routes`, or begin an escape that the page has shown,
 * as in `\xff`. A literal text therefore finds both.
 * @module
 */
import { type Bytes, unescaped, utf8 } from "./bytes.ts";

export interface Filter {
  /** Exactly as typed. */
  readonly text: string;
  readonly isPattern: boolean;
}

export const noFilter: Filter = { text: "", isPattern: false };

interface Matcher {
  /** For MATCH. It may find more names than `fits` accepts. */
  readonly pattern: Bytes;
  fits(name: Bytes): boolean;
}

/** The bytes that a literal text may stand for, without duplicates. */
export const readingsOf = (text: string): Bytes[] => [...new Set([unescaped(text), utf8(text)])];

/** A pattern that matches only these bytes. */
const literally = (bytes: Bytes): Bytes => bytes.replace(/[*?[\]\\]/g, "\\$&");

const inHex = (text: Bytes): string =>
  `\\x${text
    .charCodeAt(text.length - 1)
    .toString(16)
    .padStart(2, "0")}`;

/** An element of a pattern. For a class, the groups are its negation and its items. */
const element = /\\.|\[(\^?)((?:\\.|[^\]]-.|[^\]])*)\]?|./gs;

/** The regular expression for an element, which matches one byte. */
function expressionFor([token, negation, items]: RegExpExecArray): string {
  if (items === undefined) return token === "?" ? "." : inHex(token);
  const range = (item: Bytes, from = item) => [from, item].map(inHex).sort().join("-");
  return `[${negation}${items.replace(/\\.|(.)-.|./gs, range)}]`;
}

/** The text after each star takes its leftmost place for good, so a match never backtracks. */
function expressionOf(pattern: Bytes): RegExp {
  const segments = [""];
  for (const found of pattern.matchAll(element))
    segments.push(found[0] === "*" ? "" : segments.pop() + expressionFor(found));
  const [first, ...rest] = segments;
  const last = rest.length === 0 ? "" : `.*${rest.pop()}`;
  const middle = rest.map((segment, n) => `(?=(.*?${segment}))\\${n + 1}`);
  return new RegExp(`^${first}${middle.join("")}${last}$`, "s");
}

/** @param place - Where in a name a literal text must be. */
export function matcherOf({ text, isPattern }: Filter, place: "start" | "anywhere"): Matcher {
  if (text === "") return { pattern: "*", fits: () => true };
  if (isPattern) {
    const byte = (sign: string) => (unescaped(sign).length > 1 ? sign : literally(unescaped(sign)));
    const pattern = utf8(text).replace(/\\(x[0-9a-fA-F]{2}|[!-~])/g, byte);
    const expression = expressionOf(pattern);
    return { pattern, fits: (name) => expression.test(name) };
  }
  const readings = readingsOf(text);
  const shared = literally(readings.length === 1 ? readings[0] : utf8(text).split("\\")[0]);
  if (place === "start")
    return { pattern: `${shared}*`, fits: (name) => readings.some((one) => name.startsWith(one)) };
  return { pattern: `*${shared}*`, fits: (name) => readings.some((one) => name.includes(one)) };
}
