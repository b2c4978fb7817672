// Goal: distances never change by a bit, and a search always visits the same cells in one order.
import { expect, test } from "vitest";
import { type Choices, digestOf } from "../../../platform/testing/digest.ts";
import { searchedCells } from "./areas.ts";
import { latitudeMax, longitudeMax, type Position } from "./cells.ts";
import { distanceBetween, latitudeDistance } from "./distance.ts";
import { polygonOf } from "./polygon.ts";

function position({ fraction, oneOf }: Choices): Position {
  const share = (): number => oneOf([-1, 1]) * oneOf([0, 1, fraction(), fraction(), fraction()]);
  return { longitude: share() * longitudeMax, latitude: share() * latitudeMax };
}

test.each<[string, number, number, number, string]>([
  ["a point within a cell", 10, 10, 0, "26: 35418567,37499639"],
  ["the whole map", 10, 10, Infinity, "1: 1,1 1,0 0,1 0,0"],
  ["a corner of four cells", 0, 0, 1_000_000, "4: 8,8 8,7 7,8 7,7"],
  ["the eastern limit", 180, 0, 1_000_000, "3: 8,4 8,3 7,4 7,3"],
  ["the far north", 10, 81, 100_000, "4: 8,15"],
])("areas: the cells around %s", (_, longitude, latitude, radius, expected) => {
  const centre = { longitude, latitude };
  const cells = searchedCells({ centre, unit: 1, radius, width: 0, height: 0 });
  const places = cells.map(({ column, row }) => `${column},${row}`);
  expect(`${cells[0].step}: ${places.join(" ")}`).toBe(expected);
});

test("areas: the cells of circles, boxes and polygons are frozen", () => {
  const digest = digestOf(3000, (choose) => {
    const { below, fraction, oneOf } = choose;
    const size = (): number => (below(20) === 0 ? oneOf([0, 1e300]) : fraction() * 2 ** below(27));
    const sizes = { unit: oneOf([1, 0.3048]), width: size(), height: size() };
    const shape = { centre: position(choose), radius: oneOf([null, size()]), ...sizes };
    const polygon = polygonOf([shape.centre, position(choose), position(choose)]);
    const cells = searchedCells(below(10) ? shape : { ...shape, centre: polygon.centre, polygon });
    return cells.map(({ column, row, step }) => [column, row, step]);
  });
  expect(digest).toBe("b68a59f592b81b99");
});

test("areas: distances are frozen", () => {
  const digest = digestOf(3000, (choose) => {
    const one = position(choose);
    const other = position(choose);
    return [distanceBetween(one, other), latitudeDistance(one.latitude, other.latitude)];
  });
  expect(digest).toBe("b9bc980218c1d1b8");
});
