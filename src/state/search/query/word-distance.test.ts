// Goal: the distance between two words, which divides a document's score, never changes.
import { expect, test } from "vitest";
import { digestOf } from "../../../platform/testing/digest.ts";
import { smallestDistance } from "./word-distance.ts";

test.each([
  [[1, 20], [9, 17, 30], 3],
  [[4], [4, 5], 0],
  [[1, 5, 6], [5, 9], 0],
  [[1, 9], [2, 9], 1],
  [[4, 5], [5], 1],
])("word distance: between %j and %j it is %i", (ones, others, distance) => {
  expect(smallestDistance(ones, others)).toBe(distance);
  expect(smallestDistance(others, ones)).toBe(distance);
});

test("word distance: the results are frozen", () => {
  const digest = digestOf(2000, ({ below }) => {
    const positions = (): number[] =>
      Array.from({ length: 1 + below(5) }, () => below(30)).sort((one, other) => one - other);
    return smallestDistance(positions(), positions());
  });
  expect(digest).toBe("e33fd4c43313ffc5");
});
