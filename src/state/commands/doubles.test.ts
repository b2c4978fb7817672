// Goal: scores are read as strtod of C reads them, whichever function parses them.
import { expect, test } from "vitest";
import { chooser } from "../../platform/testing/chooser.ts";
import { doubleOf, parseDouble, shortDouble } from "./doubles.ts";

const short = (text: string): number => shortDouble(Buffer.from(text), 0, text.length);

test("doubles: short numbers are read exactly", () => {
  const random = chooser(3);
  for (let n = 0; n < 20_000; n++) {
    const digits = Math.floor(random() * 10 ** (1 + Math.floor(random() * 15))).toString();
    const point = Math.floor(random() * (digits.length + 1));
    const text = `${random() < 0.5 ? "-" : ""}${digits.slice(0, point)}.${digits.slice(point)}`;
    expect(short(text), text).toBe(Number(text));
  }
  expect(short("-0")).toBe(-0);
  expect(short("007")).toBe(7);
});

test("doubles: other text is left to the complete parser", () => {
  for (const text of [
    "",
    "-",
    ".",
    "-.",
    "1.2.3",
    "+1",
    "1e5",
    " 1",
    "1 ",
    "1234567890123456",
    "x",
  ])
    expect(short(text), text).toBe(Number.NaN);
});

test("doubles: hexadecimal numbers are rounded once, to the even neighbour", () => {
  expect(doubleOf("0x1.8p1")).toBe(3);
  expect(doubleOf("-0Xff")).toBe(-255);
  expect(doubleOf("0x1.00000000000008p0")).toBe(1);
  expect(doubleOf("0x1.00000000000008000000001p0")).toBe(1 + 2 ** -52);
  expect(doubleOf("0x1.00000000000018p0")).toBe(1 + 2 ** -51);
  expect(doubleOf("0x1p-1074")).toBe(5e-324);
  expect(doubleOf("0x1.8p-1074")).toBe(1e-323);
  expect(doubleOf("0x1p-1075")).toBe(0);
  expect(doubleOf("0x1p99999999999")).toBe(Infinity);
  expect(doubleOf("0x1p-99999999999")).toBe(0);
  for (const text of ["0x", "0x.", "0xg", "0x1p", "x1"])
    expect(doubleOf(text), text).toBe(Number.NaN);
});

test("doubles: a number beyond the range is refused, infinity and zero are not", () => {
  for (const text of ["1e309", "-1e309", "1e-400", "0x1p1024", "0x1p-1080", "nan", "", "1,5"])
    expect(parseDouble(text), text).toBeNull();
  const valid: [string, number][] = [
    ["inf", Infinity],
    ["-Infinity", -Infinity],
    ["0e-400", 0],
    ["0x0p-2000", 0],
    ["5e-324", 5e-324],
    ["+.5e1", 5],
  ];
  for (const [text, number] of valid) expect(parseDouble(text), text).toBe(number);
});
