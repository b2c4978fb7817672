// Goal: the facts that startup derives from a keyring file are right for each kind of database.
import { expect, test } from "vitest";
import { activeKey, bornEncrypted, historiesDiffer, migratedAt, newHistoryId } from "./document.ts";
import { activate, add, clearCluster, clusterAfter, cutovers, fileOf } from "./testing/cluster.ts";
import { testRandom } from "./testing/world.ts";

test("document: histories differ only if both are known", () => {
  const [one, other] = [1, 2].map((seed) => newHistoryId(testRandom(seed)));
  expect(historiesDiffer(one, other)).toBe(true);
  for (const [first, second] of [
    [one, one],
    [one, ""],
    ["", one],
  ])
    expect(historiesDiffer(first, second)).toBe(false);
});

test("document: a database that began with keys stays born encrypted after a rotation", () => {
  const file = fileOf(clusterAfter(...cutovers, add(4, "log", 2), activate(4, "log", 2)));
  expect([bornEncrypted(file), migratedAt(file), activeKey(file, "log")]).toEqual([true, 0, 4]);
});

test("document: a migrated database remembers that it was unencrypted", () => {
  const world = clearCluster();
  expect(bornEncrypted(fileOf(world))).toBe(false);
  world.bootstrap();
  for (const cutover of cutovers) world.change(cutover);
  expect([bornEncrypted(fileOf(world)), migratedAt(fileOf(world))]).toEqual([false, 4]);
});
