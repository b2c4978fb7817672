// Goal: the guarantee of SCAN. Elements that exist during a whole iteration are returned, each call
// returns at least COUNT elements, and equal hashes stay together.
// Method: hashes from a small range, so that many are equal. Other elements are added and removed
// during the scan.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { treeKind } from "./kinds.ts";
import { cursorMax, scan } from "./scan.ts";
import { limitsOf, randomNumbers, StoredCollection } from "./testing/fixture.ts";

const extremes = [-0x8000_0000, 0x7fff_ffff, -1, 0];

test("scan: elements that stay are returned while others are added and removed", {
  tags: "slow",
}, async () => {
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), fc.integer({ min: 1, max: 50 }), (seed, count) => {
      const random = randomNumbers(seed);
      const stored = new StoredCollection(limitsOf(256), treeKind.set);
      const hashes = [...extremes, ...Array.from({ length: 200 }, () => random(2 ** 32) - 2 ** 31)];
      const change = (name: string, add: boolean) => {
        const member = Buffer.from(name);
        const hash = hashes[Number(name.slice(4)) % hashes.length];
        if (add) stored.open().tree.set(hash, member, 0, member.length);
        else stored.open().tree.remove(hash, member, 0, member.length);
      };
      for (let n = 0; n < 1000; n++) change(`stay${n}`, true);
      const found = new Set<string>();
      let cursor = 0;
      do {
        const prefixes: number[] = [];
        const next = scan(stored.open(), cursor, count, ({ key, prefix }) => {
          found.add(key.buffer.toString("latin1", key.start, key.end));
          prefixes.push(prefix);
        });
        expect(prefixes.length >= count || next === 0).toBe(true);
        // The next call begins behind the last hash of this one.
        if (next !== 0) expect(next - 0x8000_0000).toBeGreaterThan(prefixes.at(-1) as number);
        cursor = next;
        for (let n = 0; n < 20; n++) change(`temp${random(1000)}`, random(2) === 0);
      } while (cursor !== 0);
      for (let n = 0; n < 1000; n++) expect(found.has(`stay${n}`)).toBe(true);
      expect(scan(stored.open(), cursorMax + 1, 1, () => expect.unreachable())).toBe(0);
    }),
    { numRuns: 20 },
  );
});

test("scan: a collection in a single page is returned at once", () => {
  const stored = new StoredCollection(limitsOf(1024), treeKind.set);
  for (let n = 0; n < 20; n++) stored.open().tree.set(n, Buffer.from("member"), 0, 6);
  let visited = 0;
  expect(scan(stored.open(), 5, 1, () => visited++)).toBe(0);
  expect(visited).toBe(20);
});
