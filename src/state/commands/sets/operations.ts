/**
 * Intersection, union and difference of sets. The results are views of members, valid until the
 * next change of data. Redis collects unions and differences in a new set, so small results of
 * integers are in numeric order. The order of others is unspecified.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { type Budget, keptTextUnits, keptViewUnits, mapUnits } from "../../keyspace/budget.ts";
import type { SetView } from "../../keyspace/collections.ts";
import { parseInt64 } from "../args.ts";
import { DistinctBytes } from "../distinct.ts";
import { eachKey } from "../key-args.ts";

export type Operation = (budget: Budget, sets: readonly SetView[]) => Buffer[];

/** Up to this size Redis keeps a set of integers in numeric order. */
const integersMax = 512;

/** The sets of all keys. An absent key is an empty set. @throws CommandError WRONGTYPE */
export function setsAt(db: Database, keys: readonly Buffer[]): SetView[] {
  const sets: SetView[] = [];
  eachKey(db, keys, (key) => sets.push(db.set(key)));
  return sets;
}

function each(set: SetView, visit: (member: Buffer) => unknown): void {
  set.visit(0, set.length, (buffer, start, end) => visit(buffer.subarray(start, end)));
}

/** In numeric order if Redis would return the members so. */
function ordered(members: Buffer[]): Buffer[] {
  if (members.length > integersMax) return members;
  const rows: { member: Buffer; value: bigint }[] = [];
  for (const member of members) {
    const value = parseInt64(member, 0, member.length);
    if (value === null) return members;
    rows.push({ member, value });
  }
  return rows.sort((a, b) => (a.value < b.value ? -1 : 1)).map(({ member }) => member);
}

/** Visits the members that are in all sets. Looks up the members of the smallest set. */
export function eachCommon(sets: readonly SetView[], visit: (member: Buffer) => unknown): void {
  const bySize = sets.toSorted((a, b) => a.length - b.length);
  const [smallest, ...others] = bySize as [SetView, ...SetView[]];
  each(smallest, (member) => !others.every((set) => set.has(member)) || visit(member));
}

export const intersection: Operation = (budget, sets) => {
  const found: Buffer[] = [];
  eachCommon(sets, (member) => {
    budget.pay(keptViewUnits(member.length));
    found.push(member);
  });
  return found;
};

/** @returns whether the member is new. */
function collect(budget: Budget, members: DistinctBytes, member: Buffer): boolean {
  budget.pay(mapUnits(member.length));
  const isNew = members.add(member);
  if (isNew) budget.pay(keptTextUnits(member.length));
  return isNew;
}

export const union: Operation = (budget, sets) => {
  const members = new DistinctBytes();
  const found: Buffer[] = [];
  for (const set of sets)
    each(set, (member) => {
      if (collect(budget, members, member)) found.push(member);
    });
  return ordered(found);
};

/**
 * The members of the first set that are in no other set. Looks them up in the others, or collects
 * the members of the others if that is less work.
 */
export const difference: Operation = (budget, [first, ...rest]) => {
  if (first === undefined || first.length === 0) return [];
  const others = rest.filter(({ length }) => length > 0).sort((a, b) => b.length - a.length);
  const lookUps = (first.length * (others.length + 1)) / 2;
  const found: Buffer[] = [];
  let isRemoved = (member: Buffer): boolean => others.some((set) => set.has(member));
  if (lookUps > others.reduce((sum, { length }) => sum + length, first.length)) {
    const removed = new DistinctBytes();
    for (const set of others) each(set, (member) => void collect(budget, removed, member));
    isRemoved = (member) => {
      budget.pay(keptTextUnits(member.length));
      return removed.has(member);
    };
  }
  each(first, (member) => {
    if (isRemoved(member)) return;
    budget.pay(keptViewUnits(member.length));
    found.push(member);
  });
  return ordered(found);
};
