/**
 * Parses positions, distances and units in geo commands.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { fixedText } from "../doubles.ts";
import { latitudeMax, longitudeMax, type Position } from "./cells.ts";
import { type Polygon, polygonOf } from "./polygon.ts";

/** Parses a longitude and a latitude. @throws CommandError */
export function positionAt(args: Args, i: number): Position {
  const longitude = args.double(i);
  const latitude = args.double(i + 1);
  if (Math.abs(longitude) > longitudeMax || Math.abs(latitude) > latitudeMax) {
    const pair = `${fixedText(longitude, 6)},${fixedText(latitude, 6)}`;
    throw new CommandError(`ERR invalid longitude,latitude pair ${pair}`);
  }
  return { longitude, latitude };
}

/** Metres per unit, for the unit in argument i. @throws CommandError */
export function unitAt(args: Args, i: number): number {
  if (args.is(i, "m")) return 1;
  if (args.is(i, "km")) return 1000;
  if (args.is(i, "ft")) return 0.3048;
  if (args.is(i, "mi")) return 1609.34;
  throw new CommandError("ERR unsupported unit provided. please use M, KM, FT, MI");
}

export interface Size {
  readonly unit: number;
  readonly radius: number | null;
  readonly width: number;
  readonly height: number;
  readonly polygon?: Polygon;
}

/** Parses `radius unit`. @throws CommandError */
export function radiusAt(args: Args, i: number): Size {
  const radius = args.double(i, "ERR need numeric radius");
  if (radius < 0) throw new CommandError("ERR radius cannot be negative");
  return { unit: unitAt(args, i + 1), radius, width: 0, height: 0 };
}

/** Parses `width height unit`. @throws CommandError */
export function boxAt(args: Args, i: number): Size {
  const width = args.double(i, "ERR need numeric width");
  const height = args.double(i + 1, "ERR need numeric height");
  if (height < 0 || width < 0) throw new CommandError("ERR height or width cannot be negative");
  return { unit: unitAt(args, i + 2), radius: null, width, height };
}

/** Parses `count longitude latitude …`. @throws CommandError */
export function polygonAt(args: Args, i: number): Polygon {
  const invalid = "ERR invalid number of vertices";
  const count = args.long(i, invalid);
  if (count !== (count | 0)) throw new CommandError(invalid);
  if (count < 3 || i + 2 * count >= args.count)
    throw new CommandError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
  return polygonOf(Array.from({ length: count }, (_, n) => positionAt(args, i + 1 + 2 * n)));
}
