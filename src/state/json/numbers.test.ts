// Goal: powers and narrow floats are right, although they avoid the platform's own functions.
// Method: compare with exact results, and with the platform to within its own error.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { Budget } from "../keyspace/budget.ts";
import { floatFormats, floatText } from "./floats.ts";
import { power } from "./power.ts";

const runs = { numRuns: sized(300, 20_000) };
const finite = fc.double({ noNaN: true, noDefaultInfinity: true });

test("power: is the nearest double, or as close to Math.pow as that is to the truth", async () => {
  const cases = [
    [390_625, 3, 5.960464477539062e16],
    [4, 0.5, 2],
    [10, 308, 1e308],
    [10, 309, Number.POSITIVE_INFINITY],
    [2, -1074, 5e-324],
    [5e-324, 1, 5e-324],
    [-2, -3, -0.125],
    [-8, 1 / 3, Number.NaN],
    [0, -1, Number.POSITIVE_INFINITY],
    [1, 1e308, 1],
  ];
  expect(cases.map(([base, exponent]) => [base, exponent, power(base, exponent)])).toEqual(cases);
  const exponents = fc.oneof(finite, fc.integer({ min: -9, max: 9 }));
  const property = fc.property(finite, exponents, (base, exponent) => {
    const found = power(base, exponent);
    const expected = base ** exponent;
    const error = Math.abs(found - expected);
    return Object.is(found, expected) || error <= Math.max(Math.abs(expected) * 3e-16, 5e-324);
  });
  await fc.assert(property, runs);
});

test("floats: the text identifies the nearest 32-bit float", async () => {
  const property = fc.property(fc.double({ min: -3e38, max: 3e38, noNaN: true }), (value) => {
    const text = floatText(value, floatFormats.fp32, new Budget());
    return Object.is(Math.fround(Number(text)), Math.fround(value));
  });
  await fc.assert(property, runs);
});

test.each([
  ["fp16", 0.3, "0.3"],
  ["fp16", 2049, "2048.0"],
  ["fp16", 2051, "2052.0"],
  ["fp16", 65_519, "65504.0"],
  ["fp16", 0.015625, "0.015625"],
  ["fp16", -1e-9, "-0.0"],
  ["bf16", Math.PI, "3.14"],
  ["fp32", Math.PI, "3.1415927"],
] as const)("floats: %s stores %d as %s", (name, value, text) => {
  expect(floatText(value, floatFormats[name], new Budget())).toBe(text);
});
