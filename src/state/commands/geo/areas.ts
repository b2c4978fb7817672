/**
 * The cells of the map that GEOSEARCH and GEORADIUS search: the one that contains the centre, and
 * those of its neighbours that the search area overlaps.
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

/** A circle, a rectangle or a polygon around `centre`. */
export interface Shape {
  readonly centre: Position;
  /** Metres per unit of the other fields. */
  readonly unit: number;
  /** Null for a rectangle or a polygon. */
  readonly radius: number | null;
  readonly width: number;
  readonly height: number;
  readonly polygon?: Polygon;
}

/** Half the side of a Mercator map, in metres. */
const mapSize = 20037726.37;

/** Column and row offsets from the centre to each searched cell, in Redis's order. */
const directions = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

function boundsOf({ centre, unit, radius, width, height }: Shape): Bounds {
  const { longitude, latitude } = centre;
  const up = toDegrees((unit * (radius ?? height / 2)) / earthRadius);
  // A degree of longitude is shorter near the poles, so the edge nearest to the pole is used.
  const widest = latitude < 0 ? latitude - up : latitude + up;
  const across = unit * (radius ?? width / 2);
  const side = toDegrees(across / earthRadius / cosine(toRadians(widest)));
  return {
    west: longitude - side,
    east: longitude + side,
    south: latitude - up,
    north: latitude + up,
  };
}

/** The step at which a cell and its neighbours contain a circle of this radius in metres. */
function stepFor(radius: number, latitude: number): number {
  if (radius === 0) return stepMax;
  let step = -1;
  for (let size = radius; size < mapSize; size *= 2) step++;
  if (Math.abs(latitude) > 66) step--;
  if (Math.abs(latitude) > 80) step--;
  return Math.min(stepMax, Math.max(1, step));
}

/** The neighbour in a direction. The map wraps around at its edges. */
function neighbour({ column, row, step }: Cell, columns: number, rows: number): Cell {
  const mask = 2 ** step - 1;
  return {
    column: columns === 0 ? column : (column + columns) & mask,
    row: rows === 0 ? row : (row + rows) & mask,
    step,
  };
}

/** True if the shape reaches beyond the neighbours of the cell. */
function exceeds(cell: Cell, { west, east, south, north }: Bounds): boolean {
  return (
    northOf(neighbour(cell, 0, 1)) < north ||
    southOf(neighbour(cell, 0, -1)) > south ||
    eastOf(neighbour(cell, 1, 0)) < east ||
    westOf(neighbour(cell, -1, 0)) > west
  );
}

/** Cells to search. Redis searches a cell twice in rare cases, which is visible in the result. */
export function searchedCells(shape: Shape): Cell[] {
  const { centre, unit, radius, width, height, polygon } = shape;
  const bounds = polygon?.bounds ?? boundsOf(shape);
  const reach = radius ?? Math.sqrt((width / 2) * (width / 2) + (height / 2) * (height / 2));
  const step = stepFor(polygon?.reach ?? reach * unit, centre.latitude);
  const first = cellOf(centre, step);
  const cell = step > 1 && exceeds(first, bounds) ? cellOf(centre, step - 1) : first;
  const isNeeded = ([columns, rows]: readonly [number, number]): boolean => {
    if (cell.step < 2) return true;
    if (rows < 0 && southOf(cell) < bounds.south) return false;
    if (rows > 0 && northOf(cell) > bounds.north) return false;
    if (columns < 0 && westOf(cell) < bounds.west) return false;
    return columns <= 0 || eastOf(cell) <= bounds.east;
  };
  const cells: Cell[] = [];
  for (const [n, direction] of directions.entries()) {
    if (!isNeeded(direction)) continue;
    const next = neighbour(cell, direction[0], direction[1]);
    const last = cells.at(-1);
    // Redis compares with the last neighbour, but not with the centre.
    const isRepeated = cells.length > 1 && next.column === last?.column && next.row === last.row;
    if (n === 0 || !isRepeated) cells.push(next);
  }
  return cells;
}
