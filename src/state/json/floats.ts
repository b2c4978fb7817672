/**
 * Floating-point formats narrower than a double. Redis can store an array of numbers in one of them
 * (the FPHA option of JSON.SET), and then prints the shortest digits that identify each element in
 * that format. Here a document stores those digits.
 * @module
 */

import type { Budget } from "../keyspace/budget.ts";
import { jsonPrice } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { TextBuilder } from "./builder.ts";
import { Children, openArray, quote, stringEnd } from "./text.ts";
import { doubleText, numberOf, startsNumber } from "./values.ts";

/** A binary format of IEEE 754. */
export interface FloatFormat {
  readonly name: string;
  readonly fractionBits: number;
  /** The exponent of the largest finite number. */
  readonly exponentMax: number;
  /** The number of decimal digits that identifies any number of this format. */
  readonly digitsMax: number;
}

export const floatFormats = {
  fp16: { name: "FP16", fractionBits: 10, exponentMax: 15, digitsMax: 5 },
  bf16: { name: "BF16", fractionBits: 7, exponentMax: 127, digitsMax: 4 },
  fp32: { name: "FP32", fractionBits: 23, exponentMax: 127, digitsMax: 9 },
  fp64: { name: "FP64", fractionBits: 52, exponentMax: 1023, digitsMax: 17 },
} as const satisfies Record<string, FloatFormat>;

const bits = new DataView(new ArrayBuffer(8));
const doubleBias = 1023;

/** Exact on every platform, which `**` does not promise. @param exponent - -1022 to 1023. */
export function twoToThe(exponent: number): number {
  bits.setUint32(0, (exponent + doubleBias) << 20);
  bits.setUint32(4, 0);
  return bits.getFloat64(0);
}

/** The binary exponent of a normal double. It is -1023 for zero and for subnormal numbers. */
export function exponentOf(value: number): number {
  bits.setFloat64(0, value);
  return ((bits.getUint16(0) >> 4) & 0x7ff) - doubleBias;
}

/** The nearest number of a narrow format, with ties to even. Infinite if it is out of range. */
function rounded(value: number, { fractionBits, exponentMax }: FloatFormat): number {
  const exponent = Math.max(exponentOf(value), 1 - exponentMax);
  const spacing = twoToThe(exponent - fractionBits);
  const exact = Math.abs(value) / spacing;
  const up = Math.round(exact);
  const size = (up - exact === 0.5 && up % 2 === 1 ? up - 1 : up) * spacing;
  return Math.sign(value) * (exponentOf(size) > exponentMax ? Number.POSITIVE_INFINITY : size);
}

/** The canonical text of the nearest number of a format. @throws CommandError; OverBudget */
export function floatText(value: number, format: FloatFormat, budget: Budget): string {
  budget.pay(jsonPrice.conversion);
  const isDouble = format === floatFormats.fp64;
  const nearest = isDouble ? value : rounded(value, format);
  if (!Number.isFinite(nearest)) throw new CommandError(`value out of range for ${format.name}`);
  if (isDouble || nearest === 0) return doubleText(nearest);
  budget.pay(format.digitsMax * jsonPrice.conversion);
  const longest = Number(nearest.toPrecision(format.digitsMax));
  // Redis also chooses a narrow format by itself, for numbers such as 0.015625 that fit exactly.
  if (longest === nearest) return doubleText(nearest);
  for (let digits = 1; digits < format.digitsMax; digits++) {
    const shorter = Number(nearest.toPrecision(digits));
    if (rounded(shorter, format) === nearest) return doubleText(shorter);
  }
  return doubleText(longest);
}

function hasOnlyNumbers(text: Buffer, array: number, budget: Budget): boolean {
  const elements = new Children(text, array, budget);
  while (elements.next()) if (!startsNumber(text[elements.start])) return false;
  return true;
}

/** Rounds the elements of each array that has only numbers. @throws CommandError; OverBudget */
export function withFloatArrays(text: Buffer, format: FloatFormat, budget: Budget): Buffer {
  budget.pay(text.length * jsonPrice.scannedByte);
  const out = new TextBuilder(budget, text.length);
  let copied = 0;
  for (let at = 0; at < text.length; at = text[at] === quote ? stringEnd(text, at) : at + 1) {
    if (text[at] !== openArray || !hasOnlyNumbers(text, at, budget)) continue;
    for (const element = new Children(text, at, budget); element.next();) {
      out.add(text, copied, element.start);
      out.ascii(floatText(numberOf(text, element), format, budget));
      copied = element.end;
    }
  }
  out.add(text, copied);
  return out.finish();
}
