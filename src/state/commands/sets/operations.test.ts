// Goal: set operations return the right members for sets of any size, whichever way they compute.
// Method: random sets, compared with the same operations on strings.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Members } from "../../keyspace/members.ts";
import { OracleKeyspace } from "../testing/oracle.ts";
import {
  difference,
  eachCommon,
  intersection,
  type Operation,
  setsAt,
  union,
} from "./operations.ts";

/** Several sets with many common members. */
const someSets = fc.array(fc.uniqueArray(fc.nat(60).map(String), { maxLength: 40 }), {
  minLength: 1,
  maxLength: 6,
});

function resultOf(operation: Operation, sets: readonly (readonly string[])[]): string[] {
  const db = new OracleKeyspace().database(0);
  const keys = sets.map((_, n) => Buffer.from([n]));
  for (const [n, key] of keys.entries())
    for (const member of sets[n] as string[]) db.set(key).add(Buffer.from(member));
  const members = operation(db, setsAt(db, keys));
  return members.starts.map((_, n) => String(members.at(n)));
}

const numeric = (members: Iterable<string>): string[] =>
  [...members].sort((a, b) => Number(a) - Number(b));

test("sets: the union has every member once, integers in order", async () => {
  await fc.assert(
    fc.property(someSets, (sets) => {
      expect(resultOf(union, sets)).toEqual(numeric(new Set(sets.flat())));
    }),
  );
});

test("sets: the difference has the members of the first set that are in no other", async () => {
  await fc.assert(
    fc.property(someSets, (sets) => {
      const [first, ...others] = sets as [string[], ...string[][]];
      const kept = first.filter((member) => !others.some((other) => other.includes(member)));
      expect(resultOf(difference, sets)).toEqual(numeric(kept));
    }),
  );
});

test("sets: the intersection has the members of all sets, up to a limit", async () => {
  await fc.assert(
    fc.property(someSets, fc.integer({ min: 1, max: 9 }), (sets, max) => {
      const common = sets[0].filter((member) => sets.every((s) => s.includes(member)));
      expect(resultOf(intersection, sets)).toEqual(numeric(common));
      const limited = resultOf(({ budget }, views) => {
        const found = new Members(budget);
        eachCommon(views, (member) => {
          found.add(member, 0, member.length);
          return found.length < max;
        });
        return found;
      }, sets);
      expect(limited.length).toBe(Math.min(max, common.length));
    }),
  );
});

test("sets: long members are compared too", () => {
  const db = new OracleKeyspace().database(0);
  const one = Buffer.from("1");
  const other = Buffer.from("2");
  const long = Buffer.alloc(2 ** 20 + 1, "x");
  db.set(one).add(long);
  db.set(other).add(long);
  db.set(other).add(Buffer.concat([long, long]));
  const members = union(db, setsAt(db, [one, other]));
  expect(members.starts.map((_, n) => members.at(n).length)).toEqual([
    long.length,
    2 * long.length,
  ]);
});
