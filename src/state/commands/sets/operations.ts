/**
 * Intersection, union and difference of sets. The results are views of members, valid until the
 * next change of data. Redis collects unions and differences in a new set, so small results of
 * integers are in numeric order. The order of others is unspecified.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { SetView } from "../../keyspace/collections.ts";
import { parseInt64 } from "../args.ts";
import { DistinctBytes } from "../distinct.ts";
import { eachKey } from "../key-args.ts";

export type Operation = (sets: readonly SetView[]) => Buffer[];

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

/** The first `max` members that are in all sets. Looks up the members of the smallest set. */
export function intersection(sets: readonly SetView[], max = Infinity): Buffer[] {
  const bySize = sets.toSorted((a, b) => a.length - b.length);
  const [smallest, ...others] = bySize as [SetView, ...SetView[]];
  const found: Buffer[] = [];
  each(smallest, (member) => {
    if (others.every((set) => set.has(member))) found.push(member);
    return found.length < max;
  });
  return found;
}

export const union: Operation = (sets) => {
  const members = new DistinctBytes();
  const found: Buffer[] = [];
  for (const set of sets)
    each(set, (member) => {
      if (members.add(member)) found.push(member);
    });
  return ordered(found);
};

/**
 * The members of the first set that are in no other set. Looks them up in the others, or collects
 * the members of the others if that is less work.
 */
export const difference: Operation = ([first, ...rest]) => {
  if (first === undefined || first.length === 0) return [];
  const others = rest.filter(({ length }) => length > 0).sort((a, b) => b.length - a.length);
  const lookUps = (first.length * (others.length + 1)) / 2;
  const found: Buffer[] = [];
  let isRemoved = (member: Buffer): boolean => others.some((set) => set.has(member));
  if (lookUps > others.reduce((sum, { length }) => sum + length, first.length)) {
    const removed = new DistinctBytes();
    for (const set of others) each(set, (member) => void removed.add(member));
    isRemoved = (member) => removed.has(member);
  }
  each(first, (member) => {
    if (!isRemoved(member)) found.push(member);
  });
  return ordered(found);
};
