// Goal: a group that was removed before an erasure does not bring its keys back.
import { expect, test } from "vitest";
import { erasuresMissed } from "./erasures.ts";

test("a group takes the later erasures of the other groups", () => {
  const listed = [Buffer.from(JSON.stringify({ order: { groups: [0, 1], requestedMs: 1000 } }))];
  expect(erasuresMissed(listed, 999)).toEqual(listed);
  // A group that was added later may hold new keys with the prefix.
  expect(erasuresMissed(listed, 1001)).toEqual([]);
});
