// Goal: doubles are printed as by Redis, so that clients read back the same number.
import { expect, test } from "vitest";
import { chooser } from "../platform/testing/chooser.ts";
import { formatDouble, formatLongDigits } from "./numbers.ts";

test("numbers: like %.17g of C", () => {
  const printed: [number, string][] = [
    [0, "0"],
    [-0, "-0"],
    [1.5, "1.5"],
    [0.1, "0.10000000000000001"],
    [-0.0001, "-0.0001"],
    [0.00001, "1.0000000000000001e-05"],
    [1234567.1, "1234567.1000000001"],
    [99999.5, "99999.5"],
    [100000.5, "100000.5"],
    [1e15, "1000000000000000"],
    [1e16, "10000000000000000"],
    [1e17, "1e+17"],
    [-1.5e300, "-1.5000000000000001e+300"],
    [5e-324, "4.9406564584124654e-324"],
    [Infinity, "inf"],
    [-Infinity, "-inf"],
    [Number.NaN, "nan"],
  ];
  for (const [number, text] of printed) expect(formatLongDigits(number)).toBe(text);
});

test("numbers: halfway between two numbers of 17 digits, the even one is printed", () => {
  expect(formatLongDigits(900_719_925_474_097 / 8)).toBe("112589990684262.12");
  expect(formatLongDigits(900_719_925_474_099 / 8)).toBe("112589990684262.38");
  expect(formatLongDigits(2 ** -25)).toBe("2.9802322387695312e-08");
});

test("numbers: the text is read back as the same number", { tags: "slow" }, () => {
  const random = chooser(4);
  const view = new DataView(new ArrayBuffer(8));
  for (let n = 0; n < 20_000; n++) {
    view.setUint32(0, random() * 2 ** 32);
    view.setUint32(4, random() * 2 ** 32);
    const numbers = [view.getFloat64(0), random() * 1e6, Math.floor(random() * 1e9) / 1024];
    for (const number of numbers)
      expect(Number(formatDouble(number).replace("nan", "NaN"))).toBe(number);
  }
});
