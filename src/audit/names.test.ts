// Goal: a user's name is readable in the audit log, and cannot be mistaken for another one.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { loggedName, nameInLine } from "./names.ts";

const bytesOf = (text: string): string => Buffer.from(text).toString("latin1");

test("names: text stays text, in new lines and in those of earlier versions", () => {
  for (const name of ["ann", "ünï", "Жанна", "日本", "🙂", "CORP\\ann"]) {
    expect(loggedName(bytesOf(name))).toBe(name);
    expect([nameInLine(name), nameInLine(bytesOf(name))]).toEqual([name, name]);
  }
});

test("names: other bytes, invisible characters and look-alikes are escaped", () => {
  const names = ["a\xff", "a\\xff", bytesOf("ü\u202e"), bytesOf("Ã¼"), "\xed\xa0\x80"];
  expect(names.map(loggedName)).toEqual([
    "a\\xff",
    "a\\x5cxff",
    "ü\\xe2\\x80\\xae",
    "\\xc3\\x83\\xc2\\xbc",
    "\\xed\\xa0\\x80",
  ]);
});

test("names: the bytes of every name can be recovered from its line", async () => {
  const unit = fc.constantFrom(..."\\xf5c\xc3\x83\xc2\xbc\xe2\x80\xae\xff");
  await fc.assert(
    fc.property(fc.string({ unit }), (name) => {
      const read = bytesOf(nameInLine(loggedName(name)));
      const byteOf = (_: string, hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
      expect(read.replace(/\\x([0-9a-f]{2})/g, byteOf)).toBe(name);
    }),
  );
});
