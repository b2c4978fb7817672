// Goal: a restore cuts a group back only for a step that the other group has yet to catch up with.
import { expect, test } from "vitest";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import { firstPrematureStep } from "./cuts.ts";

const stepsOf = (name: string, text: string) => [
  { index: 1, state: new SlotState(new Map([[name, text]])), before: null },
];

test.each(["given", "ended"])("cuts: a recovered target may have declined %s slots", (state) => {
  const source = stepsOf("out", `1 ${state} 1 5-9`);
  const beside = (target: string) =>
    firstPrematureStep(new Map([source, stepsOf("in:0", `1 ${target} 5-9 0`)].entries()));
  expect(beside("receiving")).toEqual({ group: 0, nth: 0 });
  expect(beside("dropped")).toBeNull();
});
