import { expect, test } from "vitest";
import { AssertionError } from "../../base/assert.ts";
import { Budget } from "./budget.ts";
import { Databases } from "./databases.ts";
import { Execution } from "./execution.ts";
import { ResidentSet } from "./resident/resident.ts";
import { Shelf } from "./testing/shelf.ts";

const [text, hash, absent] = ["text", "hash", "absent"].map((name) => Buffer.from(name));

function filled(): Databases {
  const shelf = new Shelf();
  const databases = new Databases(new ResidentSet(shelf, 7), shelf);
  shelf.attach(databases);
  const outer = databases.execution.enter("apply", 1000);
  databases.database(0).setString(text, text);
  databases.database(0).hash(hash).set(text, text);
  databases.execution.leave(outer);
  return databases;
}

test.for(["idle", "read", "dry-run", "inspect", "reclaim"] as const)(
  "execution: no key can change in the mode %s",
  (kind) => {
    const databases = filled();
    const db = databases.database(0);
    if (kind !== "idle") databases.execution.enter(kind, 1000);
    const changes = [
      () => db.setString(absent, absent),
      () => db.string(text).write(0, absent),
      () => db.hash(hash).set(text, absent),
      () => db.delete(text),
      () => db.setExpireAt(text, 5000),
      () => db.rename(text, absent),
      () => databases.users.set("name", "rules"),
      () => databases.flush(0),
      () => databases.swap(0, 1),
    ];
    for (const change of changes) expect(change).toThrow(AssertionError);
    databases.beginCommand(true);
    expect([db.getString(text), db.hash(hash).get(text)]).toEqual([text, text]);
    expect([db.expireAt(text), db.exists(absent)]).toEqual([0, false]);
  },
);

test("execution: nested modes leave the outer mode as it was, even if they throw", () => {
  const execution = new Execution();
  const budget = new Budget();
  execution.enter("apply", 1000, budget);
  execution.beginScript();
  execution.beginCommand(true, true);
  const fail = (): never => {
    execution.ignoreLookups();
    throw new RangeError(`${execution.nowMs} ${execution.isScripted}`);
  };
  const nested = () => execution.inspect(3000, fail, new Budget());
  expect(() => execution.inspect(2000, nested)).toThrow("3000 false");
  const { kind, nowMs, isScripted, countsHits, notesAccesses } = execution;
  expect([kind, nowMs]).toEqual(["apply", 1000]);
  expect([isScripted, countsHits, notesAccesses]).toEqual([true, true, true]);
  expect(execution.budget).toBe(budget);
});

test("execution: a mode that was not left is detected when the outer one ends", () => {
  const execution = new Execution();
  const outer = execution.enter("apply", 1000);
  execution.enter("read", 2000);
  expect(() => execution.leave(outer)).toThrow(AssertionError);
});

test.for([
  ["apply", true],
  ["read", true],
  ["dry-run", false],
  ["inspect", false],
] as const)("execution: lookups in the mode %s appear in the statistics: %s", ([kind, appears]) => {
  const databases = filled();
  const db = databases.database(0);
  databases.execution.enter(kind, 9000);
  databases.beginCommand(true);
  db.exists(text);
  databases.execution.countHits(true);
  db.exists(absent);
  const seen = [databases.hits, databases.misses, db.accesses(text)?.idleSeconds];
  expect(seen).toEqual(appears ? [1, 1, 0] : [0, 0, 8]);
});
