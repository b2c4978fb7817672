/**
 * Shares one request to the leader among all callers that wait for it, so that a storm of logins
 * costs the leader one request per round trip, and this node one timer. Hazard: the answer to a
 * request that is already in flight may be too old for a new caller, who needs the next round.
 * @module
 */
import type { Clock, Scheduler } from "../../base/ports.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import type { LeaderWait } from "../api/user-barrier.ts";

const waitMsMax: Record<LeaderWait, number> = { brief: 500, failover: 5000 };
/** After a wait for a failover has failed, all waits are brief for this long. */
const outageMs = 1000;
const pollMs = 20;

interface LeaderRoundsDeps {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly leader: () => Pick<Member, "incarnation" | "isBusy"> | null;
  /** Makes one attempt, and never rejects. @returns false if it has failed or was aborted. */
  readonly ask: (signal: AbortSignal) => Promise<boolean>;
}

interface Waiter {
  readonly firstRound: number;
  readonly wait: LeaderWait;
  readonly sinceMs: number;
  readonly resolve: (isAnswered: boolean) => void;
}

interface Round {
  readonly leader: string | undefined;
  readonly sinceMs: number;
  readonly aborter: AbortController;
}

export class LeaderRounds {
  private readonly deps: LeaderRoundsDeps;
  private readonly waiters = new Set<Waiter>();
  private rounds = 0;
  private running: Round | null = null;
  private isPolling = false;
  private gaveUpMs = Number.NEGATIVE_INFINITY;
  /** When the leader was last seen in a long request, for which its clients wait as well. */
  private busyMs = Number.NEGATIVE_INFINITY;

  constructor(deps: LeaderRoundsDeps) {
    this.deps = deps;
  }

  /** @returns true once a round that began after this call has succeeded. */
  async next(wanted: LeaderWait): Promise<boolean> {
    const { clock } = this.deps;
    const sinceMs = clock.monotonicMs();
    const wait = sinceMs - this.gaveUpMs < outageMs ? "brief" : wanted;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const waiter = { firstRound: this.rounds + 1, wait, sinceMs, resolve };
    this.waiters.add(waiter);
    this.keepAsking();
    if (this.isOverdue(waiter, sinceMs)) this.finish(waiter, false);
    if (!this.isPolling) void this.poll();
    const isAnswered = await promise;
    if (!isAnswered && wanted === "failover") this.gaveUpMs = clock.monotonicMs();
    return isAnswered;
  }

  /** A former leader may never answer, so a new one replaces the round in flight. */
  private keepAsking(): void {
    const leader = this.deps.leader()?.incarnation;
    if (this.running !== null && this.running.leader === leader) return;
    this.running?.aborter.abort();
    const sinceMs = this.deps.clock.monotonicMs();
    this.running = { leader, sinceMs, aborter: new AbortController() };
    void this.run(++this.rounds, this.running.aborter.signal);
  }

  private async run(round: number, signal: AbortSignal): Promise<void> {
    const isAnswered = await this.deps.ask(signal);
    if (signal.aborted) return;
    this.running = null;
    if (isAnswered) this.gaveUpMs = Number.NEGATIVE_INFINITY;
    for (const waiter of this.waiters) {
      if (waiter.firstRound > round) return this.keepAsking();
      if (isAnswered || waiter.wait === "brief") this.finish(waiter, isAnswered);
    }
  }

  private async poll(): Promise<void> {
    const { clock, scheduler, leader } = this.deps;
    this.isPolling = true;
    while (this.waiters.size > 0) {
      this.keepAsking();
      await scheduler.delay(pollMs);
      const nowMs = clock.monotonicMs();
      if (leader()?.isBusy === true) this.busyMs = nowMs;
      for (const waiter of this.waiters)
        if (this.isOverdue(waiter, nowMs)) this.finish(waiter, false);
    }
    this.isPolling = false;
  }

  private isOverdue({ wait, sinceMs }: Waiter, nowMs: number): boolean {
    const fromMs =
      wait === "brief"
        ? Math.min(sinceMs, this.running?.sinceMs ?? sinceMs)
        : Math.max(sinceMs, this.busyMs);
    return nowMs - fromMs > waitMsMax[wait];
  }

  private finish(waiter: Waiter, isAnswered: boolean): void {
    this.waiters.delete(waiter);
    waiter.resolve(isAnswered);
  }
}
