/**
 * Chooses the cells in which a search looks for members: a block of up to 3 x 3 cells around the
 * centre, on a grid whose cells are about as large as the shape. The choice determines the order of
 * an unsorted reply and the price of the search, so it is part of the log format. Its rules and
 * constants are those that give the same replies as Redis.
 * @module
 */
import {
  type Cell,
  cellOf,
  eastOf,
  northOf,
  type Position,
  southOf,
  stepMax,
  westOf,
} from "./cells.ts";
import { earthRadius, toDegrees, toRadians } from "./distance.ts";
import type { Bounds, Polygon } from "./polygon.ts";
import { cosine } from "./trigonometry.ts";

/** A polygon if it has one, otherwise a circle if it has a radius, otherwise a box. */
export interface Shape {
  readonly centre: Position;
  /** Metres per unit of `radius`, `width` and `height`. */
  readonly unit: number;
  readonly radius: number | null;
  readonly width: number;
  readonly height: number;
  readonly polygon?: Polygon;
}

/** The space that a shape occupies. */
interface Extent {
  readonly bounds: Bounds;
  /** The distance from the centre to the farthest point, in metres. */
  readonly reach: number;
}

/** Half the width of the Mercator map, in metres. */
const mapReach = 20037726.37;
/** Cells narrow towards the poles, so the grid is one step coarser beyond each of these. */
const polarLatitudes = [66, 80];

/** The neighbours of a cell in the order of the search, as columns to the east and rows north. */
const compass = [
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

function extentOf({ centre, unit, radius, width, height }: Shape): Extent {
  const { longitude, latitude } = centre;
  const x = radius ?? width / 2;
  const y = radius ?? height / 2;
  const latitudes = toDegrees((y * unit) / earthRadius);
  // A distance spans the most longitudes on the side that faces the pole.
  const poleward = latitude < 0 ? latitude - latitudes : latitude + latitudes;
  const longitudes = toDegrees((x * unit) / earthRadius / cosine(toRadians(poleward)));
  return {
    reach: (radius ?? Math.sqrt(x * x + y * y)) * unit,
    bounds: {
      west: longitude - longitudes,
      east: longitude + longitudes,
      south: latitude - latitudes,
      north: latitude + latitudes,
    },
  };
}

/** The step of the grid that suits a reach at a latitude. */
function stepFor(reach: number, latitude: number): number {
  const coarsening = 1 + polarLatitudes.filter((each) => Math.abs(latitude) > each).length;
  let step = 1;
  while (step < stepMax && reach * 2 ** (step + coarsening) < mapReach) step++;
  return step;
}

/** The map wraps around in both directions. */
function moved({ column, row, step }: Cell, east: number, north: number): Cell {
  const size = 2 ** step;
  return {
    column: east === 0 ? column : (column + east + size) % size,
    row: north === 0 ? row : (row + north + size) % size,
    step,
  };
}

function protrudesFromBlock({ west, east, south, north }: Bounds, middle: Cell): boolean {
  const low = moved(middle, -1, -1);
  const high = moved(middle, 1, 1);
  return west < westOf(low) || south < southOf(low) || east > eastOf(high) || north > northOf(high);
}

/** True if the bounds end within the cell on a side that faces this direction. */
function endsBefore(bounds: Bounds, cell: Cell, east: number, north: number): boolean {
  return (
    (east < 0 && westOf(cell) < bounds.west) ||
    (east > 0 && eastOf(cell) > bounds.east) ||
    (north < 0 && southOf(cell) < bounds.south) ||
    (north > 0 && northOf(cell) > bounds.north)
  );
}

/** The cell of the centre, and then the neighbours into which the shape may extend. */
export function searchedCells(shape: Shape): Cell[] {
  const { centre } = shape;
  const { bounds, reach } = shape.polygon ?? extentOf(shape);
  let middle = cellOf(centre, stepFor(reach, centre.latitude));
  if (middle.step > 1 && protrudesFromBlock(bounds, middle))
    middle = cellOf(centre, middle.step - 1);
  const neighbours = compass
    .filter(([east, north]) => middle.step === 1 || !endsBefore(bounds, middle, east, north))
    .map(([east, north]) => moved(middle, east, north));
  // On the coarsest grid, opposite directions lead to the same cell.
  const isRepeated = ({ column, row }: Cell, n: number): boolean =>
    n > 0 && column === neighbours[n - 1].column && row === neighbours[n - 1].row;
  return [middle, ...neighbours.filter((cell, n) => !isRepeated(cell, n))];
}
