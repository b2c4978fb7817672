// Goal: a long command outlasts the start of a node of any size, but not one that is stuck.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { systemClock as clock } from "../../platform/process/clock.ts";
import { retryOutages } from "./outage.ts";

test.for([
  [true, "done"],
  [false, "NODE_STARTING"],
])("outage: a start of seven minutes (progresses: %s) ends as %s", async ([moves, outcome]) => {
  let attempts = 0;
  const waiting = retryOutages({ clock, err: () => {} }, async () => {
    if (++attempts === 420) return "done";
    throw new StrongroomError("NODE_STARTING", `step ${moves ? attempts : 1}`);
  });
  expect(await waiting.catch(({ code }) => code)).toBe(outcome);
});
