// Goal: a list keeps its place for the next command, and notices every change in between.
// Method: random changes of large lists, mostly at their ends, with deletions, copies, renames and
// evictions between them, compared with arrays.
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { Databases } from "../databases.ts";
import { ResidentSet } from "../resident/resident.ts";
import { Shelf } from "../testing/shelf.ts";

const names = ["a", "b", "c"];
const elementBytesMax = 60;

test("list: random changes at the ends find every change between them", () => {
  const shelf = new Shelf();
  const resident = new ResidentSet(shelf, 7);
  resident.execution.enter("apply", 0);
  const keyspace = new Databases(resident, shelf);
  shelf.attach(keyspace);
  const db = keyspace.database(0);
  const next = chooser(11);
  const pick = (count: number): number => Math.floor(next() * count);
  const expected = new Map<string, string[]>(names.map((name) => [name, []]));
  const valueAt = (name: string, position: number): string | undefined =>
    db.list(Buffer.from(name)).get(position)?.toString();

  const change = (name: string, items: string[]): void => {
    const key = Buffer.from(name);
    const other = names[pick(names.length)];
    const chance = pick(400);
    const atEnd = next() < 0.5;
    if (chance === 0) {
      db.delete(key);
      items.length = 0;
    } else if (chance === 1 && other !== name && items.length > 0) {
      db.copy(key, db, Buffer.from(other));
      expected.set(other, [...items]);
    } else if (chance === 2 && other !== name && items.length > 0) {
      db.rename(key, Buffer.from(other));
      expected.set(other, [...items]);
      items.length = 0;
    } else if (chance < 10 && items.length > 0) {
      const at = pick(items.length);
      db.list(key).delete(at, 3);
      items.splice(at, 3);
    } else if (chance < 150 && items.length > 0) {
      const at = atEnd ? items.length - 1 : 0;
      expect(valueAt(name, at)).toBe(items[at]);
      db.list(key).delete(at, 1);
      items.splice(at, 1);
    } else {
      const value = `${resident.index} `.padEnd(pick(elementBytesMax), "x");
      const at = chance < 160 ? pick(items.length + 1) : atEnd ? items.length : 0;
      db.list(key).insert(at, Buffer.from(value));
      items.splice(at, 0, value);
    }
  };

  for (let round = 0; round < 20_000; round++) {
    resident.index++;
    keyspace.beginCommand(false);
    // A client usually changes the same list several times.
    const name = names[(round >> 4) % names.length];
    change(name, expected.get(name) as string[]);
    if (pick(300) === 0) {
      shelf.begin();
      shelf.land();
      if (next() < 0.5) resident.evictAll();
      else resident.evict(resident.bytes >> 1, keyspace.ids);
    }
    if (round % 500 !== 0) continue;
    for (const [each, items] of expected) {
      keyspace.beginCommand(true);
      const found: string[] = [];
      db.list(Buffer.from(each)).visit(0, items.length + 1, (buffer, start, end) =>
        found.push(buffer.toString("latin1", start, end)),
      );
      expect(found).toEqual(items);
    }
  }
});
