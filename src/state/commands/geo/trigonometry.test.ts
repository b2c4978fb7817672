// Goal: the functions are as exact as those of C, and give the same bits on every replica.
// Method: compare with the functions of JavaScript, which are off by less than one unit in the last
// place, and with fixed results.
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { arcsine, cosine, sine } from "./trigonometry.ts";

/** True if the numbers are equal or neighbours. */
function near(one: number, other: number): boolean {
  return Math.abs(one - other) <= Math.max(Math.abs(one) * 2 ** -52, 5e-324);
}

test("trigonometry: results are next to those of JavaScript", { tags: "slow" }, () => {
  const random = chooser(9);
  for (let n = 0; n < 50_000; n++) {
    const angle = (random() * 2 - 1) * (n % 2 === 0 ? Math.PI : 0.001);
    const ratio = n % 2 === 0 ? random() : random() * 0.001;
    expect(near(sine(angle), Math.sin(angle)), `sine ${angle}`).toBe(true);
    expect(near(cosine(angle), Math.cos(angle)), `cosine ${angle}`).toBe(true);
    expect(near(arcsine(ratio), Math.asin(ratio)), `arcsine ${ratio}`).toBe(true);
  }
});

test("trigonometry: the bits of the results never change", () => {
  const sums = [0, 0, 0];
  for (let n = 1; n <= 1000; n++) {
    sums[0] += sine(n / 320);
    sums[1] += cosine(n / 320);
    sums[2] += arcsine(n / 1000);
  }
  expect(sums).toEqual([639.9637255746838, 4.309470020043921, 571.5909386745456]);
});

test("trigonometry: ends of the ranges", () => {
  expect([sine(0), arcsine(0), cosine(0)]).toEqual([0, 0, 1]);
  expect(arcsine(1)).toBe(Math.PI / 2);
  expect(sine(Math.PI)).toBe(1.2246467991473532e-16);
});
