/**
 * Sine, cosine and arcsine from additions and multiplications only. Their results decide which
 * members GEOSEARCHSTORE stores, so they must be the same on every replica. JavaScript's own
 * functions may differ between versions and CPUs. Errors stay below 0.55 units in the last place,
 * so distances almost always match Redis's.
 * @module
 */

/** Splits a double into two halves of 26 bits. */
const splitter = 2 ** 27 + 1;
/** pi / 2 in three parts. The first two have 33 bits, so their multiples are exact. */
const halfPi1 = 1.5707963267341256;
const halfPi2 = 6.077100506303966e-11;
const halfPi3 = 2.0222662487959506e-21;
const halfPi = 1.5707963267948966;
const halfPiRest = 6.123233995736766e-17;

/** The rounding error of `product`, which is one * other. */
function productError(one: number, other: number, product: number): number {
  const oneHigh = upperHalf(one);
  const otherHigh = upperHalf(other);
  const oneLow = one - oneHigh;
  const otherLow = other - otherHigh;
  return (
    oneHigh * otherHigh - product + oneHigh * otherLow + oneLow * otherHigh + oneLow * otherLow
  );
}

function upperHalf(value: number): number {
  const scaled = value * splitter;
  return scaled - (scaled - value);
}

const squareError = (value: number, square: number): number => productError(value, value, square);

/** The rounding error of the last `sineNear`. */
let sineRest = 0;
/** The same for the last `arcsineNear`. */
let arcRest = 0;

/** Sine of x + rest, for |x| up to pi / 4. */
function sineNear(x: number, rest: number): number {
  const z = x * x;
  let tail = -1 / 121645100408832000;
  tail = 1 / 355687428096000 + z * tail;
  tail = -1 / 1307674368000 + z * tail;
  tail = 1 / 6227020800 + z * tail;
  tail = -1 / 39916800 + z * tail;
  tail = 1 / 362880 + z * tail;
  tail = -1 / 5040 + z * tail;
  tail = 1 / 120 + z * tail;
  // x^3 / 6 in two parts, because it is the largest term after x.
  const cube = x * z;
  const cubeRest = productError(x, z, cube) + x * squareError(x, z);
  const sixth = cube / 6;
  const sixthRest = (cube - sixth * 6 + cubeRest) / 6;
  const small = cube * z * tail - sixthRest + rest * (1 - z / 2);
  const sum = x - sixth;
  const lost = x - sum - sixth + small;
  const sine = sum + lost;
  sineRest = sum - sine + lost;
  return sine;
}

/** Cosine of x + rest, for |x| up to pi / 4. */
function cosineNear(x: number, rest: number): number {
  const z = x * x;
  let tail = 1 / 2432902008176640000;
  tail = -1 / 6402373705728000 + z * tail;
  tail = 1 / 20922789888000 + z * tail;
  tail = -1 / 87178291200 + z * tail;
  tail = 1 / 479001600 + z * tail;
  tail = -1 / 3628800 + z * tail;
  tail = 1 / 40320 + z * tail;
  tail = -1 / 720 + z * tail;
  tail = 1 / 24 + z * tail;
  const half = z / 2;
  const sum = 1 - half;
  const lost = 1 - sum - half - squareError(x, z) / 2;
  return sum + (lost + z * z * tail - x * rest);
}

/** Sine of `value` plus `quarters` right angles. */
function sineFrom(value: number, quarters: number): number {
  const turns = Math.round(value / halfPi);
  const near = value - turns * halfPi1;
  const x = near - turns * halfPi2;
  const rest = near - x - turns * halfPi2 - turns * halfPi3;
  const quadrant = (turns + quarters) & 3;
  const size = quadrant % 2 === 0 ? sineNear(x, rest) : cosineNear(x, rest);
  return quadrant < 2 ? size : -size;
}

/** @param value - In radians, up to a few turns. */
export const sine = (value: number): number => sineFrom(value, 0);
export const cosine = (value: number): number => sineFrom(value, 1);

/** Arcsine of value + rest, for a value from 0 to 0.75. */
function arcsineNear(value: number, rest: number): number {
  const z = value * value;
  let angle = value * (1 + z * (1 / 6 + z * (3 / 40 + z * (15 / 336 + (z * 105) / 3456))));
  for (let step = 0; step < 3; step++) {
    const found = sineNear(angle, 0);
    const change = (value - found - sineRest + rest) / cosineNear(angle, 0);
    const next = angle + change;
    arcRest = angle - next + change;
    angle = next;
  }
  return angle;
}

/** @param value - From 0 to 1. */
export function arcsine(value: number): number {
  if (value <= 0.7) return arcsineNear(value, 0);
  // asin(x) = pi / 2 - 2 asin(sqrt((1 - x) / 2))
  const half = (1 - value) / 2;
  const root = Math.sqrt(half);
  const square = root * root;
  const rootRest = root === 0 ? 0 : (half - square - squareError(root, square)) / (2 * root);
  const angle = 2 * arcsineNear(root, rootRest);
  const result = halfPi - angle;
  return result + (halfPi - result - angle + halfPiRest - 2 * arcRest);
}
