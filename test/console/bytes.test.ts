// Goal: no display format in the console changes a byte, and no name can hide or reorder text.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  escaped,
  formatOf,
  formats,
  linesMax,
  mayWrap,
  quoted,
  unescaped,
  utf8,
  wordsOf,
} from "../../console/pages/data/bytes.ts";
import { treeRows } from "../../console/pages/data/tree.ts";

const pieces = fc.oneof(
  fc.string({ unit: "binary", maxLength: 3 }).map(utf8),
  fc.nat(255).map((byte) => String.fromCharCode(byte)),
  fc.constantFrom("\\", "\\x41", "\\n", "\r\n", '"', "'", " ", "\xed\xa0\x80", "\xe0\x80\x80"),
  fc.constantFrom("\ufeff", "\u202e", "\u200b", "\u00a0", "\ufffd").map(utf8),
);
const anyBytes = fc.oneof(
  fc.array(pieces).map((parts) => parts.join("")),
  fc.tuple(fc.jsonValue(), fc.nat(2)).map(([one, gap]) => utf8(JSON.stringify([one], null, gap))),
);

test("console: each format gives back the bytes that it shows", async () => {
  const property = fc.property(anyBytes, (bytes) => {
    for (const format of formats.filter((one) => one.shows(bytes))) {
      expect(format.show(bytes)).not.toContain("\r");
      expect(format.read(format.show(bytes), bytes)).toBe(bytes);
    }
    expect(escaped(bytes)).not.toMatch(/[\p{C}\u00a0]/u);
    expect(wordsOf(` set ${quoted(bytes)}  'a\\'b' `)).toEqual(["set", bytes, "a'b"]);
  });
  await fc.assert(property, { seed: 1, numRuns: 1000 });
  for (const line of ['get "a', "get 'a'b"]) expect(() => wordsOf(line)).toThrow("quote");
});

test("console: no text becomes so many lines that the browser stops", () => {
  const many = 3 * linesMax;
  for (const bytes of ["[".repeat(many) + "]".repeat(many), `[${"\n".repeat(many)}]`]) {
    const format = formatOf(bytes);
    expect(format.show(bytes).split("\n").length).toBeLessThanOrEqual(linesMax);
    expect(format.read(format.show(bytes), bytes)).toBe(bytes);
  }
});

test("console: marks do not pile up on a letter", () => {
  const bytes = utf8(`a${"\u0301".repeat(1000)}`);
  const format = formatOf(bytes);
  expect(format.show(bytes) + escaped(bytes)).not.toContain("\u0301");
  expect(unescaped(escaped(bytes))).toBe(bytes);
  expect(escaped(utf8("e\u0301 हिंदी"))).toBe("e\u0301 हिंदी");
});

test("console: only a very long word of joined letters is not wrapped", () => {
  const texts = ["x", "字", "\u0628 ", "\u0628"].map((piece) => piece.repeat(30_000));
  expect(texts.map(mayWrap)).toEqual([true, true, true, false]);
});

test("console: the tree has a bounded depth and width, and each key has one row", () => {
  const names = ["", ":", "a", "a:", "a::b", "a:b", ":".repeat(10_000)];
  const open = { has: () => true, get: () => 100 } as unknown as Map<string, number>;
  const rows = treeRows(names, open, false);
  const keys = rows.filter(({ kind }) => kind === "key").map(({ path }) => path);
  expect(keys.sort()).toEqual(names.sort());
  expect(rows.length).toBeLessThan(30);
  const many = Array.from({ length: 250 }, (_, n) => `k${n}`);
  expect(treeRows(many, new Map(), false).slice(100)).toMatchObject([{ kind: "more", count: 150 }]);
});
