// Goal: only a group that is really alone gives up its slot rows.
import { expect, test } from "vitest";
import { hasInheritedNumber, leaveGroups, undivideSlots } from "./shrinking.ts";
import { SlotState } from "./state.ts";

const alone = { owned: "0-16383", "group:0": "aa 1 removed" };
const stateOf = (rows: object) => new SlotState(new Map(Object.entries(rows)));

test.each([
  { owned: "1-16383" },
  { "group:2": "bb 1" },
  { out: "1 copying 2 0-9" },
  { leftover: "7" },
])("shrinking: the slots stay divided with %o", (rows) => {
  expect(undivideSlots(stateOf(alone))).toContainEqual({ name: "owned", from: "0-16383", to: "" });
  expect(undivideSlots(stateOf({ ...alone, ...rows }))).toEqual([]);
});

test("shrinking: data without all slots never claims them by leaving its cluster", () => {
  expect(leaveGroups(stateOf({ ...alone, owned: "1-16383" }))).toEqual([]);
});

test("shrinking: a removal does not concern data that has only inherited the number", () => {
  const inherits = (rows: object) => hasInheritedNumber(stateOf(rows).rows, 0);
  expect([alone, { "former:aa": "0" }].map(inherits)).toEqual([true, true]);
  const others = [{}, { "former:aa": "1" }, { "former:aa": "0", "group:1": "bb 1" }];
  expect(others.map(inherits)).toEqual([false, false, false]);
});
