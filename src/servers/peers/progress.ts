/**
 * Tracks which entries the other nodes have applied, for WAIT, INFO and metrics.
 * @module
 */
import { exponentialBackoff } from "../../base/retry.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

const pollMs = 1000;
/**
 * After this time, WAIT counts the replies that have arrived, because a node may be unresponsive.
 */
const replyMsMax = 100;
/** The delay before WAIT asks again. */
const pollBackoff = exponentialBackoff(1, 50);

export class Progress {
  private readonly others: () => readonly Member[];
  private readonly ask: (member: Member) => Promise<number>;
  /** By incarnation. */
  private readonly applied = new Map<string, number>();
  /** Pending requests, which concurrent WAIT calls share. */
  private readonly asked = new Map<string, Promise<number>>();
  private readonly timer: NodeJS.Timeout;

  /**
   * @param others - The other nodes that are alive.
   * @param ask - Returns the index of the last entry that a node has applied.
   */
  constructor(others: () => readonly Member[], ask: (member: Member) => Promise<number>) {
    this.others = others;
    this.ask = (member) => {
      const { incarnation } = member;
      const reply =
        this.asked.get(incarnation) ?? ask(member).finally(() => this.asked.delete(incarnation));
      this.asked.set(incarnation, reply);
      return reply;
    };
    this.timer = setInterval(() => void this.refresh(0), pollMs).unref();
  }

  of({ incarnation }: Member): number {
    return this.applied.get(incarnation) ?? 0;
  }

  /** Queries the nodes that are not known to have applied `index`, or all nodes if it is 0. */
  private async refresh(index: number): Promise<void> {
    const others = this.others();
    const names = new Set(others.map(({ incarnation }) => incarnation));
    for (const name of this.applied.keys()) if (!names.has(name)) this.applied.delete(name);
    await Promise.all(
      others.map(async (member) => {
        if (index > 0 && this.of(member) >= index) return;
        const now = await this.ask(member).catch(() => 0);
        this.applied.set(member.incarnation, Math.max(now, this.of(member)));
      }),
    );
  }

  /** See `ClusterAccess.applied`. */
  async wait(index: number, count: number, ms: number, gone: () => boolean): Promise<number> {
    const endMs = ms === 0 ? Number.POSITIVE_INFINITY : performance.now() + ms;
    for (let polls = 1; ; polls++) {
      const limit = Math.min(endMs - performance.now(), replyMsMax);
      await withTimeout(keepAliveScheduler, Math.max(limit, 0), this.refresh(index));
      const reached = this.others().filter((member) => this.of(member) >= index).length;
      if (reached >= count || performance.now() >= endMs || gone()) return reached;
      await keepAliveScheduler.delay(pollBackoff(polls));
    }
  }

  close(): void {
    clearInterval(this.timer);
  }
}
