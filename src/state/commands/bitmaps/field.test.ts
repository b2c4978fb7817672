// Goal: BITFIELD handles overflow as Redis does, also near the ends of int64.
import { expect, test } from "vitest";
import { digestOf } from "../../../platform/testing/digest.ts";
import { fitField } from "./field.ts";

const int64Min = -(2n ** 63n);
const modes = ["wrap", "sat", "fail"] as const;

test.each<[string, bigint, bigint, (bigint | null)[]]>([
  ["u8", 250n, 5n, [255n, 255n, 255n]],
  ["u8", 250n, 6n, [0n, 255n, null]],
  ["u8", 0n, -1n, [255n, 0n, null]],
  ["u8", -2n, 0n, [254n, 255n, null]],
  ["i8", -129n, 0n, [127n, -128n, null]],
  ["i8", int64Min + 127n, 0n, [127n, 127n, null]],
  ["i8", int64Min + 128n, 0n, [-128n, -128n, null]],
  ["i64", -1n, int64Min, [-int64Min - 1n, int64Min, null]],
])("field: %s with %s + %s", (name, value, increment, results) => {
  const type = { signed: name.startsWith("i"), bits: Number(name.slice(1)) };
  expect(modes.map((mode) => fitField(type, value, increment, mode))).toEqual(results);
});

test("field: the results are frozen", () => {
  const digest = digestOf(3000, ({ below, oneOf }) => {
    const signed = below(2) === 0;
    const bits = 1 + below(signed ? 64 : 63);
    const power = (): bigint => oneOf([-1n, 0n, 1n]) << BigInt(oneOf([bits - 1, bits, 63]));
    const number = (): bigint => BigInt.asIntN(64, power() + power() + BigInt(below(3) - 1));
    const old = signed ? BigInt.asIntN(bits, number()) : BigInt.asUintN(bits, number());
    const [value, increment] = below(2) === 0 ? [number(), 0n] : [old, number()];
    return modes.map((mode) => fitField({ signed, bits }, value, increment, mode));
  });
  expect(digest).toBe("f0aa290e596a66c8");
});
