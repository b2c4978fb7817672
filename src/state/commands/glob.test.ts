// Goal: patterns match the same text as in Redis, and no pattern takes exponential time.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { digestOf } from "../../platform/testing/digest.ts";
import { Budget, commandPrice } from "../keyspace/budget.ts";
import { globMatches, paidMatch } from "./glob.ts";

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

test("glob: a pattern without wildcards matches only itself", async () => {
  const plain = fc.string({ unit: fc.constantFrom(..."abcXYZ019 .:{}") });
  await fc.assert(fc.property(plain, plain, (a, b) => matches(a, b) === (a === b)));
});

test("glob: a star matches any text", async () => {
  const text = fc.string({ unit: fc.constantFrom(..."ab") });
  await fc.assert(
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

test.each<[string, string, number]>([
  ["*", "", 0],
  ["ab", "a", 1],
  ["a**", "a", 3],
  ["a**", "ab", 4],
  ["*ab", "aaa", 7],
  ["*aa*b", "baa", 7],
  ["[abc", "a", 5],
  ["[a-]", "]", 3],
  ["[\\a-c]", "b", 5],
])("glob: %j on %j takes %i steps", (pattern, text, steps) => {
  const meter = { steps: 0 };
  globMatches(Buffer.from(pattern), Buffer.from(text), meter);
  expect(meter.steps).toBe(commandPrice.globMatch + steps);
});

test("glob: the segment after the 1001st run of stars is not tested", () => {
  const meter = { steps: 0 };
  expect(globMatches(Buffer.from("*a".repeat(1001)), Buffer.alloc(1001, "a"), meter)).toBe(false);
  expect(meter.steps).toBe(commandPrice.globMatch + 3002);
});

test("glob: results and prices are frozen, also at a limit", () => {
  const digest = digestOf(5000, ({ below, oneOf, text }) => {
    const pattern = Buffer.from(text(oneOf(["aab**?", "ab*?[[]^-\\\xff"]), 9), "latin1");
    const name = Buffer.from(text(oneOf(["aab", "ab]-\\\x80"]), 7), "latin1");
    const meter = { steps: 0 };
    const isMatch = globMatches(pattern, name, meter, below(40) - 2);
    const budget = new Budget();
    budget.allow(below(100));
    try {
      return [isMatch, meter.steps, paidMatch(budget, pattern, name), budget.used];
    } catch {
      return [isMatch, meter.steps, budget.reached?.limit, budget.used];
    }
  });
  expect(digest).toBe("d37e3fbf9408edc6");
});

test.each(["*", "a", "[a"])("glob: a deadline interrupts a long run of %j", (part) => {
  const long = Buffer.alloc(300_000, part.at(-1));
  const budget = new Budget();
  budget.limitTime({ hasPassed: () => true });
  const pattern = Buffer.concat([Buffer.from(part), long]);
  expect(() => paidMatch(budget, pattern, long)).toThrow("READ_TIMED_OUT");
  expect(budget.used).toBe(0);
});
