/**
 * The floats used by INCRBYFLOAT: the x87 extended format (64-bit significand, exponents to 16384),
 * which is Redis's `long double` on x86-64, in exact integer arithmetic. Results must match Redis's
 * and be the same on every replica and CPU, so native floats are not used. Each operation rounds
 * once, to nearest, ties to even (IEEE 754).
 * @module
 */

/** significand * 2^exponent. The significand has at most 64 bits. */
export interface LongDouble {
  readonly negative: boolean;
  readonly significand: bigint;
  readonly exponent: number;
  readonly infinite: boolean;
}

const precision = 64;
/** Exponent of the last bit of the smallest denormal. */
const exponentMin = -16445;
const exponentMax = 16384;
/** Redis's MAX_LONG_DOUBLE_CHARS. Longer text is not parsed as a number. */
export const textMax = 5 * 1024;
/** Beyond these powers of ten every number is infinite or zero. */
const decimalMax = 5000;
const decimalMin = -5000;

const decimalPattern = /^([+-]?)(\d*)(?:\.(\d*))?(?:[eE]([+-]?\d+))?$/;
export const hexPattern = /^([+-]?)0[xX]([0-9a-fA-F]*)(?:\.([0-9a-fA-F]*))?(?:[pP]([+-]?\d+))?$/;
export const infinitePattern = /^([+-]?)inf(?:inity)?$/i;

export const longDoubleZero: LongDouble = {
  negative: false,
  significand: 0n,
  exponent: 0,
  infinite: false,
};

export function bitLength(value: bigint): number {
  if (value === 0n) return 0;
  const hex = value.toString(16);
  return (hex.length - 1) * 4 + (32 - Math.clz32(Number.parseInt(hex[0], 16)));
}

/** Divides by 2^bits. Rounds to nearest, ties to even. */
export function roundShift(value: bigint, bits: number): bigint {
  if (bits <= 0) return value << BigInt(-bits);
  const shift = BigInt(bits);
  const quotient = value >> shift;
  const rest = value - (quotient << shift);
  const half = 1n << (shift - 1n);
  return rest > half || (rest === half && (quotient & 1n) === 1n) ? quotient + 1n : quotient;
}

/** Rounds value * 2^exponent to the format. `value` must not be negative. */
function round(negative: boolean, value: bigint, exponent: number): LongDouble {
  const drop = Math.max(bitLength(value) - precision, exponentMin - exponent);
  const exact = drop <= 0;
  const significand = exact ? value : roundShift(value, drop);
  const scaled = exact ? exponent : exponent + drop;
  const infinite = bitLength(significand) + scaled > exponentMax;
  if (significand === 0n || infinite) return { negative, significand: 0n, exponent: 0, infinite };
  return { negative, significand, exponent: scaled, infinite: false };
}

/** Rounds numerator / denominator to the format. */
function roundRatio(negative: boolean, numerator: bigint, denominator: bigint): LongDouble {
  const shift = precision + 2 - (bitLength(numerator) - bitLength(denominator));
  const scaled = shift >= 0 ? numerator << BigInt(shift) : numerator;
  const divisor = shift >= 0 ? denominator : denominator << BigInt(-shift);
  const quotient = scaled / divisor;
  // The lowest bit represents the remainder: it decides ties and is then rounded away.
  const sticky = quotient * divisor === scaled ? 0n : 1n;
  return round(negative, (quotient << 1n) | sticky, -(shift + 1));
}

function parseDecimal(match: RegExpExecArray): LongDouble | null {
  const [, sign, whole = "", fraction = "", power = "0"] = match;
  if (whole === "" && fraction === "") return null;
  const digits = BigInt(whole + fraction);
  const negative = sign === "-";
  if (digits === 0n) return { ...longDoubleZero, negative };
  const scale = Number(power) - fraction.length;
  const magnitude = digits.toString().length + scale;
  if (magnitude > decimalMax) return { ...longDoubleZero, negative, infinite: true };
  if (magnitude < decimalMin) return null;
  const result =
    scale >= 0
      ? roundRatio(negative, digits * 10n ** BigInt(scale), 1n)
      : roundRatio(negative, digits, 10n ** BigInt(-scale));
  return underflow(result);
}

function parseHex(match: RegExpExecArray): LongDouble | null {
  const [, sign, whole = "", fraction = "", power = "0"] = match;
  if (whole === "" && fraction === "") return null;
  const digits = BigInt(`0x${whole}${fraction}`);
  const negative = sign === "-";
  if (digits === 0n) return { ...longDoubleZero, negative };
  const exponent = Number(power) - 4 * fraction.length;
  if (bitLength(digits) + exponent > exponentMax)
    return { ...longDoubleZero, negative, infinite: true };
  if (bitLength(digits) + exponent < exponentMin - 1) return null;
  return underflow(round(negative, digits, exponent));
}

/**
 * Null for text that rounds to zero. strtold reports a range error for it, and Redis refuses it.
 */
function underflow(value: LongDouble): LongDouble | null {
  return !value.infinite && value.significand === 0n ? null : value;
}

/**
 * Redis's string2ld: decimal or hexadecimal text, inf, infinity; no spaces.
 * @param text - One character per byte.
 * @returns null for anything else, including NaN, overflow and underflow.
 */
export function parseLongDouble(text: string): LongDouble | null {
  if (text.length === 0 || text.length >= textMax) return null;
  const infinite = infinitePattern.exec(text);
  if (infinite) return { ...longDoubleZero, negative: infinite[1] === "-", infinite: true };
  const hex = hexPattern.exec(text);
  const decimal = hex ? null : decimalPattern.exec(text);
  const value = hex ? parseHex(hex) : decimal ? parseDecimal(decimal) : null;
  return value?.infinite ? null : value;
}

/** The same for bytes. Text that is too long is not converted to a string. */
export function longDoubleIn(bytes: Buffer): LongDouble | null {
  return bytes.length < textMax ? parseLongDouble(bytes.toString("latin1")) : null;
}

/** The sum; null if it is NaN or infinite. */
export function addLongDouble(one: LongDouble, other: LongDouble): LongDouble | null {
  if (one.infinite || other.infinite) return null;
  const exponent = Math.min(one.exponent, other.exponent);
  const first = signed(one) << BigInt(one.exponent - exponent);
  const second = signed(other) << BigInt(other.exponent - exponent);
  const sum = first + second;
  if (sum === 0n) return { ...longDoubleZero, negative: one.negative && other.negative };
  const result = round(sum < 0n, sum < 0n ? -sum : sum, exponent);
  return result.infinite ? null : result;
}

function signed(value: LongDouble): bigint {
  return value.negative ? -value.significand : value.significand;
}

/**
 * Like printf's %.17Lf, without trailing zeros and without the sign of zero. Finite values only.
 */
export function formatLongDouble(value: LongDouble): string {
  const scaled = roundShift(value.significand * 10n ** 17n, -value.exponent);
  const digits = scaled.toString().padStart(18, "0");
  const fraction = digits.slice(-17).replace(/0+$/, "");
  const whole = digits.slice(0, -17);
  const text = fraction === "" ? whole : `${whole}.${fraction}`;
  return value.negative && text !== "0" ? `-${text}` : text;
}

/** Units of work to parse, add and format two numbers. Their integers grow with the exponents. */
export function sumUnits(one: LongDouble | null, other: LongDouble | null): number {
  if (one === null || other === null) return 4 * exponentMax;
  return 1000 + 4 * (Math.abs(one.exponent) + Math.abs(other.exponent));
}

/** The largest finite number. */
export const longDoubleMax: LongDouble = {
  negative: false,
  significand: 2n ** BigInt(precision) - 1n,
  exponent: exponentMax - precision,
  infinite: false,
};

export const negated = (value: LongDouble): LongDouble => ({ ...value, negative: !value.negative });

/** True if `one` is less than `other`. */
export function isLess(one: LongDouble, other: LongDouble): boolean {
  // Compare infinities and magnitudes first, to avoid an integer that spans both exponents.
  const rank = (value: LongDouble): number => {
    if (!value.infinite && value.significand === 0n) return 0;
    const size = bitLength(value.significand) + value.exponent - exponentMin;
    return (value.negative ? -1 : 1) * (value.infinite ? Infinity : size);
  };
  if (rank(one) !== rank(other)) return rank(one) < rank(other);
  const difference = addLongDouble(one, negated(other));
  return difference?.negative === true && difference.significand !== 0n;
}
