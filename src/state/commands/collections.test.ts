// Goal: the stored collections meet the contract of src/state/keyspace/collections.ts, whichever
// pages are resident, and leave no page behind.
// Method: random calls on Maps and arrays, on a fully resident keyspace and on one that flushes and
// evicts everything at random. Collections grow beyond their compact encodings and disappear.
// @module-tag slow

import { expect, test } from "vitest";
import { Choices } from "../../../test/differential/random.ts";
import { sized } from "../../platform/testing/sized.ts";
import type { Database } from "../keyspace/api.ts";
import { flag, pageBit } from "../keyspace/resident/entries.ts";
import { OracleKeyspace } from "./testing/oracle.ts";
import { ResidentSubject } from "./testing/resident.ts";

type Step = (db: Database) => unknown;

const key = Buffer.from("key");

/** Elements in the order in which they are visited, as text. */
function elementsOf(db: Database, type: string): string[] {
  const found: string[] = [];
  const text = (buffer: Buffer, start: number, end: number): string =>
    buffer.toString("latin1", start, end);
  if (type === "hash")
    db.hash(key).visit(0, 1e6, (field, from, to, value, start, end) =>
      found.push(`${text(field, from, to)}=${text(value, start, end)}`),
    );
  else if (type === "set") db.set(key).visit(0, 1e6, (...at) => found.push(text(...at)));
  else if (type === "list") db.list(key).visit(0, 1e6, (...at) => found.push(text(...at)));
  else
    db.sortedSet(key).visit(0, 1e6, (buffer, start, end, score) =>
      found.push(`${text(buffer, start, end)} ${score}`),
    );
  const isOrdered = type === "list" || type === "zset" || db.encoding(key) !== "hashtable";
  return isOrdered ? found : found.sort();
}

const copied = (value: Buffer | null): string | undefined => value?.toString("latin1");

function stepOf(type: string, choices: Choices, grow: boolean): Step {
  const long = choices.once(500) ? "x".repeat(choices.below(3000)) : "";
  const number = choices.below(3000) - 1000;
  const member = Buffer.from(choices.once(300) ? `m${number}${long}` : `${number}`);
  const value = Buffer.from("v".repeat(choices.below(40)) + long);
  const add = choices.below(100) < (grow ? 80 : 25);
  const at = choices.below(1e6) / 1e6;
  const score = choices.once(3) ? choices.below(9) - 4 : number / 3;
  const removed = choices.once(9) ? 3 : 1;
  if (type === "hash") {
    if (add) return (db) => db.hash(key).set(member, value);
    if (choices.once(3)) return (db) => copied(db.hash(key).get(member));
    return (db) => db.hash(key).delete(member);
  }
  if (type === "set") {
    if (add) return (db) => db.set(key).add(member);
    if (choices.once(3)) return (db) => db.set(key).has(member);
    return (db) => db.set(key).delete(member);
  }
  if (type === "list") {
    const place = choices.once(3) ? 0 : choices.once(2) ? 1 : at;
    const indexOf = (length: number): number => Math.floor(place * length);
    if (add) return (db) => db.list(key).insert(indexOf(db.list(key).length), value);
    const last = (db: Database): number =>
      Math.min(indexOf(db.list(key).length), db.list(key).length - 1);
    if (choices.once(3)) return (db) => copied(db.list(key).get(last(db)));
    if (choices.once(3))
      return (db) => db.list(key).length > 0 && db.list(key).set(last(db), value);
    return (db) => db.list(key).length > 0 && db.list(key).delete(last(db), removed);
  }
  if (add) return (db) => db.sortedSet(key).set(member, score);
  if (choices.once(4)) return (db) => db.sortedSet(key).rank(member);
  if (choices.once(4)) return (db) => db.sortedSet(key).countBelow(score, member.length % 2 === 0);
  if (choices.once(4)) return (db) => db.sortedSet(key).score(member);
  if (choices.once(20))
    return (db) => db.sortedSet(key).deleteRange(Math.floor(at * db.sortedSet(key).length), 5);
  return (db) => db.sortedSet(key).delete(member);
}

/** Pages that exist in memory or in the store. */
function pagesOf(subject: ResidentSubject): number {
  subject.unload();
  return [...subject.shelf.records.keys()].filter((name) => Number(name.split(":")[0]) >= pageBit)
    .length;
}

test.each(["hash", "set", "list", "zset"])(
  "collections: a %s equals its model",
  { tags: "slow" },
  (type) => {
    for (let seed = 1; seed <= sized(1, 3); seed++) {
      const choices = new Choices(seed);
      const oracle = new OracleKeyspace();
      const subjects = [new ResidentSubject(), new ResidentSubject()];
      const databases = subjects.map(({ keyspace }) => keyspace.database(0));
      const model = oracle.database(0);
      for (let n = 0; n < sized(4001, 8000); n++) {
        const step = stepOf(type, choices, n % 4000 < 2500);
        const expected = step(model);
        for (const [which, subject] of subjects.entries()) {
          subject.nextEntry();
          if (which === 1 && choices.once(200)) subject.unload();
          subject.keyspace.beginCommand(false);
          expect(step(databases[which]!), `step ${n}`).toEqual(expected);
        }
        if (n % 500 !== 0) continue;
        const elements = elementsOf(model, type);
        for (const db of databases) {
          expect(elementsOf(db, type)).toEqual(elements);
          expect(db.encoding(key)).toBe(model.encoding(key));
        }
        expect(databases[0]!.modified(key)).toEqual(databases[1]!.modified(key));
      }
      for (const db of databases) db.delete(key);
      for (const { resident } of subjects) expect(resident.dropped.waiting).toBeLessThan(2);
    }
  },
);

test("collections: the key disappears with its last element, and leaves no page", () => {
  const subject = new ResidentSubject();
  const db = subject.keyspace.database(0);
  for (const seed of [1, 2]) {
    const choices = new Choices(seed);
    subject.nextEntry();
    for (let n = 0; n < 2000; n++) db.hash(key).set(Buffer.from(`f${n}`), Buffer.alloc(n));
    expect(pagesOf(subject)).toBeGreaterThan(100);
    subject.nextEntry();
    const names = Array.from({ length: 2000 }, (_, n) => `f${n}`);
    names.sort(() => choices.below(3) - 1);
    for (const name of names) expect(db.hash(key).delete(Buffer.from(name))).toBe(true);
    expect(db.exists(key)).toBe(false);
    expect(pagesOf(subject)).toBe(0);
    expect(subject.resident.entries.flags(1) & flag.dirty).toBe(0);
  }
});
