// Goal: the database interface handles its edge cases: views passed back in, expiry, rename,
// deletion and copy-on-write during a flush, swapped databases, eviction order.
// Method: one short scenario per case.

import { expect, test, vi } from "vitest";
import type { Databases } from "./databases.ts";
import type { ResidentSet } from "./resident/resident.ts";
import { switchMode } from "./testing/mode.ts";
import { bytes, Model } from "./testing/model.ts";
import { nameOf, type Shelf } from "./testing/shelf.ts";

/** Empty databases at entry 1 and time 1000. */
function fresh(): { shelf: Shelf; resident: ResidentSet; databases: Databases } {
  const { shelf, resident, databases } = new Model();
  resident.index = 1;
  return { shelf, resident, databases };
}

test("databases: a returned view can be passed back in as a value or a key", () => {
  for (const length of [1, 40, 5000, 300_000]) {
    const { databases } = fresh();
    const one = databases.database(0);
    const content = Buffer.alloc(length, "0123456789");
    const set = (): Buffer => {
      one.setString(bytes("k"), content);
      return one.getString(bytes("k"))!;
    };
    one.setString(bytes("k"), set());
    expect(one.getString(bytes("k"))).toEqual(content);
    one.setString(bytes("k"), set().subarray(length >> 1));
    expect(one.getString(bytes("k"))).toEqual(content.subarray(length >> 1));
    one.setString(bytes("other"), set(), { keepTtl: true });
    expect(one.getString(bytes("other"))).toEqual(content);
    one.setString(set(), bytes("named by a value"));
    expect(one.getString(content)).toEqual(bytes("named by a value"));
    expect(one.copy(bytes("other"), one, set())).toBe(true);
    expect(one.getString(content)).toEqual(content);
    one.setString(content, one.getString(content)!.subarray(0, 1));
    expect(one.getString(content)).toEqual(content.subarray(0, 1));
    expect(one.rename(bytes("k"), set())).toBe(true);
    expect(one.getString(content)).toEqual(content);
    expect(one.exists(bytes("k"))).toBe(false);
  }
});

test("databases: only keys that are not resident are prefetched from the store", () => {
  const { databases, resident, shelf } = fresh();
  const names = ["a", "b", "c", "d"].map(bytes);
  for (const name of names.slice(0, 2)) databases.database(0).setString(name, bytes("v"));
  const buffer = Buffer.concat(names);
  const places = Int32Array.from(names, (_, n) => n);
  const ends = places.map((place) => place + 1);
  const before = [resident.bytes, databases.hits, databases.misses, shelf.loads];
  databases.prefetch.prefetch(buffer, places, ends, new Int32Array(4), 4);
  expect(shelf.prefetched).toBe(2);
  databases.prefetch.prefetch(buffer, places, ends, new Int32Array(4).fill(1), 4);
  expect(shelf.prefetched).toBe(4);
  expect([resident.bytes, databases.hits, databases.misses, shelf.loads]).toEqual(before);
  // Keys in separate buffers: at most 16, none from a long key on, and no single key.
  const one = databases.database(0);
  for (const [keys, from, expected] of [
    [names, 0, 2],
    [names, 2, 2],
    [names, 3, 0],
    [Array.from({ length: 40 }, (_, n) => bytes(`absent${n}`)), 20, 16],
    [[bytes("x"), bytes("y"), Buffer.alloc(65, "l"), bytes("z")], 0, 2],
    [[], 0, 0],
  ] as const) {
    shelf.prefetched = 0;
    one.prefetch(keys, from);
    expect(shelf.prefetched).toBe(expected);
  }
  expect([resident.bytes, databases.hits, databases.misses, shelf.loads]).toEqual(before);
  // Prefetch ignores errors: the read of the key reports them.
  vi.spyOn(shelf, "endPrefetch").mockImplementation(() => {
    throw new Error("unreadable");
  });
  one.prefetch([bytes("x"), bytes("y")], 0);
  vi.restoreAllMocks();
});

test("databases: growing in place keeps the beginning and zeroes the rest", () => {
  const { databases } = fresh();
  const one = databases.database(0);
  one.setString(bytes("k"), Buffer.alloc(400, 0xff));
  one.setString(bytes("k"), Buffer.alloc(300, 0xff));
  one.string(bytes("k")).write(389, Buffer.alloc(1));
  expect(one.getString(bytes("k"))).toEqual(
    Buffer.concat([Buffer.alloc(300, 0xff), Buffer.alloc(90)]),
  );
  one.string(bytes("absent")).write(49, Buffer.alloc(1));
  expect(one.getString(bytes("absent"))).toEqual(Buffer.alloc(50));
});

test("databases: a key is absent from its expiry on, without becoming dirty", () => {
  const { databases, resident } = fresh();
  const one = databases.database(0);
  one.setString(bytes("k"), bytes("v"), { expireAt: 2000 });
  switchMode(databases, "apply", 1999);
  expect(one.exists(bytes("k"))).toBe(true);
  switchMode(databases, "apply", 2000);
  const dirty = [...resident.dirty.view];
  expect(one.exists(bytes("k"))).toBe(false);
  expect(one.modified(bytes("k"))).toBe(null);
  expect(one.delete(bytes("k"))).toBe(false);
  expect(one.setExpireAt(bytes("k"), 5000)).toBe(false);
  expect([...resident.dirty.view]).toEqual(dirty);
  // A read at a later time does not affect an entry with an earlier time.
  switchMode(databases, "apply", 1500);
  expect(one.getString(bytes("k"))).toEqual(bytes("v"));
});

test("databases: renaming a key to itself changes nothing, as in Redis", () => {
  const { databases, resident } = fresh();
  const one = databases.database(0);
  one.setString(bytes("k"), bytes("v"));
  resident.index = 2;
  expect(one.rename(bytes("k"), bytes("k"))).toBe(true);
  expect(one.rename(bytes("absent"), bytes("absent"))).toBe(false);
  expect(one.modified(bytes("k"))?.index).toBe(1);
});

test("databases: a deleted key stays deleted until its tombstone is flushed", () => {
  const { shelf, resident, databases } = fresh();
  const one = databases.database(0);
  const gone = (): void => {
    resident.evictAll();
    expect(one.exists(bytes("k"))).toBe(false);
  };
  one.setString(bytes("k"), bytes("v"));
  shelf.begin();
  shelf.land();
  one.delete(bytes("k"));
  gone();
  shelf.begin();
  gone();
  shelf.encode(1);
  gone();
  shelf.fail();
  gone();
  shelf.begin();
  shelf.land();
  gone();
  expect(resident.entries.count).toBe(0);
  expect(shelf.records.size).toBe(0);
});

test("databases: a frozen record is encoded once, before it changes", () => {
  const { shelf, resident, databases } = fresh();
  const one = databases.database(0);
  const changes: (() => unknown)[] = [
    () => one.setString(bytes("k"), bytes("new")),
    () => one.string(bytes("k")).write(0, bytes("xxx")),
    () => one.delete(bytes("k")),
    () => one.setExpireAt(bytes("k"), 9000),
    () => one.rename(bytes("k"), bytes("to")),
    () => one.copy(bytes("other"), one, bytes("k")),
  ];
  for (const [n, change] of changes.entries()) {
    one.setString(bytes("k"), bytes("old"));
    one.setString(bytes("other"), bytes("o"));
    shelf.begin();
    const before = shelf.early;
    change();
    change();
    expect(shelf.early - before).toBe(1);
    const id = databases.ids[0];
    const held = [...shelf.contents()].find(([name]) => name === `${id}:k`);
    expect(`${n} ${held?.[1]?.endsWith("kold")}`).toBe(`${n} true`);
    shelf.land();
    expect(resident.dirty.length).toBeGreaterThan(0);
  }
});

test("databases: SWAPDB and FLUSHDB change no entry; replaced ids are dropped", () => {
  const { databases, resident } = fresh();
  databases.database(0).setString(bytes("k"), bytes("zero"));
  databases.database(1).setString(bytes("k"), bytes("one"));
  const dirty = [...resident.dirty.view];
  databases.changed = false;
  databases.swap(0, 1);
  expect(databases.changed).toBe(true);
  expect(databases.database(0).getString(bytes("k"))).toEqual(bytes("one"));
  expect(databases.database(1).getString(bytes("k"))).toEqual(bytes("zero"));
  databases.changed = false;
  const old = databases.ids[0];
  for (let n = 0; n < 100; n++) databases.flush(0);
  expect(databases.changed).toBe(true);
  expect(databases.database(0).exists(bytes("k"))).toBe(false);
  expect(databases.database(1).exists(bytes("k"))).toBe(true);
  expect(databases.isLive(old)).toBe(false);
  expect(databases.droppedKeyspaces).toContain(old);
  expect(new Set([...databases.droppedKeyspaces, ...databases.ids]).size).toBe(116);
  expect([...resident.dirty.view]).toEqual(dirty);
});

test("databases: keys of a flushed database are evicted before recently used keys", () => {
  const { shelf, resident, databases } = fresh();
  for (let n = 0; n < 100; n++) {
    databases.database(0).setString(bytes(`dead ${n}`), Buffer.alloc(100));
    databases.database(1).setString(bytes(`live ${n}`), Buffer.alloc(100));
  }
  databases.flush(0);
  shelf.begin();
  shelf.land();
  resident.evict(resident.bytes >> 1, databases.ids);
  shelf.loads = 0;
  for (let n = 0; n < 100; n++) databases.database(1).exists(bytes(`live ${n}`));
  expect(shelf.loads).toBeLessThan(5);
});

test("databases: a second freeze during a flush is refused", () => {
  const { shelf, resident, databases } = fresh();
  databases.database(0).setString(bytes("k"), bytes("v"));
  shelf.begin();
  databases.database(0).setString(bytes("k"), bytes("w"));
  expect(() => resident.freeze()).toThrow("in progress");
});

test("databases: a corrupted record can be deleted, except just before its expiry", {
  tags: "slow",
}, () => {
  const expiries = [0, 999, 1000, 4000, 5001, 6000, 7000];
  for (const expireAt of expiries)
    for (const nowMs of [998, 1000, 3999, 4000, 5000, 5500, 6500]) {
      const whole = fresh();
      const corrupted = fresh();
      const deleted = [whole, corrupted].map(({ databases, resident, shelf }, n) => {
        switchMode(databases, "apply", 900);
        databases.database(0).setString(bytes("k"), bytes("v"), { expireAt });
        shelf.begin();
        shelf.land();
        resident.evictAll();
        if (n === 1) shelf.corrupted.add(nameOf(1, bytes("k")));
        switchMode(databases, "apply", nowMs);
        resident.index = 2;
        try {
          return databases.database(0).delete(bytes("k"));
        } catch {
          return null;
        }
      });
      // The key expires within the current second.
      const same = Math.ceil(expireAt / 1000) === Math.ceil(nowMs / 1000);
      const near = same && nowMs % 1000 !== 0;
      expect(deleted[1], `${expireAt} at ${nowMs}`).toBe(near ? null : deleted[0]);
      if (near) continue;
      const [one, other] = [whole, corrupted].map(({ databases, resident, shelf }) => {
        shelf.begin();
        shelf.land();
        resident.evictAll();
        const db = databases.database(0);
        return [shelf.contents(), db.deletedAt(bytes("k")), resident.dirtyBytes];
      });
      expect(other).toEqual(one);
    }
});

test("databases: the keys of a flushed database leave the memory once they are not pinned", () => {
  const { shelf, resident, databases } = fresh();
  for (const number of [0, 1]) databases.database(number).setString(bytes("k"), bytes("v"));
  databases.flush(0);
  const sweep = (): number => {
    resident.eviction.sweep((keyspace) => databases.isLive(keyspace));
    return resident.entries.count;
  };
  expect(sweep()).toBe(2);
  shelf.begin();
  shelf.land();
  expect(sweep()).toBe(1);
  expect(databases.database(1).getString(bytes("k"))).toEqual(bytes("v"));
});

test("databases: a collection's mark as whole is right after 2^31 evictions", () => {
  const { databases, resident } = fresh();
  const { pages } = resident;
  databases.database(0).setString(bytes("k"), bytes("v"));
  const root = resident.entries.top;
  pages.setWhole(root);
  Reflect.set(pages, "evictions", 2 ** 31 - 1);
  pages.evicted();
  expect(pages.isWhole(root)).toBe(false);
  pages.setWhole(root);
  expect(pages.isWhole(root)).toBe(true);
});
