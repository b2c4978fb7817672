/**
 * Reads and writes the numbers and coordinates in documents, queries and replies.
 * @module
 */

/** A decimal number without a sign, or infinity. */
export const unsignedPattern = /(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|inf(?:inity)?\b/i;

const numberPattern = new RegExp(`^[+-]?(?:${unsignedPattern.source})$`, "i");
const numberBytesMax = 400;
/** Redis prints distances and computed values with this many significant digits. */
const printedDigits = 12;

/** Returns NaN unless the whole text is a number. */
export function parseNumber(text: string): number {
  if (text.length > numberBytesMax || !numberPattern.test(text)) return Number.NaN;
  if (!/inf/i.test(text)) return Number(text);
  return text[0] === "-" ? -Infinity : Infinity;
}

/** Formats integers in full, and other numbers like C's `%.12g`. */
export function formatNumber(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (!Number.isFinite(value)) return value < 0 ? "-inf" : "inf";
  if (Number.isInteger(value) && Math.abs(value) < 2 ** 63) return BigInt(value).toString();
  const rounded = Number(value.toPrecision(printedDigits));
  const size = Math.abs(rounded);
  if (size >= 1e-4 && size < 10 ** printedDigits) return String(rounded);
  return rounded.toExponential().replace(/e([+-])(\d)$/, "e$10$2");
}

export type Point = readonly [longitude: number, latitude: number];

/** The limits of Web Mercator, which Redis's geohashes use. */
const longitudeMax = 180;
const latitudeMax = 85.05112878;
/** In metres. GEODIST uses the same radius. */
const earthRadius = 6372797.560856;
const radiansPerDegree = Math.PI / 180;

export function isValidPoint([longitude, latitude]: Point): boolean {
  return Math.abs(longitude) <= longitudeMax && Math.abs(latitude) <= latitudeMax;
}

/** Parses "longitude,latitude". A space may replace or follow the comma. Null if it is invalid. */
export function parsePoint(text: string): Point | null {
  const parts = text.length > numberBytesMax ? [] : text.trim().split(/ *, *| +/);
  if (parts.length !== 2) return null;
  const point: Point = [parseNumber(parts[0]), parseNumber(parts[1])];
  return isValidPoint(point) ? point : null;
}

/** The great-circle distance in metres, by the haversine formula. */
export function metresFrom(origin: Point, longitude: number, latitude: number): number {
  const north = Math.sin(((latitude - origin[1]) * radiansPerDegree) / 2);
  const east = Math.sin(((longitude - origin[0]) * radiansPerDegree) / 2);
  const scale = Math.cos(latitude * radiansPerDegree) * Math.cos(origin[1] * radiansPerDegree);
  return 2 * earthRadius * Math.asin(Math.min(1, Math.sqrt(north * north + scale * east * east)));
}
