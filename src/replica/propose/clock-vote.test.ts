// Goal: nodes that have stopped, or whose clocks are wrong, cannot move the time wrongly.
import { expect, test } from "vitest";
import { countVotes, hourMs } from "./clock-vote.ts";

const nowMs = 1_800_000_000_000;
const vote = (aheadMs: number, kind = {}) => ({
  wallMs: nowMs + aheadMs,
  isSilent: false,
  ...kind,
});

test("vote: a stopped node breaks a tie, unless its clock was implausible", () => {
  const silent = (aheadMs: number) => vote(aheadMs, { isSilent: true });
  expect(countVotes(vote(60_000), [silent(0)], nowMs, true).medianMs).toBe(nowMs);
  const wrong = silent(-2 * hourMs);
  const alone = countVotes(vote(60_000), [wrong, wrong], nowMs, false);
  expect(alone).toMatchObject({ medianMs: nowMs + 60_000, isBacked: true });
});

test("vote: after an outage, one plausible clock decides against one other, but not two", () => {
  const right = vote(72 * hourMs);
  const wrong = vote(-nowMs);
  expect(countVotes(wrong, [right], nowMs, false).medianMs).toBe(right.wallMs);
  expect(countVotes(right, [wrong, wrong], nowMs, false).isBacked).toBe(false);
});
