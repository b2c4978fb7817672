// Goal: the console gives no advice that only a Redis client can follow.
import { expect, test } from "vitest";
import { problemOf } from "../../console/api/problem.ts";
import { StrongroomError } from "../../src/base/errors.ts";
import { wireError } from "../../src/servers/admin/errors.ts";

test("console: without a leader, it says so", () => {
  const { what, todo } = problemOf(wireError(new StrongroomError("NODE_NOT_LEADER")));
  expect([what, todo]).toEqual([
    "The node cannot reach a leader.",
    expect.stringContaining("Cluster"),
  ]);
});
