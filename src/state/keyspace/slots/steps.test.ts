// Goal: a group that catches up after a recovery deletes only the copies of a forgotten migration.
import { expect, test } from "vitest";
import { leftoverRow, SlotState } from "./state.ts";
import { catchUpWith } from "./steps.ts";

const stateOf = (rows: Record<string, string>) => new SlotState(new Map(Object.entries(rows)));

test("slot steps: catching up spares the slots that have since arrived from another group", () => {
  const own = stateOf({ owned: "0-6", "in:1": "1 receiving 5-9 2", "in:2": "1 taken 5-6 1" });
  const source = stateOf({ owned: "10-19", out: "2 ended 2 5-9" });
  const changes = catchUpWith({ group: 0, state: own }, { group: 1, state: source });
  expect(changes).toContainEqual({ name: leftoverRow, from: "", to: "7-9" });
});
