// Goal: sizes, padding and errors of struct's formats never change.
import { expect, test } from "vitest";
import { digestOf } from "../../platform/testing/digest.ts";
import { FormatError, StructFormat } from "./struct-format.ts";

/** Each value as padding, byte order, option and size, and then the error. */
function layoutOf(text: string): string {
  const format = new StructFormat(text);
  const items: string[] = [];
  try {
    for (let at = 0; format.next(at); at += format.padding + format.size)
      items.push(`${format.padding}${format.isLittle ? "<" : ">"}${format.option}${format.size}`);
  } catch (error) {
    if (!(error instanceof FormatError)) throw error;
    items.push(`#${error.argument} ${error.message}`);
  }
  return items.join(" ");
}

test.each([
  ["b >l", "0<b1 0>l8"],
  ["!bdc3s", "0<b1 7<d8 0<c3 0<s0"],
  ["!2bi", "0<b1 1<i4"],
  ["!i3", "2<i3"],
  ["i0c0\0z", "0<c0"],
  ["b2", "0<b1 #1 invalid format option '2'"],
  ["i33", "#0 integral size 33 is larger than limit of 32"],
  ["c2147483648", "#0 integral size overflow"],
  ["!0", "#0 alignment 0 is not a power of 2"],
])("struct: the format %j is %j", (text, layout) => {
  expect(layoutOf(text)).toBe(layout);
});

test("struct: a number ends after 400 digits", () => {
  expect(layoutOf(`c${"0".repeat(399)}57`)).toBe("0<c5 #1 invalid format option '7'");
});

test("struct: the layouts are frozen", () => {
  const parts = [..."bBhHlLTiIfdxcs!!<> 0138", "i3", "I6", "i12", "!16", "c2147483647"];
  expect(digestOf(3000, ({ text }) => layoutOf(text(parts, 8)))).toBe("245993cf4f3566ff");
});
