/**
 * Looks up the members of objects by name. Hazard: clients choose the names, so a hash table could
 * be driven into quadratic time. Members are sorted instead. Canonical text spells a name in only
 * one way, so names are compared with their quotes and escapes.
 * @module
 */
import { type Budget, jsonPrice, price, sortingUnits } from "../keyspace/budget.ts";
import { Children, type Range } from "./text.ts";

/** A member's value, and the offset of its name. The name ends at `start - 1`. */
export interface Member extends Range {
  readonly from: number;
}

/** Up to this length, a JavaScript loop is faster than `Buffer.compare`. */
const loopBytesMax = 64;
/** A long list of members counts as temporary memory in steps of this many members. */
const heldMembers = 4096;
const memberBytes = 64;

/** Adds a member to a list. @throws OverBudget */
export function keepMember(members: Member[], member: Member, budget: Budget): void {
  budget.pay(jsonPrice.member);
  if (members.push(member) % heldMembers === 0) budget.hold(heldMembers * memberBytes);
}

/** The members of the object at `at`, in their order. @throws OverBudget */
export function membersOf(text: Buffer, at: number, budget: Budget): Member[] {
  const members: Member[] = [];
  for (const children = new Children(text, at, budget); children.next();) {
    const { from, start, end } = children;
    keepMember(members, { from, start, end }, budget);
  }
  return members;
}

/** Orders names by length, and then by their bytes. */
export function compareNames(text: Buffer, one: Member, otherText: Buffer, other: Member): number {
  const length = one.start - one.from;
  const difference = length - (other.start - other.from);
  if (difference !== 0) return difference;
  if (length > loopBytesMax)
    return text.compare(otherText, other.from, other.start, one.from, one.start);
  for (let n = 1; n < length; n++) {
    const order = text[one.from + n] - otherText[other.from + n];
    if (order !== 0) return order;
  }
  return 0;
}

/** A sorted copy. Members with the same name keep their order. @throws OverBudget */
export function sortedByName(text: Buffer, members: readonly Member[], budget: Budget): Member[] {
  let bytes = 0;
  for (const { from, start } of members) bytes += start - from;
  budget.pay(sortingUnits(members.length, bytes));
  return members.toSorted((one, other) => compareNames(text, one, text, other));
}

/** Finds the member of a sorted list that has the same name as `wanted`. @throws OverBudget */
export function findMember(
  text: Buffer,
  sorted: readonly Member[],
  wantedText: Buffer,
  wanted: Member,
  budget: Budget,
): Member | null {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    budget.pay(price.comparison + (wanted.start - wanted.from) * price.copiedByte);
    const middle = (low + high) >>> 1;
    const order = compareNames(text, sorted[middle], wantedText, wanted);
    if (order === 0) return sorted[middle];
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return null;
}
