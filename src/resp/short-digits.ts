/**
 * Computes the digits that Redis prints for a double, using Grisu2 (F. Loitsch, "Printing
 * Floating-Point Numbers Quickly and Accurately with Integers", PLDI 2010). They always parse to
 * the same double. JavaScript's own digits differ for about one number in a thousand, because
 * Grisu2 stays clear of the edges of a double's interval.
 * @module
 */

/** The number digits * 10^exponent. */
interface Decimal {
  readonly digits: string;
  readonly exponent: number;
}

/** 10^decimal is approximately significand * 2^binary. The significand has 64 bits. */
interface Power {
  readonly decimal: number;
  readonly significand: bigint;
  readonly binary: number;
}

const firstPower = -348;
const powerStep = 8;
const powers: Power[] = [];

function powerAt(index: number): Power {
  if (powers[index] !== undefined) return powers[index];
  const decimal = firstPower + index * powerStep;
  const whole = 10n ** BigInt(Math.abs(decimal));
  const bits = whole.toString(2).length;
  const binary = decimal < 0 ? -bits - 63 : bits - 64;
  const doubled = decimal < 0 ? (2n << BigInt(-binary)) / whole : (whole * 2n) >> BigInt(binary);
  powers[index] = { decimal, significand: (doubled + 1n) >> 1n, binary };
  return powers[index];
}

/**
 * A power that leaves 32 to 60 bits after the binary point of a 64-bit number with this exponent.
 */
function powerFor(binary: number): Power {
  let index = Math.trunc((Math.trunc(-(binary + 87) * Math.LOG10E * Math.LN2) - firstPower) / 8);
  while (binary + powerAt(index).binary + 64 < -60) index++;
  while (binary + powerAt(index).binary + 64 > -32) index--;
  return powerAt(index);
}

const view = new DataView(new ArrayBuffer(8));
const word = 2 ** 32;
const half = 1n << 63n;

/** @param n - Finite and positive. */
export function shortDigits(n: number): Decimal {
  view.setFloat64(0, n);
  const biased = view.getUint32(0) >>> 20;
  const fraction = (view.getUint32(0) & 0xf_ffff) * word + view.getUint32(4);
  const significand = biased === 0 ? fraction : fraction + 2 ** 52;
  const shift = biased === 0 ? 64 - significand.toString(2).length : 11;
  const binary = Math.max(biased, 1) - 1075 - shift;
  const power = powerFor(binary);
  // The double's neighbours are twice as far away as these edges.
  const product = (BigInt(significand) * power.significand) << BigInt(shift);
  const above = power.significand << BigInt(shift - 1);
  const below = significand === 2 ** 52 ? above >> 1n : above;
  const upper = ((product + above + half) >> 64n) - 1n;
  const width = Number(upper - ((product - below + half) >> 64n) - 1n);
  const distance = Number(upper - ((product + half) >> 64n));
  view.setBigUint64(0, upper);
  const found = digitsOfUpper(-(binary + power.binary + 64), width, distance);
  return { digits: found.digits, exponent: found.exponent - power.decimal };
}

/**
 * Generates digits of the upper edge in `view` until the remainder is within the interval.
 * @param bits - Number of bits after the binary point.
 * @param width - Width of the interval, in units of the last bit.
 * @param distance - Distance from the double to the upper edge, in the same units.
 */
function digitsOfUpper(bits: number, width: number, distance: number): Decimal {
  const highOne = 1 << (bits - 32);
  const one = (1 << (bits - 32)) * word;
  const whole = view.getUint32(0) >>> (bits - 32);
  let high = view.getUint32(0) % highOne;
  let low = view.getUint32(4);
  for (let exponent = 9, unit = 1e9; exponent >= 0; exponent--, unit /= 10) {
    const rest = (whole % unit) * one + high * word + low;
    if (rest > width) continue;
    const kept = Math.floor(whole / unit) - stepsDown(rest, unit * one, width, distance);
    return { digits: String(kept), exponent };
  }
  let digits = String(whole);
  for (let exponent = -1, scale = 10; ; exponent--, scale *= 10) {
    const carry = Math.floor((low * 10) / word);
    low = low * 10 - carry * word;
    high = high * 10 + carry;
    const digit = Math.floor(high / highOne);
    high -= digit * highOne;
    const rest = high * word + low;
    if (rest < width * scale) {
      const last = digit - stepsDown(rest, one, width * scale, distance * scale);
      return { digits: digits + last, exponent };
    }
    digits += digit;
  }
}

/** The amount by which the last digit must be reduced to get closest to the double. */
function stepsDown(rest: number, unit: number, width: number, distance: number): number {
  let steps = 0;
  for (let at = rest; at < distance && width - at >= unit; at += unit, steps++)
    if (at + unit >= distance && distance - at <= at + unit - distance) break;
  return steps;
}
