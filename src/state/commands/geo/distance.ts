/**
 * Distances on a sphere by the haversine formula, with the same radius and order of operations as
 * Redis.
 * @module
 */
import type { Position } from "./cells.ts";
import { arcsine, cosine, sine } from "./trigonometry.ts";

export const earthRadius = 6372797.560856;
const degree = Math.PI / 180;

export const toRadians = (degrees: number): number => degrees * degree;
export const toDegrees = (radians: number): number => radians / degree;

/** Distance along a meridian, in metres. */
export function latitudeDistance(one: number, other: number): number {
  return earthRadius * Math.abs(toRadians(other) - toRadians(one));
}

/** In metres. */
export function distanceBetween(one: Position, other: Position): number {
  const v = sine((toRadians(other.longitude) - toRadians(one.longitude)) / 2);
  if (v === 0) return latitudeDistance(one.latitude, other.latitude);
  const from = toRadians(one.latitude);
  const to = toRadians(other.latitude);
  const u = sine((to - from) / 2);
  const a = u * u + cosine(from) * cosine(to) * v * v;
  return 2 * earthRadius * arcsine(Math.sqrt(a));
}
