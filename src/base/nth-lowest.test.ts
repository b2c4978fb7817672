// Goal: the selection agrees with a sort, also for repeated and infinite values.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { nthLowest } from "./nth-lowest.ts";

test("nthLowest: it agrees with a sort, and leaves its input unchanged", async () => {
  const rank = fc.oneof(fc.integer({ min: -1, max: 3 }), fc.integer(), fc.constant(Infinity));
  for (const list of await fc.sample(fc.array(rank, { size: "medium" }), {
    numRuns: 100,
    seed: 1,
  })) {
    const values = Float64Array.from(list);
    expect(list.map((_, n) => nthLowest(values, n))).toEqual([...values.toSorted()]);
    expect([...values]).toEqual(list);
  }
});
