// Goal: every page of a deleted collection is deleted, after the pages that it refers to. An
// interrupted job can start again from the root.
// Method: drop collections with long elements, evict pages, and start again after random steps.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sized } from "../../../platform/testing/sized.ts";
import { treeKind } from "./kinds.ts";
import { DroppedPages } from "./reclaim.ts";
import { limitsOf, randomNumbers, StoredCollection } from "./testing/fixture.ts";
import { ShelfPages } from "./testing/shelf.ts";

test("reclaim: all pages of a dropped collection are deleted, in spite of interruptions", {
  tags: "slow",
}, async () => {
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), fc.boolean(), (seed, hasLong) => {
      const random = randomNumbers(seed);
      const stored = new StoredCollection(limitsOf(256), treeKind.hash);
      const { shelf } = stored;
      for (let step = 0; step < 3000; step++) {
        // Long keys with a common beginning need long separators.
        const key = Buffer.from(`${hasLong ? "k".repeat(random(3) * 60) : ""}${random(10_000)}`);
        const value = Buffer.alloc(hasLong && random(20) === 0 ? 300 : random(30));
        stored.open().tree.set(0, key, 0, key.length, value);
      }
      stored.audit();
      const { root, store } = stored.collection;
      store.open(root);
      const { length, start } = store;
      const copy = Buffer.from(store.buffer.subarray(start, start + length));
      shelf.evict(() => random(2) === 0);
      const pages = new ShelfPages(shelf);
      let deleted = 0;
      for (let dropped = new DroppedPages(pages, stored.keyspace, copy); ; deleted++) {
        const page = dropped.next();
        if (page === 0) break;
        pages.delete(page);
        if (random(200) === 0) dropped = new DroppedPages(pages, stored.keyspace, copy);
      }
      expect(deleted).toBeGreaterThan(100);
      expect(shelf.pageCount).toBe(1);
    }),
    { numRuns: sized(4, 10) },
  );
});
