// Goal: no valid path overflows the stack, which in a log entry would halt the node.

import { expect, test } from "vitest";
import { allFeatures, featuresAt } from "../../base/feature-level.ts";
import { Budget } from "../keyspace/budget.ts";
import { compilePath } from "./path.ts";
import { select } from "./select.ts";

test("select: operands that start at the root cannot be nested deeply", () => {
  const deep = Buffer.from(`${"[".repeat(127)}1${"]".repeat(127)}`);
  const matches = (levels: number) => {
    const path = `${`$${"[:]".repeat(126)}[?`.repeat(levels)}1${"]".repeat(levels)}`;
    return select(deep, compilePath(Buffer.from(path), allFeatures), new Budget());
  };
  expect(matches(3)).toHaveLength(1);
  expect(() => matches(32)).toThrow("at most 2 nested '$' operands");
});

function found(document: unknown, path: string, level: number, budget = new Budget()): string {
  const text = Buffer.from(JSON.stringify(document));
  const matches = select(text, compilePath(Buffer.from(path), featuresAt(level)), budget);
  return matches.map(({ start, end }) => text.toString("utf8", start, end)).join(" ");
}

test.each([
  ["@[*]", "[1]", "[1] [1,2] [2,3]"],
  ["@[*]==1", "[1]", "[1] [1,2]"],
  ["@[*]!=1", "[] [1,2] [2,3]", "[] [2,3]"],
  ["@[*]<2", "[1]", "[1] [1,2]"],
  ["@[*]<=2", "[1]", "[1] [1,2] [2,3]"],
  ["@..*>2", "", "[2,3]"],
  ["1>=@[0,1]", "[1]", "[1] [1,2]"],
  ["@[*]==$[3][*]", "", "[1,2] [2,3]"],
  ["@[*]<@[:]", "", "[1,2] [2,3]"],
  ["@[?(@>1)]", "[1,2]", "[1,2] [2,3]"],
  ["@.no==$.no", "", ""],
])("select: the condition %s tests all matches from level 2 on", (condition, ...expected) => {
  const at = (level: number) => found([[], [1], [1, 2], [2, 3]], `$[?(${condition})]`, level);
  expect([at(1), at(2)]).toEqual(expected);
});

test("select: a condition pays for each pair of values, even if they have no order", () => {
  const budget = new Budget();
  budget.allow(1_000_000);
  const document = [{ a: Array(1000).fill(1), b: Array(1000).fill(null) }];
  expect(() => found(document, "$[?(@.a[*]==@.b[*])]", 2, budget)).toThrow(/REQUEST_TOO_LONG/);
});

test("select: a condition releases the memory of its values", () => {
  const budget = new Budget();
  found(Array(3).fill(Array(3000).fill(1)), "$[?(@[*] && @[*]==2)]", 2, budget);
  expect(budget.held).toBe(0);
});
