/**
 * Union, intersection and difference of sorted sets. Scores are added in the same order as in
 * Redis, from the smallest input to the largest, because the order affects rounding.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { type Budget, sortingUnits } from "../../keyspace/budget.ts";
import { DistinctMembers, Members } from "../../keyspace/members.ts";
import type { Aggregate, Elements, Input, Inputs } from "./inputs.ts";

/** Infinity - Infinity and 0 * Infinity count as 0, as in Redis. */
const orZero = (score: number): number => (Number.isNaN(score) ? 0 : score);

function aggregated(one: number, other: number, aggregate: Aggregate): number {
  if (aggregate === "sum" || aggregate === "count") return orZero(one + other);
  if (aggregate === "min") return other < one ? other : one;
  return other > one ? other : one;
}

/** COUNT adds up the weights of the inputs that have a member. */
const weighted = (score: number, weight: number, aggregate: Aggregate): number =>
  aggregate === "count" ? weight : weight * score;

function bySize(inputs: readonly Input[]): Input[] {
  return [...inputs].sort((a, b) => a.elements.length - b.elements.length);
}

/** Charges for sorting by score, which the reply or the new key needs. */
function paid(budget: Budget, rows: Members): Members {
  budget.pay(sortingUnits(rows.length, rows.usedBytes));
  return rows;
}

export function unionOf({ inputs, aggregate, db }: Inputs): Members {
  const all = new DistinctMembers(db);
  const { scores } = all.members;
  for (const { elements, weight } of bySize(inputs))
    elements.each((buffer, start, end, given) => {
      const score = orZero(weighted(given, weight, aggregate));
      const at = all.add(buffer, start, end, score);
      if (at >= 0) scores[at] = aggregated(scores[at], score, aggregate);
    });
  return paid(db.budget, all.members);
}

/** Calls `found` for each common member until it returns false. */
function eachCommon(
  { inputs, aggregate }: Pick<Inputs, "inputs" | "aggregate">,
  found: (member: Buffer, score: number) => unknown,
): void {
  const [smallest, ...others] = bySize(inputs) as [Input, ...Input[]];
  smallest.elements.each((buffer, start, end, given) => {
    const member = buffer.subarray(start, end);
    let score = orZero(weighted(given, smallest.weight, aggregate));
    for (const { elements, weight } of others) {
      const other = elements.score(member);
      if (Number.isNaN(other)) return true;
      score = aggregated(score, weighted(other, weight, aggregate), aggregate);
    }
    return found(member, score);
  });
}

export function intersectionOf(inputs: Inputs): Members {
  const { budget } = inputs.db;
  const rows = new Members(budget);
  eachCommon(inputs, (member, score) => rows.add(member, 0, member.length, score));
  return paid(budget, rows);
}

/** @param limit - Counting stops here. 0 means no limit. */
export function intersectionSize(all: readonly Elements[], limit: number): number {
  const inputs = all.map((elements) => ({ elements, weight: 1 }));
  let size = 0;
  eachCommon({ inputs, aggregate: "sum" }, () => ++size !== limit);
  return size;
}

/** The elements of the first input whose members are in no other one. */
export function differenceOf({ inputs, db: { budget } }: Inputs): Members {
  const [first, ...others] = inputs.map(({ elements }) => elements) as [Elements, ...Elements[]];
  const rows = new Members(budget);
  first.each((buffer, start, end, score) => {
    const member = buffer.subarray(start, end);
    if (others.every((other) => Number.isNaN(other.score(member))))
      rows.add(buffer, start, end, score);
  });
  return paid(budget, rows);
}

/** The reply of ZUNION, ZINTER and ZDIFF. */
export function writeRows(rows: Members, withScores: boolean, reply: Reply): void {
  const { bytes, starts, ends, scores } = rows;
  reply.array(withScores && !reply.resp3 ? rows.length * 2 : rows.length);
  for (const n of rows.scoreOrder()) {
    if (withScores && reply.resp3) reply.array(2);
    reply.bulkFrom(bytes, starts[n], ends[n]);
    if (withScores) reply.double(scores[n]);
  }
}
