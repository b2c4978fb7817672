// Goal: byte strings of any length get names that are equal exactly for equal bytes, and that V8
// hashes by their content.
import { expect, test } from "vitest";
import { ByteNames } from "./distinct.ts";

test("names: long byte strings that differ anywhere get different short names", () => {
  const names = new ByteNames();
  const all = [0, 15_999, 16_000, 47_999].map((at) => Buffer.alloc(48_000).fill(1, at, at + 1));
  all.push(...[0, 16_000, 16_001, 32_000, 48_000].map((length) => Buffer.alloc(length)));
  const found = all.map((bytes) => names.of(bytes));
  expect(new Set(found).size).toBe(all.length);
  expect(all.map((bytes) => names.of(Buffer.from(bytes)))).toEqual(found);
  expect(Math.max(...found.map(({ length }) => length))).toBeLessThan(16_384);
});
