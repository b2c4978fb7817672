/**
 * Parses positions, distances and units in geo commands.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { fixedText } from "../doubles.ts";
import { latitudeMax, longitudeMax, type Position } from "./cells.ts";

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
