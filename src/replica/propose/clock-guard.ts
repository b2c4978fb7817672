/**
 * Keeps the group's time, which log entries, reads and the leader lease all use. It runs on the
 * monotonic clock, and jumps forward only to the time that `clock-vote.ts` determines. Writes are
 * refused while no clock backs it.
 *
 * - The time never goes back, so only a leader remembers a jump.
 * - While writes are accepted, it never stops, because a lock with a TTL of a second would then be
 *   held until the clocks had caught up.
 * - While writes are refused because all clocks are behind, it is paused, so that the refusal
 *   is shorter than the error.
 * - While a step is in doubt, the true time may be as late as `latestMs`. Reads of keys that
 *   expire in between fail, because neither the value nor nil could be taken back.
 *
 * See docs/design/data-path.md#group-time.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import type {
  ClockBallot,
  ClockVote,
  ClusterLog,
  GroupTime,
} from "../../storage/log/cluster-log.ts";
import { clockGapMsMax, correctionMsMax, countVotes, hourMs, skewMsMax } from "./clock-vote.ts";
import type { NodeClock } from "./node-clock.ts";

/**
 * The speed of a time that is ahead of the clocks. They catch up with ten minutes in 160, during
 * which a TTL lasts a fifteenth longer.
 */
const speedMin = 15 / 16;
/** A node uses its own clock while it is this close to the median, whose votes arrive late. */
const ownClockMsMax = 500;
/** The votes are counted at this interval, and after a step of the wall clock by as much. */
const countMs = 100;
/** The interval while clients are waiting for the result. */
const urgentCountMs = 5;
/** The first member to start waits this long for a second clock, or less after a short outage. */
const aloneMsMax = 30_000;
const aloneShare = aloneMsMax / hourMs;
/** For this part of that wait, clients are held instead of refused. */
const heldMsMax = 3000;
/** An outvoted clock is reported after this long, and then at an interval that keeps alerts on. */
const outvotedMsMin = 3000;
const outvotedRepeatMs = 300_000;

const noBallot: ClockBallot = { votes: [], isIncomplete: false, delayMs: 0, reachedMs: 0 };

interface ClockGuardDeps {
  readonly clock: NodeClock;
  /** Highest applied timestamp in milliseconds, or the floor of the term. 0 if there is none. */
  readonly machineMs: () => number;
  /** Null on a single node. */
  readonly log: Pick<
    ClusterLog,
    "mayAppend" | "clockBallot" | "clockCeilingMs" | "renewClock"
  > | null;
  readonly alarm: Alarm;
}

export class ClockGuard implements Clock, GroupTime {
  private readonly deps: ClockGuardDeps;
  private expectsOthers = false;
  /** A time that the group has reached, and the monotonic time at which it was read. */
  private baseMs = 0;
  private baseMonotonicMs = 0;
  /** The last reading of the system clock. */
  private readMs = 0;
  /** The agreed wall clock minus this node's, as of the last count. */
  private correctionMs = 0;
  /** The circumstances of the last count. */
  private counted = { monotonicMs: -Infinity, wallMs: 0, leads: false, isConfirmed: false };
  /** True once clocks have backed the time, since the start or the last takeover. */
  private isSettled = false;
  /** Why no clock backs the time, or null if one does. */
  private problem: StrongroomError | null = null;
  /** The monotonic time at which the time was paused, or null while it runs. */
  private stoppedAtMs: number | null = null;
  /** The true time may be later than the group's by this much. */
  private doubtMs = 0;
  /** True while `problem` is a wait that ends within seconds. */
  private isHeld = false;
  private aloneSinceMs: number | null = null;
  /** The ceiling must reach this time before a leader uses it after an outage. */
  private dueMs = 0;
  /** When this node's clock is reported next, or null while it agrees with the others. */
  private outvotedAtMs: number | null = null;

  constructor(deps: ClockGuardDeps) {
    this.deps = deps;
    if (deps.log !== null) deps.clock.agreed = () => this.agreedMs();
  }

  /** Call if the group has other nodes, whose clocks are worth waiting for after a start. */
  expectOthers(): void {
    this.expectsOthers = true;
  }

  monotonicMs(): number {
    return this.deps.clock.monotonicMs();
  }
  sinceBootMs(): number {
    return this.deps.clock.sinceBootMs();
  }

  /**
   * The time for a new entry, in milliseconds since 1970.
   * @throws StrongroomError NODE_CLOCK_AHEAD, NODE_CLOCK_BEHIND, NODE_CLOCK_UNCONFIRMED.
   */
  nowMs(): number {
    const { timeMs, obstacle } = this;
    if (obstacle !== null) throw obstacle;
    this.isSettled = true;
    return timeMs;
  }

  /** The same time, also while writes are refused. On a leader, it never goes backwards. */
  get timeMs(): number {
    const timeMs = this.advance();
    return Math.floor(Math.min(timeMs, Math.max(this.ceilingMs, this.deps.machineMs())));
  }

  /**
   * The latest that the true time may have been when `timeMs` was last read. Infinity after an
   * outage of unknown length.
   */
  get latestMs(): number {
    if (!this.isSettled && this.problem !== null) return Infinity;
    return Math.floor(Math.max(this.baseMs, this.readMs + this.correctionMs) + this.doubtMs);
  }

  /** The system clock, corrected by the vote if that has a result. */
  private agreedMs(): number {
    this.advance();
    return Math.floor(this.readMs + (this.problem === null ? this.correctionMs : 0));
  }

  leaderMs(): number {
    const timeMs = this.advance();
    return this.counted.leads ? timeMs : 0;
  }

  /** The reason why this node cannot timestamp an entry, or could not if it were the leader. */
  get refusal(): StrongroomError | null {
    this.advance();
    const { obstacle } = this;
    return obstacle?.code === "NODE_CLOCK_UNCONFIRMED" && !this.counted.leads ? null : obstacle;
  }

  /** True if an entry can currently be timestamped. */
  get sound(): boolean {
    this.advance();
    return this.obstacle === null;
  }

  /** True while a new leader should let its clients wait, because the time is about to be known. */
  get isPending(): boolean {
    this.advance();
    return this.problem === null ? this.ceilingMs < this.dueMs : this.isHeld;
  }

  private get ceilingMs(): number {
    const { log } = this.deps;
    return log?.mayAppend === true ? log.clockCeilingMs : Infinity;
  }

  private get obstacle(): StrongroomError | null {
    return this.problem ?? (this.ceilingMs < this.dueMs ? unconfirmed() : null);
  }

  /** @returns the group's time, without the ceiling. */
  private advance(): number {
    const { clock, log, machineMs } = this.deps;
    const monotonicMs = clock.monotonicMs();
    const wallMs = clock.system.nowMs();
    const leads = log?.mayAppend ?? true;
    const reachedMs = machineMs();
    const elapsedMs = this.stoppedAtMs === null ? monotonicMs - this.baseMonotonicMs : 0;
    // Without any commit, there is nothing that an earlier time could contradict.
    const continues = reachedMs > 0 && this.baseMs > 0;
    const runningMs = Math.max(reachedMs, continues ? this.baseMs + elapsedMs : 0);
    this.baseMs = Math.max(reachedMs, continues ? this.baseMs + elapsedMs * speedMin : 0);
    this.baseMonotonicMs = monotonicMs;
    this.readMs = wallMs;
    if (this.mustCount(monotonicMs, wallMs, leads)) this.count(wallMs, runningMs, leads);
    const timeMs = Math.max(this.baseMs, wallMs + this.correctionMs);
    if (leads) this.baseMs = timeMs;
    return timeMs;
  }

  /** How far the wall clock has been set forward since the last count. */
  private stepMs(monotonicMs: number, wallMs: number): number {
    return wallMs - this.counted.wallMs - (monotonicMs - this.counted.monotonicMs);
  }

  private mustCount(monotonicMs: number, wallMs: number, leads: boolean): boolean {
    const { counted } = this;
    const elapsedMs = monotonicMs - counted.monotonicMs;
    return (
      elapsedMs >= (this.isSettled ? countMs : urgentCountMs) ||
      Math.abs(this.stepMs(monotonicMs, wallMs)) >= countMs ||
      leads !== counted.leads ||
      this.deps.clock.isConfirmed !== counted.isConfirmed
    );
  }

  private count(wallMs: number, ownRunningMs: number, leads: boolean): void {
    const { clock, log } = this.deps;
    const own = { ...clock.vote(), wallMs };
    const ballot = log?.clockBallot ?? noBallot;
    const reachedMs = ownRunningMs === 0 ? 0 : ballot.reachedMs;
    const runningMs = Math.max(ownRunningMs, reachedMs);
    this.baseMs = Math.max(this.baseMs, reachedMs);
    if (leads && !this.counted.leads) this.isSettled = false;
    if (this.isSettled || leads !== this.counted.leads) this.aloneSinceMs = null;
    // A step forward ends the lease, so clients would be turned away until the next renewal.
    if (leads && this.stepMs(this.baseMonotonicMs, wallMs) >= countMs) log?.renewClock(wallMs);
    const { isConfirmed } = clock;
    this.counted = { monotonicMs: this.baseMonotonicMs, wallMs, leads, isConfirmed };
    const result = countVotes(own, ballot.votes, runningMs, this.isSettled);
    const { medianMs, plausible, implausible } = result;
    if (plausible[0] === own) clock.accept(wallMs);
    const before = this.problem;
    if (this.waits(ballot, plausible, runningMs)) this.problem = unconfirmed();
    else this.problem = result.isBacked ? null : refusalOf(implausible[0], own, runningMs);
    if (this.problem !== null) {
      this.keepTime([...plausible, ...implausible], runningMs);
      const isNew = before?.code !== this.problem.code && !this.problem.retryable;
      if (isNew) this.deps.alarm("clock", this.problem);
      return;
    }
    this.stoppedAtMs = null;
    this.doubtMs = result.pendingStepMs;
    this.correctionMs = Math.abs(medianMs - wallMs) <= ownClockMsMax ? 0 : medianMs - wallMs;
    if (leads && (before !== null || !this.isSettled)) {
      this.dueMs = wallMs + this.correctionMs;
      log?.renewClock(this.dueMs);
    }
    this.isSettled ||= runningMs > 0;
    this.reportOutvoted(ballot.delayMs);
  }

  /** Decides how the time continues while no clock backs it. */
  private keepTime(votes: readonly ClockVote[], runningMs: number): void {
    const nowMs = this.baseMonotonicMs;
    const aheadMs = votes.map(({ wallMs }) => wallMs - runningMs);
    const stops = this.problem?.code === "NODE_CLOCK_BEHIND" && aheadMs.every((ms) => ms < 0);
    this.stoppedAtMs = stops ? (this.stoppedAtMs ?? nowMs) : null;
    this.correctionMs = runningMs + Math.min(0, Math.max(...aheadMs)) - this.readMs;
    // A clock that not even a start would accept is no reason to doubt the time.
    const credibleMs = aheadMs.filter((ms) => ms <= clockGapMsMax);
    this.doubtMs = Math.max(nowMs - (this.stoppedAtMs ?? nowMs), ...credibleMs);
  }

  /** True while votes are missing that could change the first result. Sets `isHeld`. */
  private waits(ballot: ClockBallot, plausible: readonly ClockVote[], runningMs: number): boolean {
    this.isHeld = !this.isSettled && ballot.isIncomplete;
    if (this.isSettled || this.isHeld) return this.isHeld;
    if (!this.expectsOthers || plausible.length !== 1) return false;
    const [{ wallMs, wallState }] = plausible;
    const gapMs = wallMs - runningMs;
    if (wallState === "confirmed" || gapMs <= skewMsMax) return false;
    this.aloneSinceMs ??= this.baseMonotonicMs;
    const waitedMs = this.baseMonotonicMs - this.aloneSinceMs;
    const waitMs = runningMs === 0 ? heldMsMax : Math.min(aloneMsMax, gapMs * aloneShare);
    this.isHeld = waitedMs < Math.min(waitMs, heldMsMax);
    return waitedMs < waitMs;
  }

  /** @param delayMs - The other clocks appear to be behind by up to this much. */
  private reportOutvoted(delayMs: number): void {
    const aheadMs = -this.correctionMs;
    const nowMs = this.baseMonotonicMs;
    if (aheadMs >= -skewMsMax && aheadMs <= skewMsMax + delayMs) {
      this.outvotedAtMs = null;
      return;
    }
    this.outvotedAtMs ??= nowMs + outvotedMsMin;
    if (nowMs < this.outvotedAtMs) return;
    this.outvotedAtMs = nowMs + outvotedRepeatMs;
    const seconds = Math.round(Math.abs(aheadMs) / 1000);
    const relation = aheadMs > 0 ? "ahead of" : "behind";
    const detail = `the system clock is ${seconds} s ${relation} the group`;
    this.deps.alarm("clock-outvoted", new StrongroomError("CLUSTER_CLOCK_OUTVOTED", detail));
  }
}

function unconfirmed(): StrongroomError {
  const detail =
    "writes are refused for up to 30 s, until a second node confirms the time; " +
    "start the other nodes, or wait";
  return new StrongroomError("NODE_CLOCK_UNCONFIRMED", detail);
}

/** The detail appears in the error reply to a refused write. */
function refusalOf(vote: ClockVote, own: ClockVote, runningMs: number): StrongroomError {
  const hours = (Math.abs(vote.wallMs - runningMs) / hourMs).toFixed(1);
  const whose = vote === own ? "the system clock" : "another node's clock";
  const start = `writes are refused: ${whose} is ${hours} hours`;
  if (vote.wallMs > runningMs) {
    const remedy =
      vote.wallMs - runningMs <= correctionMsMax
        ? "it is accepted within a minute, so correct it now if it is wrong"
        : "if it is right, run CONFIG SET clock trusted";
    const detail = `${start} ahead of the database's time; ${remedy}`;
    return new StrongroomError("NODE_CLOCK_AHEAD", detail);
  }
  return new StrongroomError(
    "NODE_CLOCK_BEHIND",
    `${start} behind the database's time; correct it, or if it is right, wait until it is only ` +
      "one hour behind, or move to a new database with `backup restore --time` or " +
      "`import --method scan`",
  );
}
