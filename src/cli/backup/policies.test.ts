// Goal: a restore says where each policy of the new database comes from.
import { expect, test } from "vitest";
import { resolveSettings } from "../../setup/resolve.ts";
import { policyLines, shownPolicies } from "./policies.ts";

function linesFor(flags: Record<string, string>, inherited: Parameters<typeof shownPolicies>[1]) {
  const { settings } = resolveSettings({ flags, environment: {} });
  return policyLines(shownPolicies(settings, inherited)).slice(1);
}

test("policies: an option precedes the original's value, which precedes the default", () => {
  expect(linesFor({ "erase-within": "720h", "backup-keep": "7d" }, {})).toEqual([
    "  erase-within  30d",
    "  rotate-after  none (default)",
    "  backup-keep   7d",
  ]);
  const inherited = { "rotate-after": "30d 1gb", "backup-keep": "864000000" };
  expect(linesFor({ "backup-keep": "2d" }, inherited)).toEqual([
    "  erase-within  none (default)",
    "  rotate-after  30d, 1gb (as the original had then)",
    "  backup-keep   2d (the original had 10d)",
  ]);
});
