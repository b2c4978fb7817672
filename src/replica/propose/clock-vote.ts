/**
 * Determines the time that the wall clocks of a group support. A single node is a group of one.
 * Hazard: the group's time never goes back, so a jump to a wrong clock deletes keys for good. In
 * case of doubt, the result is therefore the running time, which is the last known time plus what
 * has since elapsed on the monotonic clock. See docs/design/data-path.md#group-time.
 * @module
 */
import type { ClockBallot, ClockVote } from "../../storage/log/cluster-log.ts";

export const hourMs = 3_600_000;
/** A clock that is this close to the running time is always plausible. */
export const clockStepMsMax = hourMs;
/** How far ahead a clock may be if it was not stepped, because the node may have been off. */
export const clockGapMsMax = 35 * 24 * hourMs;
/** Two times that are this close support each other. It allows for a vote's delay. */
export const skewMsMax = 5000;
/** A step forward by up to a day is taken for a correction once it has lasted this long. */
export const correctionWaitMs = 60_000;
export const correctionMsMax = 24 * hourMs + skewMsMax;

interface Count {
  /** In milliseconds since 1970. It may be before the running time. */
  readonly medianMs: number;
  /** False if no clock supports the median, or if the implausible ones may be right. */
  readonly isBacked: boolean;
  /** How far the time is about to jump because most clocks have been stepped, or 0. */
  readonly pendingStepMs: number;
  /** The wall clocks, with this node's first, by whether they may move the time. */
  readonly plausible: readonly ClockVote[];
  readonly implausible: readonly ClockVote[];
}

/**
 * @param runningMs - 0 if no time is known, in which case every clock is plausible.
 * @param isSettled - False after a start, when the running time lacks the length of the outage.
 */
export function countVotes(
  own: ClockVote,
  others: ClockBallot["votes"],
  runningMs: number,
  isSettled: boolean,
): Count {
  const confirmed = [own, ...others].filter(({ wallState }) => wallState === "confirmed");
  const isPlausible = ({ wallMs, wallState }: ClockVote): boolean => {
    if (runningMs === 0) return true;
    if (confirmed.some((one) => Math.abs(wallMs - one.wallMs) <= clockStepMsMax)) return true;
    const aheadMsMax = wallState === "stepped" ? clockStepMsMax : clockGapMsMax;
    return wallMs >= runningMs - clockStepMsMax && wallMs <= runningMs + aheadMsMax;
  };
  // The clock of a stopped node cannot be corrected.
  const counted = others.filter((vote) => !vote.isSilent || isPlausible(vote));
  const votes = [own, ...counted];
  const plausible = votes.filter(isPlausible);
  const implausible = votes.filter((vote) => !isPlausible(vote));
  const times = plausible.map(({ wallMs }) => wallMs);
  const mayDecide = confirmed.length > 0 || (!isSettled && times.length >= implausible.length);
  if (!mayDecide) times.push(...implausible.map(() => runningMs));
  if (times.length % 2 === 0) times.push(runningMs);
  const medianMs = times.sort((one, other) => one - other)[times.length >> 1];
  const isBacked =
    plausible.length > implausible.length ||
    plausible.some(({ wallMs }) => Math.abs(wallMs - medianMs) <= skewMsMax);
  const stepsMs = votes
    .map(({ wallMs }) => wallMs - medianMs)
    .filter((ms) => ms > clockStepMsMax && ms <= correctionMsMax);
  const pendingStepMs = 2 * stepsMs.length > votes.length ? Math.max(...stepsMs) : 0;
  return { medianMs, isBacked, pendingStepMs, plausible, implausible };
}
