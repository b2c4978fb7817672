/**
 * Finds the elements of a range of members (ZRANGEBYLEX) as positions in the sorted set. Redis
 * defines the result only if all scores are equal. For different scores, this module gives the
 * result of Redis's compact encoding, and the same one on every replica.
 * @module
 */
import type { ScoredVisitor, SortedSetView } from "../../keyspace/collections.ts";
import { isAbove, isBelow, type MemberBound } from "./bounds.ts";
import { type Limit, limitedPart, type Part } from "./parts.ts";

/** Maximum length of a sorted set in Redis's compact encoding. */
const compactLengthMax = 128;

let visitedScore = 0;
const takeScore: ScoredVisitor = (_buffer, _start, _end, score) => {
  visitedScore = score;
};

function hasOneScore(elements: SortedSetView): boolean {
  elements.visit(0, 1, takeScore);
  const first = visitedScore;
  elements.visit(elements.length - 1, 1, takeScore);
  return visitedScore === first;
}

/** Number of elements below a bound, if all scores are equal. */
function countBelow(elements: SortedSetView, bound: MemberBound, orEqual: boolean): number {
  if (bound.end !== "") return bound.end === "-" ? 0 : elements.length;
  return elements.countBelowMember(bound.member, orEqual);
}

/** Binary search for the first position whose member passes the test. */
function firstPosition(elements: SortedSetView, test: (member: Buffer) => boolean): number {
  let low = 0;
  let high = elements.length;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    elements.visit(middle, 1, (buffer, start, end) => {
      if (test(buffer.subarray(start, end))) high = middle;
      else low = middle + 1;
    });
  }
  return low;
}

/** True if no member can be between the bounds. */
function isEmpty(min: MemberBound, max: MemberBound): boolean {
  if (min.end !== "" || max.end !== "") return min.end === "+" || max.end === "-";
  const order = Buffer.compare(min.member, max.member);
  return order > 0 || (order === 0 && (min.exclusive || max.exclusive));
}

/** Walks from the first member inside one bound to the last consecutive one inside the other. */
function compactPart(
  elements: SortedSetView,
  min: MemberBound,
  max: MemberBound,
  { offset, count }: Limit,
  reverse: boolean,
): Part {
  const above: boolean[] = [];
  const below: boolean[] = [];
  elements.visit(0, elements.length, (buffer, start, end) => {
    const member = buffer.subarray(start, end);
    above.push(isAbove(min, member));
    below.push(isBelow(max, member));
  });
  const outside = isEmpty(min, max) || !above.at(-1) || !below[0];
  const [enter, stay] = reverse ? [below.reverse(), above.reverse()] : [above, below];
  const first = enter.indexOf(true);
  if (outside || first < 0 || !stay[first] || offset < 0) return { from: 0, count: 0, reverse };
  const from = first + offset;
  let to = from;
  while (stay[to] && to - from !== count) to++;
  return { from: reverse ? elements.length - 1 - from : from, count: to - from, reverse };
}

export function partByMember(
  elements: SortedSetView,
  min: MemberBound,
  max: MemberBound,
  limit: Limit,
  reverse: boolean,
): Part {
  if (hasOneScore(elements)) {
    const from = countBelow(elements, min, min.exclusive);
    return limitedPart(from, countBelow(elements, max, !max.exclusive), limit, reverse);
  }
  if (elements.length <= compactLengthMax) return compactPart(elements, min, max, limit, reverse);
  const from = firstPosition(elements, (member) => isAbove(min, member));
  const to = firstPosition(elements, (member) => !isBelow(max, member));
  return limitedPart(from, to, limit, reverse);
}
