// Goal: patterns match the same text as in Redis, and no pattern takes exponential time.
import fc from "fast-check";
import { expect, test } from "vitest";
import { globMatches } from "./glob.ts";

const matches = (pattern: string, text: string): boolean =>
  globMatches(Buffer.from(pattern, "latin1"), Buffer.from(text, "latin1"));

test.each<[string, string, boolean]>([
  ["*", "", false],
  ["", "", true],
  ["*", "anything", true],
  ["h?llo", "hello", true],
  ["h?llo", "hllo", false],
  ["h*llo", "heeeello", true],
  ["h[ae]llo", "hallo", true],
  ["h[ae]llo", "hillo", false],
  ["h[^e]llo", "hallo", true],
  ["h[^e]llo", "hello", false],
  ["h[a-c]llo", "hbllo", true],
  ["h[c-a]llo", "hbllo", true],
  ["h\\*llo", "h*llo", true],
  ["h\\*llo", "hello", false],
  ["[\\]]", "]", true],
  ["[]", "a", false],
  ["[^]", "a", true],
  ["a[bc", "ab", true],
  ["a[b-", "a-", true],
  ["a\\", "a\\", true],
  ["a**b", "ab", true],
  ["ab***", "ab", true],
  ["*b*d", "abcd", true],
  ["*bd", "abcd", false],
  ["Hello", "hello", false],
  // Bytes above 127 are negative characters: the range from z to 255 is -1..122.
  ["[z-\xff]", "a", true],
  ["[z-\xff]", "\x80", false],
  ["\x00*", "\x00\xff", true],
])("glob: %j on %j is %j", (pattern, text, expected) => {
  expect(matches(pattern, text)).toBe(expected);
});

test("glob: a pattern without wildcards matches only itself", () => {
  const plain = fc.string({ unit: fc.constantFrom(..."abcXYZ019 .:{}") });
  fc.assert(fc.property(plain, plain, (a, b) => matches(a, b) === (a === b)));
});

test("glob: a star matches any text", () => {
  const text = fc.string({ unit: fc.constantFrom(..."ab") });
  fc.assert(
    fc.property(text, text, text, (a, b, c) => matches(`${a}*${c}`, a + b + c) || a + b + c === a),
  );
});

test("glob: many stars without a match do not take exponential time", () => {
  expect(matches(`${"a*".repeat(60)}b`, "a".repeat(5000))).toBe(false);
});

test("glob: more than 1000 nested stars match nothing", () => {
  expect(matches("*a".repeat(1000), "a".repeat(1000))).toBe(true);
  expect(matches("*a".repeat(1002), "a".repeat(1002))).toBe(false);
});

test("glob: outside of a budget, a match takes linear time or is a mismatch", () => {
  const text = "a".repeat(200_000);
  expect(matches(`*${text.slice(100_000)}b`, `${text}b`)).toBe(false);
  expect(matches(`*[${"c".repeat(100_000)}b]`, `${text}b`)).toBe(false);
  expect(matches("*aaaaaaaab", `${text}b`)).toBe(true);
});
