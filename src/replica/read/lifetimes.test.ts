// Goal: the average lifetime follows the visited keys, separately for each keyspace.
import { expect, test } from "vitest";
import { Lifetimes } from "./lifetimes.ts";

test("lifetimes: the average follows the visited keys", () => {
  const lifetimes = new Lifetimes();
  expect(lifetimes.of(1)).toBe(0);
  for (const ms of [1000, 2000, 6000]) lifetimes.add(1, ms);
  lifetimes.add(2, 500);
  expect([lifetimes.of(1), lifetimes.of(2)]).toEqual([3000, 500]);
  for (let n = 0; n < 100_000; n++) lifetimes.add(1, 50);
  expect(lifetimes.of(1)).toBe(50);
});

test("lifetimes: dropped keyspaces are forgotten", () => {
  const lifetimes = new Lifetimes();
  for (let keyspace = 1; keyspace <= 20; keyspace++) lifetimes.add(keyspace, 1000);
  lifetimes.keep(Uint32Array.of(19, 20));
  expect([1, 18, 19, 20].map((keyspace) => lifetimes.of(keyspace))).toEqual([0, 0, 1000, 1000]);
});
