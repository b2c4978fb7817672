// Goal: a collection counts as whole only if reading all of it loads nothing.
// Method: random elements are read after everything was evicted, so that some pages are in memory.
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { Databases } from "../databases.ts";
import { ResidentSet } from "../resident/resident.ts";
import { Shelf } from "../testing/shelf.ts";
import { WholeCollections } from "./whole-collections.ts";

const members = Array.from({ length: 600 }, (_, n) => Buffer.from(`member ${n}`));
const long = Buffer.alloc(600, "long value");
const keys = ["hash", "long", "set", "list", "sorted"].map((name) => Buffer.from(name));
const [hash, longHash, set, list, sorted] = keys as [Buffer, Buffer, Buffer, Buffer, Buffer];

function fill(keyspace: Databases): void {
  const db = keyspace.database(0);
  for (const [n, member] of members.entries()) {
    keyspace.beginCommand(false);
    db.hash(hash).set(member, member);
    if (n < 200) db.hash(longHash).set(member, n % 20 === 0 ? long : member);
    db.set(set).add(member);
    db.list(list).insert(n, member);
    db.sortedSet(sorted).set(member, n);
  }
}

/** Reads up to `count` elements of a key from a position on, with their values. */
function read(keyspace: Databases, key: Buffer, from: number, count: number): void {
  keyspace.beginCommand(true);
  const db = keyspace.database(0);
  const nothing = (): void => {};
  const field = (_: Buffer, _start: number, _end: number, value: Buffer): number => value.length;
  if (key === hash || key === longHash) db.hash(key).visit(from, count, field);
  else if (key === set) db.set(key).visit(from, count, nothing);
  else if (key === list) db.list(key).visit(from, count, nothing);
  else {
    db.sortedSet(key).visit(from, count, nothing);
    for (const member of members.slice(from, from + count)) db.sortedSet(key).score(member);
  }
}

test.each(keys)("whole: reading a whole %s loads nothing", { tags: "slow" }, (key) => {
  const shelf = new Shelf();
  const resident = new ResidentSet(shelf, 7);
  resident.execution.enter("apply", 0);
  const keyspace = new Databases(resident, shelf);
  shelf.attach(keyspace);
  resident.index = 1;
  fill(keyspace);
  shelf.begin();
  shelf.land();
  const next = chooser(key.length);
  const found = { whole: 0, partial: 0 };
  for (let round = 0; round < 60; round++) {
    resident.evictAll();
    const length = key === longHash ? 200 : members.length;
    if (round % 3 === 0) read(keyspace, key, 0, length);
    else for (let n = round >> 2; n > 0; n--) read(keyspace, key, Math.floor(next() * length), 1);
    const id = resident.lookup(1, key, 0, key.length, 0);
    expect(resident.pages.isWhole(id)).toBe(false);
    new WholeCollections(resident).inspect(id);
    const { loads } = shelf;
    read(keyspace, key, 0, length);
    expect(resident.pages.isWhole(id)).toBe(shelf.loads === loads);
    if (resident.pages.isWhole(id)) found.whole++;
    else found.partial++;
  }
  expect(found.whole).toBeGreaterThan(10);
  expect(found.partial).toBeGreaterThan(10);
  new WholeCollections(resident).inspect(resident.lookup(1, key, 0, key.length, 0));
  resident.evict(0, keyspace.ids);
  expect(resident.pages.isWhole(resident.lookup(1, key, 0, key.length, 0))).toBe(false);
});
