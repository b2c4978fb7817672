/**
 * The search area of Valkey's BYPOLYGON. Its edges are straight lines in the plane of longitude and
 * latitude, so a polygon never crosses the 180th meridian.
 * @module
 */
import { latitudeMax, type Position } from "./cells.ts";
import { distanceBetween, toDegrees, toRadians } from "./distance.ts";
import { arcsine, cosine, sine } from "./trigonometry.ts";

/** In degrees. */
export interface Bounds {
  readonly west: number;
  readonly east: number;
  readonly south: number;
  readonly north: number;
}

export interface Polygon {
  /** At least three. The last one is connected to the first. */
  readonly vertices: readonly Position[];
  readonly bounds: Bounds;
  /** Distances in the reply are measured from here. */
  readonly centre: Position;
  /** The distance from the centre to the farthest corner of the bounds, in metres. */
  readonly reach: number;
}

/** The angle of the vector (x, y) in radians. Unlike `Math.atan2`, it is the same on every CPU. */
function angleOf(x: number, y: number): number {
  const length = Math.sqrt(x * x + y * y);
  if (length === 0) return 0;
  // The arcsine loses precision near 1, so it is taken of the shorter side.
  const acute =
    Math.abs(y) <= Math.abs(x)
      ? arcsine(Math.abs(y) / length)
      : Math.PI / 2 - arcsine(Math.abs(x) / length);
  const angle = x < 0 ? Math.PI - acute : acute;
  return y < 0 ? -angle : angle;
}

/** The position in the direction of the sum of the vertices, taken as vectors in space. */
function centreOf(vertices: readonly Position[]): Position {
  const sum = { x: 0, y: 0, z: 0 };
  for (const vertex of vertices) {
    const longitude = toRadians(vertex.longitude);
    const latitude = toRadians(vertex.latitude);
    sum.x += cosine(latitude) * cosine(longitude);
    sum.y += cosine(latitude) * sine(longitude);
    sum.z += sine(latitude);
  }
  const latitude = toDegrees(angleOf(Math.sqrt(sum.x * sum.x + sum.y * sum.y), sum.z));
  return {
    longitude: toDegrees(angleOf(sum.x, sum.y)),
    // The centre of a polygon around a pole may lie beyond the map.
    latitude: Math.max(-latitudeMax, Math.min(latitudeMax, latitude)),
  };
}

export function polygonOf(vertices: readonly Position[]): Polygon {
  const bounds = { west: Infinity, east: -Infinity, south: Infinity, north: -Infinity };
  for (const { longitude, latitude } of vertices) {
    bounds.west = Math.min(bounds.west, longitude);
    bounds.east = Math.max(bounds.east, longitude);
    bounds.south = Math.min(bounds.south, latitude);
    bounds.north = Math.max(bounds.north, latitude);
  }
  const centre = centreOf(vertices);
  let reach = 0;
  for (const longitude of [bounds.west, bounds.east])
    for (const latitude of [bounds.south, bounds.north])
      reach = Math.max(reach, distanceBetween(centre, { longitude, latitude }));
  return { vertices, bounds, centre, reach };
}

/**
 * The even-odd rule: a position is inside if an odd number of edges pass to the east of it. The
 * expression is W. Randolph Franklin's PNPOLY, which decides positions on an edge as Valkey does.
 */
export function contains({ vertices }: Polygon, { longitude, latitude }: Position): boolean {
  let crossings = 0;
  let previous = vertices[vertices.length - 1];
  for (const vertex of vertices) {
    if (vertex.latitude > latitude !== previous.latitude > latitude) {
      const width = previous.longitude - vertex.longitude;
      const height = previous.latitude - vertex.latitude;
      const edge = (width * (latitude - vertex.latitude)) / height + vertex.longitude;
      if (longitude < edge) crossings++;
    }
    previous = vertex;
  }
  return crossings % 2 === 1;
}
