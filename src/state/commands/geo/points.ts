/**
 * Finds the members of a sorted set within a shape on the map.
 * @module
 */
import type { Budget } from "../../keyspace/budget.ts";
import type { SortedSetView } from "../../keyspace/collections.ts";
import { Members } from "../../keyspace/members.ts";
import { type Shape, searchedCells } from "./areas.ts";
import { decodeScore, firstScore, type Position } from "./cells.ts";
import { distanceBetween, latitudeDistance } from "./distance.ts";

/** Units of work for the distance of one member. */
const distanceUnits = 100;

export interface Points {
  readonly members: Members;
  /** The distance of each member from the centre of the shape, in metres. */
  readonly distances: readonly number[];
}

/** Distance from the centre in metres; -1 if the position is outside the shape. */
function distanceWithin({ centre, unit, radius, width, height }: Shape, at: Position): number {
  if (radius === null) {
    if (latitudeDistance(at.latitude, centre.latitude) > (height * unit) / 2) return -1;
    const side = { longitude: centre.longitude, latitude: at.latitude };
    if (distanceBetween(at, side) > (width * unit) / 2) return -1;
  }
  const distance = distanceBetween(centre, at);
  return radius !== null && distance > radius * unit ? -1 : distance;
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
  const isComplete = (): boolean => countMax > 0 && members.length >= countMax;
  budget.pay(20 * distanceUnits);
  for (const cell of searchedCells(shape)) {
    if (isComplete()) break;
    const from = elements.countBelow(firstScore(cell), false);
    const to = elements.countBelow(firstScore(cell, 1), false);
    if (to <= from) continue;
    elements.visit(from, to - from, (buffer, start, end, score) => {
      budget.pay(distanceUnits);
      decodeScore(score, at);
      const distance = distanceWithin(shape, at);
      if (distance < 0) return true;
      members.add(buffer, start, end, score);
      distances.push(distance);
      return !isComplete();
    });
  }
  return { members, distances };
}
