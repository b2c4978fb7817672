// Goal: a full cache admits keys that are read twice, and not keys that are read once.
// Method: random hashes; a resident set over a store that counts loads.
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { bytes, Model } from "../testing/model.ts";
import { RecentMisses, rememberedMisses } from "./admission.ts";

/** Share of `hashes`, in this order, that were remembered as recent misses. */
function shareAgain(misses: RecentMisses, hashes: Int32Array): number {
  let again = 0;
  for (const hash of hashes) if (misses.again(hash)) again++;
  return again / hashes.length;
}

const random = chooser(5);
const hashesOf = (count: number): Int32Array =>
  Int32Array.from({ length: count }, () => (random() * 2 ** 32) | 0);

test("admission: a few missed keys are remembered, too many are forgotten", () => {
  const misses = new RecentMisses();
  const few = hashesOf(1000);
  expect(shareAgain(misses, few)).toBeLessThan(0.01);
  expect(shareAgain(misses, few)).toBeGreaterThan(0.99);
  const many = hashesOf(rememberedMisses * 8);
  expect(shareAgain(misses, many)).toBeLessThan(0.01);
  expect(shareAgain(misses, many)).toBeLessThan(0.01);
  const some = hashesOf(rememberedMisses);
  shareAgain(misses, some);
  const share = shareAgain(misses, some);
  expect(share).toBeGreaterThan(0.3);
  expect(share).toBeLessThan(0.7);
});

test("admission: a key becomes resident at its second miss, not at its first", () => {
  const { databases, resident, shelf } = new Model();
  resident.index = 1;
  const one = databases.database(0);
  const key = bytes("k");
  one.setString(key, bytes("v"));
  shelf.begin();
  shelf.land();
  resident.evictAll();
  databases.beginCommand(true);
  const replies: string[] = [];
  const reply = {
    nil: () => replies.push("nil"),
    bulkOf: () => expect.unreachable(),
    bulkFrom: (from: Buffer, start: number, end: number) =>
      replies.push(from.toString("latin1", start, end)),
  };
  const loads = (full: boolean): number => {
    const before = shelf.loads;
    databases.fullBytes = full ? -1 : Number.POSITIVE_INFINITY;
    one.replyWithString(reply, key, 0, 1);
    return shelf.loads - before;
  };
  // First miss, second miss with admission, hit.
  expect([loads(true), loads(true), loads(true)]).toEqual([1, 1, 0]);
  resident.evictAll();
  expect([loads(false), loads(false)]).toEqual([1, 0]);
  expect(replies).toEqual(["v", "v", "v", "v", "v"]);
  for (const fullBytes of [-1, -1, Number.POSITIVE_INFINITY]) {
    databases.fullBytes = fullBytes;
    one.replyWithString(reply, bytes("none"), 0, 4);
  }
  expect(replies.slice(5)).toEqual(["nil", "nil", "nil"]);
  expect([databases.hits, databases.misses]).toEqual([5, 3]);
});
