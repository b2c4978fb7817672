/**
 * Distances on a spherical Earth, by the haversine formula (R. W. Sinnott, "Virtues of the
 * Haversine", Sky and Telescope 68, 1984). Hazard: STOREDIST stores the results, so even the order
 * of the floating-point operations is part of the log format.
 * @module
 */
import type { Position } from "./cells.ts";
import { arcsine, cosine, sine } from "./trigonometry.ts";

/** In metres. With this radius, distances equal those of Redis. */
export const earthRadius = 6372797.560856;
const degree = Math.PI / 180;

export const toRadians = (degrees: number): number => degrees * degree;
export const toDegrees = (radians: number): number => radians / degree;

/** The angle from one latitude or longitude to another, in radians. */
const angleBetween = (one: number, other: number): number => toRadians(other) - toRadians(one);

/** The distance between two latitudes along a meridian, in metres. */
export function latitudeDistance(one: number, other: number): number {
  return earthRadius * Math.abs(angleBetween(one, other));
}

/** The distance along a great circle, in metres. */
export function distanceBetween(one: Position, other: Position): number {
  const eastward = sine(angleBetween(one.longitude, other.longitude) / 2);
  if (eastward === 0) return latitudeDistance(one.latitude, other.latitude);
  const northward = sine(angleBetween(one.latitude, other.latitude) / 2);
  const narrowing = cosine(toRadians(one.latitude)) * cosine(toRadians(other.latitude));
  const haversine = northward * northward + narrowing * eastward * eastward;
  return 2 * earthRadius * arcsine(Math.sqrt(haversine));
}
