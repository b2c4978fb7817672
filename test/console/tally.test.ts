// Goal: an analysis stays within its memory limits, and its sums remain exact.
import { expect, test } from "vitest";
import { Tally, tallyLimits } from "../../console/pages/analysis/tally.ts";

test("tally: keys beyond the limit of prefixes are counted in their parent", () => {
  const tally = new Tally();
  const { childrenMax } = tallyLimits;
  for (const field of ["name", "mail"])
    for (let n = 0; n < childrenMax + 7; n++)
      tally.add({ name: `user:${n}:${field}`, type: "string", bytes: n + 1, ttlMs: n - 1 });
  tally.add({ name: "user:count", type: "string", bytes: 1, ttlMs: -1 });
  const { keys, own, untracked, children } = tally.root.children.get("user:")!;
  expect([keys, own.keys, untracked.keys]).toEqual([2 * childrenMax + 15, 1, 14]);
  expect(new Set(children.values().map((child) => child.keys))).toEqual(new Set([2]));
  expect(tally.biggest.slice(1, 3).map(({ bytes }) => bytes - childrenMax)).toEqual([7, 6]);
  expect(tally.byTtl[0].keys).toBe(3);
});
