// Goal: the plan that restores on other machines follow is never incomplete.
import { test } from "vitest";
import { checkReplacement } from "../../platform/testing/durability.ts";
import { writePlanFile } from "./plan-file.ts";

test("plan file: it is written atomically and durably", () => {
  const about = { wanted: "", partial: false, foreignErasures: { apply: [], ignore: [] } };
  return checkReplacement("/plan", /"groups": \[\]\n\}\n$/, (disk) =>
    writePlanFile(disk, "/plan", [], about),
  );
});
