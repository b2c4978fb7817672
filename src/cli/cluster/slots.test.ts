// Goal: an operator sees the slots of each group, and a balance moves no more slots than necessary.
import { expect, test } from "vitest";
import { lastSlots, planBySlots } from "./plan.ts";
import { renderGroups } from "./slots.ts";

test("slots: the table shows owners, and why a move has failed", () => {
  const move = { number: 1, state: "ended", target: 1, slots: "100", problem: "" };
  expect(
    renderGroups([
      { group: 0, slots: "0-99", leader: "a:1", move },
      { group: 1, slots: "100", leader: "", move: { ...move, problem: "[X] y" } },
    ]),
  ).toEqual([
    "group  leader  count  slots  last move",
    "    0  a:1       100  0-99   100 to group 1",
    "    1  none        1  100    failed: [X] y",
  ]);
});

test("slots: a count selects the last slots of a group", () => {
  expect(lastSlots("0-9,20-29", 12)).toBe("8-9,20-29");
  expect(lastSlots("5", 9)).toBe("5");
  expect(lastSlots("5", 0)).toBe("none");
});

test("slots: a balance gives a new group its share, and then has nothing to do", () => {
  const groups = [
    { group: 0, slots: "0-8191" },
    { group: 1, slots: "8192-16383" },
    { group: 2, slots: "none" },
  ];
  expect(planBySlots(groups)).toEqual([
    { source: 0, target: 2, slots: "5461-8191" },
    { source: 1, target: 2, slots: "13653-16383" },
  ]);
  const balanced = [
    { group: 0, slots: "0-5460" },
    { group: 1, slots: "8192-13652" },
    { group: 2, slots: "5461-8191,13653-16383" },
  ];
  expect(planBySlots(balanced)).toEqual([]);
});
