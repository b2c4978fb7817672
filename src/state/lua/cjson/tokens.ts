/**
 * Describes the token at a position in a JSON text, for the errors of `cjson.decode`.
 * @module
 */

/** The token's name or a description of the problem, and the position to report. */
interface Token {
  readonly name: string;
  readonly at: number;
}

const punctuation: Readonly<Record<string, string>> = {
  "{": "T_OBJ_BEGIN",
  "}": "T_OBJ_END",
  "[": "T_ARR_BEGIN",
  "]": "T_ARR_END",
  ",": "T_COMMA",
  ":": "T_COLON",
};

const hexadecimal = "0x[\\da-f]+(?:\\.[\\da-f]*)?(?:p[+-]?\\d+)?";
const decimal = "\\d+\\.?\\d*(?:e[+-]?\\d+)?";
/** Numbers that C's `strtod` accepts. */
export const numberPattern = new RegExp(
  `^[+-]?(?:${hexadecimal}|${decimal}|inf(?:inity)?|nan)`,
  "i",
);
/** Matches a simple escape, a non-surrogate character, or a surrogate pair. */
const escapePattern =
  /^\\(?:["\\/bfnrt]|u(?!d[89a-f])[\da-f]{4}|ud[89ab][\da-f]{2}\\ud[c-f][\da-f]{2})/i;
const escapeBytesMax = 12;

function describeString(text: string, start: number): Token {
  for (let at = start + 1; at < text.length; at++) {
    if (text[at] === '"') return { name: "T_STRING", at: start };
    if (text[at] !== "\\") continue;
    const found = escapePattern.exec(text.slice(at, at + escapeBytesMax));
    if (found === null) {
      const name = text[at + 1] === "u" ? "invalid unicode escape code" : "invalid escape code";
      return { name, at };
    }
    at += found[0].length - 1;
  }
  return { name: "unexpected end of string", at: text.length };
}

/** @param text - Encoded as latin1. */
export function describeToken(text: string, from: number): Token {
  let at = from;
  while (" \t\n\r".includes(text[at] ?? "x")) at++;
  if (at >= text.length) return { name: "T_END", at };
  const first = text[at];
  if (punctuation[first] !== undefined) return { name: punctuation[first], at };
  if (first === '"') return describeString(text, at);
  const rest = text.slice(at, at + 64);
  if (/^(?:true|false)/.test(rest)) return { name: "T_BOOLEAN", at };
  if (rest.startsWith("null")) return { name: "T_NULL", at };
  if (numberPattern.test(rest)) return { name: "T_NUMBER", at };
  return { name: /^[-+\d]/.test(first) ? "invalid number" : "invalid token", at };
}
