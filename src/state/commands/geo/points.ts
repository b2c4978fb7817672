/**
 * Finds the members of a sorted set within a shape on the map.
 * @module
 */
import { type Budget, commandPrice, sortingUnits } from "../../keyspace/budget.ts";
import type { ScoredVisitor, SortedSetView } from "../../keyspace/collections.ts";
import { Members, pickScores } from "../../keyspace/members.ts";
import { sortedIndexes } from "../../keyspace/pages/sorting.ts";
import { type Shape, searchedCells } from "./areas.ts";
import { decodeScore, firstScore, type Position } from "./cells.ts";
import { distanceBetween, latitudeDistance } from "./distance.ts";
import { contains } from "./polygon.ts";

/** Exceeds the rounding error of any distance, in metres. */
const distanceErrorMax = 1;
/** Number of surplus points at which `bestPoints` discards the worse ones, at least. */
const surplusMin = 64;

export interface Points {
  readonly members: Members;
  /** The distance of each member from the centre of the shape, in metres. */
  readonly distances: number[];
}

/** Distance from the centre in metres; -1 if the position is outside the shape. */
function distanceWithin(shape: Shape, at: Position): number {
  const { centre, unit, radius, width, height, polygon } = shape;
  if (polygon !== undefined) return contains(polygon, at) ? distanceBetween(centre, at) : -1;
  if (radius === null) {
    if (latitudeDistance(at.latitude, centre.latitude) > (height * unit) / 2) return -1;
    const side = { longitude: centre.longitude, latitude: at.latitude };
    if (distanceBetween(at, side) > (width * unit) / 2) return -1;
  }
  const distance = distanceBetween(centre, at);
  return radius !== null && distance > radius * unit ? -1 : distance;
}

/** Visits the members in the cells around a shape, until the visitor returns false. */
function visitCells(budget: Budget, elements: SortedSetView, shape: Shape, visit: ScoredVisitor) {
  let isDone = false;
  const memberUnits =
    commandPrice.geoPosition + (shape.polygon?.vertices.length ?? 0) * commandPrice.geoEdge;
  budget.pay(20 * (commandPrice.geoPosition + commandPrice.geoDistance));
  for (const cell of searchedCells(shape)) {
    if (isDone) break;
    const from = elements.countBelow(firstScore(cell), false);
    const to = elements.countBelow(firstScore(cell, 1), false);
    if (to <= from) continue;
    elements.visit(from, to - from, (buffer, start, end, score) => {
      budget.pay(memberUnits);
      isDone = visit(buffer, start, end, score) === false;
      return !isDone;
    });
  }
}

/** @param countMax - The search stops after this many points. 0 means no limit. */
export function pointsWithin(
  budget: Budget,
  elements: SortedSetView,
  shape: Shape,
  countMax: number,
): Points {
  const members = new Members(budget);
  const distances: number[] = [];
  const at: Position = { longitude: 0, latitude: 0 };
  visitCells(budget, elements, shape, (buffer, start, end, score) => {
    budget.pay(commandPrice.geoDistance);
    decodeScore(score, at);
    const distance = distanceWithin(shape, at);
    if (distance < 0) return true;
    members.add(buffer, start, end, score);
    return distances.push(distance) !== countMax;
  });
  return { members, distances };
}

/**
 * Sorts points by distance and keeps the first `countMax`. Equal ones stay in their order.
 * @param sign - 1 for the nearest first, -1 for the farthest first.
 */
export function sortPoints(
  budget: Budget,
  points: Points,
  sign: 1 | -1,
  countMax = Infinity,
): Points {
  const { members, distances } = points;
  budget.pay(sortingUnits(members.length, 0));
  // No distance on Earth reaches 2^31 centimetres.
  const prefixes = distances.map((distance) => (sign * distance * 100) | 0);
  const sorted = sortedIndexes(prefixes, (a, b) => sign * (distances[a] - distances[b]));
  const chosen = sorted.subarray(0, Math.min(countMax, sorted.length));
  return { members: members.arrange(chosen), distances: pickScores(distances, chosen) };
}

/**
 * The same as `sortPoints` on all points in the shape. Once it has `count` points, it keeps only
 * better ones, and rules out most others by their latitude alone.
 */
export function bestPoints(
  budget: Budget,
  elements: SortedSetView,
  shape: Shape,
  count: number,
  sign: 1 | -1,
): Points {
  let points: Points = { members: new Members(budget), distances: [] };
  let worst = sign * Number.POSITIVE_INFINITY;
  const at: Position = { longitude: 0, latitude: 0 };
  visitCells(budget, elements, shape, (buffer, start, end, score) => {
    decodeScore(score, at);
    const distanceMin = latitudeDistance(at.latitude, shape.centre.latitude) - distanceErrorMax;
    if (sign === 1 && distanceMin > worst) return;
    budget.pay(commandPrice.geoDistance);
    const distance = distanceWithin(shape, at);
    if (distance < 0 || sign * distance >= sign * worst) return;
    points.members.add(buffer, start, end, score);
    if (points.distances.push(distance) < 2 * count + surplusMin) return;
    points = sortPoints(budget, points, sign, count);
    worst = points.distances[count - 1];
  });
  return sortPoints(budget, points, sign, count);
}
