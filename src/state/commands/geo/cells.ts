/**
 * Positions as scores of a sorted set. A score interleaves the bits of latitude and longitude, each
 * as a fraction of its range in 26 bits, so that nearby positions usually have similar scores. A
 * cell is a part of the map with 2^step rows and columns. The range of latitudes ends where a
 * square Mercator map does (EPSG:3857).
 * @module
 */

export const longitudeMax = 180;
export const latitudeMax = 85.05112878;
export const stepMax = 26;

/** In degrees. */
export interface Position {
  longitude: number;
  latitude: number;
}

export interface Cell {
  /** From the west, and from the south. */
  readonly column: number;
  readonly row: number;
  readonly step: number;
}

/** Spreads the lower 16 bits out to every second position (Anderson, "Bit Twiddling Hacks"). */
function spread(bits: number): number {
  let spaced = bits & 0xffff;
  spaced = (spaced | (spaced << 8)) & 0x00ff00ff;
  spaced = (spaced | (spaced << 4)) & 0x0f0f0f0f;
  spaced = (spaced | (spaced << 2)) & 0x33333333;
  return (spaced | (spaced << 1)) & 0x55555555;
}

/** The inverse of `spread`: collects every second bit. */
function collect(bits: number): number {
  let dense = bits & 0x55555555;
  dense = (dense | (dense >>> 1)) & 0x33333333;
  dense = (dense | (dense >>> 2)) & 0x0f0f0f0f;
  dense = (dense | (dense >>> 4)) & 0x00ff00ff;
  return (dense | (dense >>> 8)) & 0xffff;
}

/** @param latitudes - The range extends this far north and south. */
export function cellOf(
  { longitude, latitude }: Position,
  step: number,
  latitudes = latitudeMax,
): Cell {
  const size = 2 ** step;
  const column = Math.floor(((longitude + longitudeMax) / (2 * longitudeMax)) * size);
  const row = Math.floor(((latitude + latitudes) / (2 * latitudes)) * size);
  return { column, row, step };
}

/** The cell's index in score order, plus `after`. */
export function numberOf({ column, row }: Cell, after = 0): number {
  const low = (spread(row) | (spread(column) << 1)) >>> 0;
  const high = (spread(row >>> 16) | (spread(column >>> 16) << 1)) >>> 0;
  return high * 2 ** 32 + (low + after);
}

/** Lowest score in a cell; with `after` = 1 the lowest score after it. */
export function firstScore(cell: Cell, after = 0): number {
  return numberOf(cell, after) * 4 ** (stepMax - cell.step);
}

/** West or south end of a column or row, in degrees. */
const edge = (index: number, step: number, max: number): number =>
  -max + (index / 2 ** step) * (2 * max);

export const westOf = ({ column, step }: Cell): number => edge(column, step, longitudeMax);
export const eastOf = ({ column, step }: Cell): number => edge(column + 1, step, longitudeMax);
export const southOf = ({ row, step }: Cell): number => edge(row, step, latitudeMax);
export const northOf = ({ row, step }: Cell): number => edge(row + 1, step, latitudeMax);

const finestCells = 2 ** stepMax;

function middle(index: number, max: number): number {
  const low = -max + (index / finestCells) * (2 * max);
  const high = -max + (((index + 1) >>> 0) / finestCells) * (2 * max);
  const centre = (low + high) / 2;
  return Math.max(-max, Math.min(max, centre));
}

/** C's conversion to an unsigned 64-bit integer on x86-64. */
function unsigned(score: number): number {
  if (score < -(2 ** 63)) return 2 ** 63;
  return score < 2 ** 64 ? Math.trunc(score) : 0;
}

/** Writes the middle of a score's cell to `position`. The score may be any number. */
export function decodeScore(score: number, position: Position): void {
  const whole = unsigned(score);
  const high = Math.floor(whole / 2 ** 32);
  const low = whole - high * 2 ** 32;
  position.latitude = middle((collect(high) * 65536 + collect(low)) >>> 0, latitudeMax);
  const columns = (collect(high >>> 1) * 65536 + collect(low >>> 1)) >>> 0;
  position.longitude = middle(columns, longitudeMax);
}
