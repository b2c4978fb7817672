// Goal: a bulk operation leaves the same state as single operations, and accesses no memory outside
// the given buffers.
// @module-tag slow

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nativeEntries } from "../../../platform/native/entries.ts";
import { databasesMax } from "../encoding-limits.ts";
import { BulkEntries, cachePrefetchKeysMax } from "./bulk-entries.ts";
import { EntryTable } from "./entries.ts";

for (const { way, native, tags } of [
  { way: "one by one", native: null, tags: [] },
  { way: "many at once", native: nativeEntries, tags: ["addon"] },
]) {
  test(`many: a cache prefetch ${way} changes no entry and returns the hashes`, { tags }, () => {
    const entries = new EntryTable(3);
    const many = new BulkEntries(entries, native);
    const other = new BulkEntries(new EntryTable(4), native);
    const all = Buffer.from(Array.from({ length: 4000 }, (_, n) => `key ${n}`).join());
    const spans = Array.from({ length: 4000 }, (_, n) => {
      const start = all.indexOf(`key ${n}`);
      return { start, end: start + `key ${n}`.length, keyspace: 1 + (n % 3) };
    });
    const hashes = spans.map(({ start, end, keyspace }) =>
      entries.hashOf(keyspace, all, start, end),
    );
    const ids: number[] = [];
    for (const [n, { start, end, keyspace }] of spans.slice(0, 2000).entries()) {
      const bytes = n % 50 === 0 ? 200_000 : n % 100;
      const id = entries.insert(hashes[n]!, keyspace, all, start, end, bytes);
      entries.setFlags(id, 1);
      ids.push(id);
      // Tables and memory are reallocated between calls, and two entry tables alternate.
      for (const set of [many, other]) {
        for (const m of [n, n + 1, n + 2000])
          set.named.add(
            m % cachePrefetchKeysMax,
            spans[m]!.keyspace,
            spans[m]!.start,
            spans[m]!.end,
          );
        set.cachePrefetchKeys(all, cachePrefetchKeysMax);
      }
      expect(many.named.hash((n + 1) % cachePrefetchKeysMax)).toBe(hashes[n + 1]);
    }
    entries.remove(ids[7]!);
    const before = [entries.bytes, entries.count, entries.top];
    for (let n = 0; n < 4000; n += cachePrefetchKeysMax) {
      for (let m = 0; m < cachePrefetchKeysMax; m++) {
        const { keyspace, start, end } = spans[n + m]!;
        many.named.add(m, keyspace, start, end);
      }
      many.cachePrefetchKeys(all, cachePrefetchKeysMax);
      const named = Array.from({ length: cachePrefetchKeysMax }, (_, m) => many.named.hash(m));
      expect(named).toEqual(hashes.slice(n, n + cachePrefetchKeysMax));
    }
    expect([entries.bytes, entries.count, entries.top]).toEqual(before);
    for (const [n, { start, end, keyspace }] of spans.entries())
      expect(entries.find(hashes[n]!, keyspace, all, start, end)).toBe(n === 7 ? 0 : (ids[n] ?? 0));
  });
}

test("many: the addon and JavaScript hash keys of every length alike", { tags: "addon" }, () => {
  const bytes = Buffer.from(Array.from({ length: 64 }, (_, n) => 255 - n));
  for (const native of [null, nativeEntries]) {
    const entries = new EntryTable(-77);
    const many = new BulkEntries(entries, native);
    for (let end = 0; end <= bytes.length; end++) {
      many.named.add(0, 0xffff_ffff, end >> 2, end);
      many.cachePrefetchKeys(bytes, 1);
      expect(many.named.hash(0)).toBe(entries.hashOf(0xffff_ffff, bytes, end >> 2, end));
    }
  }
});

describe("with the addon", { tags: "addon" }, () => {
  const native = nativeEntries!;
  const slotsOfLines = 64;
  /** The tables of an empty set, with room for `slotsOfLines` entries. */
  const tablesFor = (lines: Int32Array): Int32Array[] => {
    const { words } = new EntryTable(1).tables;
    return words.map((table, n) => (n < 64 ? new Int32Array(512) : n === 64 ? lines : table));
  };

  test("many: ranges outside the buffer, the rows or the tables are refused", () => {
    const lines = new Int32Array(slotsOfLines * 16);
    const tables = tablesFor(lines);
    const rows = (...row: number[]) => Int32Array.of(1, 3, 5, 1, ...row);
    const key = Buffer.alloc(8);
    native.cachePrefetchKeys(tables, [], -1, key, rows(0, 8, 0, 0));
    for (const bad of [rows(1, 0, 0, 0), rows(0, 9, 0, 0), rows(-1, 4, 0, 0), rows(0, 8, 0)])
      expect(() => native.cachePrefetchKeys(tables, [], -1, key, bad)).toThrow(RangeError);
    const rest = new Int32Array(4 + 4 * 65);
    rest[3] = 65;
    expect(() => native.cachePrefetchKeys(tables, [], -1, key, rest)).toThrow(RangeError);
    const other = rows(0, 8, 0, 0);
    expect(() => native.cachePrefetchKeys([], [], -2, key, other)).toThrow(TypeError);
    for (let n = 0; n < tables.length; n++) {
      // Heads and sizes are checked only when they are used.
      if (n === 64 || n === 69 || n === 71) continue;
      const short = tables.map((table, at) => (at === n ? new Int32Array(1) : table));
      if (n === 68) short[n] = new Int32Array(0);
      else expect(() => native.cachePrefetchKeys(short, [], -2, key, other)).toThrow(RangeError);
    }
    const odd = tables.map((table, n) => (n === 5 ? new Int32Array(500) : table));
    expect(() => native.cachePrefetchKeys(odd, [], -2, key, other)).toThrow(RangeError);
    const shards = tables.slice(0, 64);
    // An entry beyond the fields, then an address beyond the pieces.
    for (const table of shards) for (let at = 0; at < 512; at += 2) table.set([other[7]!, 1e9], at);
    native.cachePrefetchKeys(tables, [], -3, key, other);
    for (const table of shards) for (let at = 1; at < 512; at += 2) table[at] = 2;
    new Float64Array(lines.buffer).fill(2 ** 40);
    native.cachePrefetchKeys(tables, [Buffer.alloc(8)], -4, key, other);
  });

  test("many: evictions that leave their buffers are refused", () => {
    const { words, pieces, generation } = new EntryTable(1).tables;
    expect(() => native.evictMany(words, pieces, generation, new Int32Array(21))).toThrow(
      RangeError,
    );
  });

  test("many: corrupt tables cause no access outside their memory", async () => {
    const words = fc.oneof(
      { weight: 4, arbitrary: fc.nat(9) },
      fc.constantFrom(-1, 0x7fff_ffff, -0x8000_0000, 64, 65, 1023),
    );
    let generation = -100;
    const doubles = fc.oneof(fc.nat(70), fc.constantFrom(-1, Number.NaN, 1e300, 2 ** 31, 2 ** 40));
    await fc.assert(
      fc.property(
        fc.array(words, { minLength: 40, maxLength: 40 }),
        fc.array(doubles, { minLength: 3, maxLength: 3 }),
        (given, counts) => {
          const tables = tablesFor(new Int32Array(slotsOfLines * 16));
          const made = tables.map((table, n) =>
            n === 67
              ? new Int32Array(Float64Array.from(counts).buffer)
              : table.map((_, at) => given[(at * (n + 1)) % given.length]),
          );
          const pieces = [Buffer.alloc(1 << 18), Buffer.alloc(8)];
          const at = --generation;
          const eviction = new Int32Array(6 + databasesMax);
          eviction.set([given[0], 200]);
          native.evictMany(made, pieces, at, eviction);
        },
      ),
      { numRuns: 300 },
    );
  });
});
