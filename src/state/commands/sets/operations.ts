/**
 * Intersection, union and difference of sets. Redis collects unions and differences in a new set,
 * so small results of integers are in numeric order. The order of others is unspecified.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import type { SetView } from "../../keyspace/collections.ts";
import { DistinctMembers, Members } from "../../keyspace/members.ts";
import { parseInt64 } from "../args.ts";
import { eachKey } from "../key-args.ts";

export type Operation = (db: Database, sets: readonly SetView[]) => Members;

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

/** In numeric order if Redis would return the members that way. */
function ordered(members: Members): Members {
  const { length, bytes, starts, ends } = members;
  if (length > integersMax) return members;
  const values: bigint[] = [];
  for (let n = 0; n < length; n++) {
    const value = parseInt64(bytes, starts[n], ends[n]);
    if (value === null) return members;
    values.push(value);
  }
  return members.arrange([...values.keys()].sort((a, b) => (values[a] < values[b] ? -1 : 1)));
}

/** Visits the members that are in all sets. Looks up the members of the smallest set. */
export function eachCommon(sets: readonly SetView[], visit: (member: Buffer) => unknown): void {
  const bySize = sets.toSorted((a, b) => a.length - b.length);
  const [smallest, ...others] = bySize as [SetView, ...SetView[]];
  each(smallest, (member) => !others.every((set) => set.has(member)) || visit(member));
}

export const intersection: Operation = ({ budget }, sets) => {
  const found = new Members(budget);
  eachCommon(sets, (member) => found.add(member, 0, member.length));
  return found;
};

function collected(db: Database, sets: readonly SetView[]): DistinctMembers {
  const all = new DistinctMembers(db);
  for (const set of sets) set.visit(0, set.length, all.add);
  return all;
}

export const union: Operation = (db, sets) => ordered(collected(db, sets).members);

/**
 * The members of the first set that are in no other set. Looks them up in the others, or collects
 * the members of the others if that is less work.
 */
export const difference: Operation = (db, [first, ...rest]) => {
  const found = new Members(db.budget);
  if (first === undefined || first.length === 0) return found;
  const others = rest.filter(({ length }) => length > 0).sort((a, b) => b.length - a.length);
  const lookUps = (first.length * (others.length + 1)) / 2;
  let isRemoved = (member: Buffer): boolean => others.some((set) => set.has(member));
  if (lookUps > others.reduce((sum, { length }) => sum + length, first.length)) {
    const removed = collected(db, others);
    isRemoved = (member) => removed.indexOf(member, 0, member.length) >= 0;
  }
  each(first, (member) => isRemoved(member) || found.add(member, 0, member.length));
  return ordered(found);
};
