/**
 * Runs GEOSEARCH, GEOSEARCHSTORE, GEORADIUS and GEORADIUSBYMEMBER.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import type { SortedSetView } from "../../keyspace/collections.ts";
import { Members } from "../../keyspace/members.ts";
import type { CommandContext, KeyPreload } from "../command.ts";
import { countingHits } from "../counted.ts";
import { storeRows } from "../sortedsets/rows.ts";
import { decodeScore } from "./cells.ts";
import { type Grammar, readSearch, type Search, type SearchCall } from "./options.ts";
import { bestPoints, type Points, pointsWithin, sortPoints } from "./points.ts";
import { distanceText, writePosition } from "./replies.ts";

export function preloadSearch(
  { db }: CommandContext,
  { key, target }: SearchCall,
  needs: KeyPreload,
): void {
  needs.read(db, key);
  if (target !== null) needs.deletes(db, target);
}

/** The points, sorted and limited as requested. */
function findPoints(budget: Budget, elements: SortedSetView, search: Search): Points {
  const { centre, size, count, any } = search;
  if (centre === null || size === null || elements.length === 0)
    return { members: new Members(budget), distances: [] };
  const shape = { centre, ...size };
  // COUNT without ANY returns the nearest points.
  const order = search.order === "none" && count > 0 && !any ? "asc" : search.order;
  const sign = order === "asc" ? 1 : -1;
  if (count > 0 && !any) return bestPoints(budget, elements, shape, count, sign);
  const points = pointsWithin(budget, elements, shape, count);
  return order === "none" ? points : sortPoints(budget, points, sign);
}

/** A score as the 64-bit integer to which C converts it. */
function hashOf(score: number): bigint {
  const fits = Math.abs(score) < 2 ** 63;
  return fits ? BigInt(Math.trunc(score)) : -(2n ** 63n);
}

function writePoints(
  { members, distances }: Points,
  search: Search,
  unit: number,
  reply: Reply,
): void {
  const { withDistance, withHash, withPosition } = search;
  const values = 1 + Number(withDistance) + Number(withHash) + Number(withPosition);
  const { length, bytes, starts, ends, scores } = members;
  const position = { longitude: 0, latitude: 0 };
  reply.array(length);
  for (let n = 0; n < length; n++) {
    if (values > 1) reply.array(values);
    reply.bulkFrom(bytes, starts[n], ends[n]);
    if (withDistance) reply.bulkText(distanceText(distances[n] / unit));
    if (withHash) reply.integer(hashOf(scores[n]));
    if (!withPosition) continue;
    decodeScore(scores[n], position);
    writePosition(position, reply);
  }
}

/** @param command - Name in upper case, for error messages. */
export function runSearch(
  { keyspace, db }: CommandContext,
  { key, target, args }: SearchCall,
  grammar: Grammar,
  command: string,
  reply: Reply,
): void {
  const elements = countingHits(keyspace, () => db.sortedSet(key));
  const search = readSearch(args, elements, grammar, command);
  const { budget } = db;
  budget.pay((search.size?.polygon?.vertices.length ?? 0) * commandPrice.geoVertex);
  const points = budget.reading(() => findPoints(budget, elements, search));
  const unit = search.size?.unit ?? 1;
  if (target === null) {
    budget.pay(
      points.members.length *
        (search.withPosition ? commandPrice.geoRepliedPosition : commandPrice.geoRepliedNumber),
    );
    writePoints(points, search, unit, reply);
    return;
  }
  const rows = points.members;
  if (search.storesDistance) rows.scores = points.distances.map((distance) => distance / unit);
  const event = grammar.centre === "option" ? "geosearchstore" : "georadiusstore";
  storeRows(db, target, rows, event, reply);
}
