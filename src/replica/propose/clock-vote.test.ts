// Goal: nodes that have stopped, or that run an earlier version, cannot move the time wrongly.
import { expect, test } from "vitest";
import { countVotes, hourMs } from "./clock-vote.ts";

const nowMs = 1_800_000_000_000;
const vote = (aheadMs: number, kind = {}) => ({
  wallMs: nowMs + aheadMs,
  isSilent: false,
  isUpperBound: false,
  ...kind,
});
const older = (aheadMs: number) => vote(aheadMs, { isUpperBound: true });

test("vote: nodes of an earlier version can hold the time back, but never advance it", () => {
  const medianOf = (own: number, others: number) =>
    countVotes(vote(own), [older(others), older(others)], nowMs, true).medianMs - nowMs;
  for (const ms of [hourMs / 2, 3 * hourMs]) {
    expect([medianOf(ms, 0), medianOf(-ms, 0)]).toEqual([0, 0]);
    expect(medianOf(0, ms)).toBe(0);
  }
  const stepped = vote(3 * hourMs, { wallState: "stepped" });
  const all = countVotes(stepped, [older(3 * hourMs), older(3 * hourMs)], nowMs, true);
  expect(all).toMatchObject({ medianMs: nowMs, isBacked: false });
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
