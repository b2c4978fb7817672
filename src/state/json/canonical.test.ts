// Goal: the parser accepts exactly the valid JSON texts, and keeps their meaning and their numbers.
// Method: compare with JSON.parse on random texts and their mutations, and pin the special cases.
// @module-tag slow
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { Budget } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { canonicalText } from "./canonical.ts";
import { wholeOf } from "./text.ts";
import { doubleText, elementsOf, numbersInto, quoted, stringLength, stringOf } from "./values.ts";

const runs = { numRuns: sized(300, 20_000) };
const canonical = (text: string | Buffer): string =>
  canonicalText(Buffer.from(text), new Budget()).toString();
const anyString = fc.string({ unit: "binary" });
const anyValue = fc.jsonValue({ stringUnit: "binary" });

test("canonical: white space and escapes do not change the result, a fixed point", async () => {
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const property = fc.property(anyValue, (value) => {
    const text = canonical(JSON.stringify(value));
    expect(JSON.stringify(JSON.parse(text))).toBe(JSON.stringify(value));
    expect(canonical(JSON.stringify(value, null, "\t").replace(/[^\0-~]/g, escaped))).toBe(text);
    expect(canonical(text)).toBe(text);
  });
  await fc.assert(property, runs);
});

test("canonical: a changed text is refused if and only if JSON.parse refuses it", () => {
  const sample = '{"a":[1,-2.50,0,3e2,true,null],"b\\n":{"c":"x\\u00e9","c":false},"d":[]}';
  const accepts = (parse: () => unknown, kind: new (text: string) => Error): boolean => {
    try {
      return parse() !== undefined;
    } catch (error) {
      if (error instanceof kind) return false;
      throw error;
    }
  };
  for (let at = 0; at <= sample.length; at++) {
    const head = sample.slice(0, at);
    const tail = sample.slice(at);
    const changes = [...' ,:"\\[]{}0-.eE+u\0\f', ""].map((by) => head + by + tail.slice(1));
    for (const text of [head, ...changes]) {
      const isValid = accepts(() => JSON.parse(text), SyntaxError);
      expect([text, accepts(() => canonical(text), CommandError)]).toEqual([text, isValid]);
      if (isValid) expect(JSON.parse(canonical(text))).toEqual(JSON.parse(text));
    }
  }
});

test("canonical: the shortcut for short decimals agrees with converting them", async () => {
  const decimal = fc.stringMatching(/^-?(0|[1-9]\d{0,15})\.0{0,7}\d{1,16}$/);
  const property = fc.property(decimal, (text) => canonical(text) === doubleText(Number(text)));
  await fc.assert(property, { numRuns: 5 * runs.numRuns });
});

test("canonical: strings are decoded, measured and quoted again without loss", async () => {
  const property = fc.property(anyString, (string) => {
    const text = Buffer.from(canonical(JSON.stringify(string)));
    expect(stringOf(text, wholeOf(text)).toString()).toBe(string);
    expect(stringLength(text, wholeOf(text))).toBe(Buffer.byteLength(string));
    expect(quoted(Buffer.from(string))).toEqual(text);
  });
  await fc.assert(property, runs);
});

test("canonical: a repeated name keeps its first position and its last value, at any size", () => {
  const members = Array.from({ length: 30 }, (_, n) => `"${"n".repeat(70)}${n % 12}":${n}`);
  const text = `{${members},"\\u0061":{"b":1,"b":2},"a":{"b":3,"c":4,"b":5}}`;
  expect(canonical(text)).toBe(JSON.stringify(JSON.parse(text)));
});

test.each([
  ["", "EOF while parsing a value at line 1 column 0"],
  ["secret", "expected value at line 1 column 1"],
  ['{\n"a" 1}', "expected `:` at line 2 column 5"],
  ["{a:1}", "key must be a string at line 1 column 2"],
  ["[1 2]", "expected `,` or `]` at line 1 column 4"],
  ["1 1", "trailing characters at line 1 column 3"],
  ["-inf", "invalid number at line 1 column 2"],
  ['"\\udc00"', "lone leading surrogate in hex escape at line 1 column 7"],
  ["[".repeat(128), "recursion limit exceeded at line 1 column 128"],
  [Buffer.from('"\xff"', "latin1"), "ERR Couldn't parse as UTF-8 string"],
])("canonical: the error for %s has the position, and none of the text", (text, message) => {
  expect(() => canonical(text)).toThrow(new CommandError(message));
});

test("values: only an array of the right number of numbers is a vector", () => {
  const into = new Float64Array(2);
  const read = (text: string) => numbersInto(Buffer.from(text), wholeOf(Buffer.from(text)), into);
  expect(["[]", "[1]", "[1,2,3]", '[1,"2"]', "[[1,2]]", '"12"'].filter(read)).toEqual([]);
  expect([read("[-1.5,2e-7]"), ...into]).toEqual([true, -1.5, 2e-7]);
});

test("values: elements end at their own commas and brackets, not at those in strings", () => {
  const elements = ['"],\\""', '{"a":[1,2]}', "[]", "1"];
  const text = Buffer.from(`[${elements}]`);
  const found = elementsOf(text, wholeOf(text), new Budget());
  expect(found.map(({ start, end }) => text.toString("utf8", start, end))).toEqual(elements);
});
