// Goal: a search finds what its text says, and the page reads a pattern as the node does.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { matcherOf } from "../../console/pages/data/filter.ts";
import { globMatches } from "../../src/state/commands/glob.ts";

const texts = (signs: string) => fc.string({ unit: fc.constantFrom(...signs), maxLength: 8 });
const nodeFinds = (pattern: string, name: string): boolean =>
  globMatches(Buffer.from(pattern, "latin1"), Buffer.from(name, "latin1"));

test("filter: a literal text finds the names that contain it as typed or as shown", () => {
  const found = (text: string, ...names: string[]) => {
    const { pattern, fits } = matcherOf({ text, isPattern: false }, "start");
    return names.filter((name) => nodeFinds(pattern, name) && fits(name));
  };
  expect(found("form[1]", "form[1]", "form1", "form[1]a")).toEqual(["form[1]", "form[1]a"]);
  expect(found("a?*", "a?*", "ab*", "a?b")).toEqual(["a?*"]);
  expect(found("App\\routes", "App\\routes:1", "App\\Models")).toEqual(["App\\routes:1"]);
  expect(found("raw:\\xff", "raw:\xff\0", "raw:\xfe")).toEqual(["raw:\xff\0"]);
  expect(found("a\\\\b", "a\\b", "ab")).toEqual(["a\\b"]);
  expect(found("ü", "\xc3\xbc", "\xfc")).toEqual(["\xc3\xbc"]);
});

test("filter: a pattern takes escapes, which never become wildcards", () => {
  const { pattern } = matcherOf({ text: "\\xff\\x2a\\n\\\\\\?*", isPattern: true }, "start");
  expect(pattern).toBe("\xff\\*\n\\\\\\?*");
});

test("filter: the page and the node agree on what a pattern matches", async () => {
  const agree = (text: string, name: string) => {
    const { pattern, fits } = matcherOf({ text: `${text}*`, isPattern: true }, "start");
    expect(fits(`${name}a`)).toBe(nodeFinds(pattern, `${name}a`));
  };
  await fc.assert(fc.property(texts("ab**?[]^-\\"), texts("abc-]\\"), agree), { numRuns: 5000 });
});
