// Goal: no valid path overflows the stack, which in a log entry would halt the node.
import { expect, test } from "vitest";
import { Budget } from "../keyspace/budget.ts";
import { compilePath } from "./path.ts";
import { select } from "./select.ts";

test("select: operands that start at the root cannot be nested deeply", () => {
  const deep = Buffer.from(`${"[".repeat(127)}1${"]".repeat(127)}`);
  const matches = (levels: number) => {
    const path = `${`$${"[:]".repeat(126)}[?`.repeat(levels)}1${"]".repeat(levels)}`;
    return select(deep, compilePath(Buffer.from(path)), new Budget());
  };
  expect(matches(3)).toHaveLength(1);
  expect(() => matches(32)).toThrow("at most 2 nested '$' operands");
});
