/**
 * Long polling. Receives wait in the leader's memory, in order, and write nothing to the log until
 * a message is due. Hazard: one message could wake a thousand receives, each with a log entry, so
 * only as many are woken as the due messages can serve, minus the receives in progress.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { readInternal } from "../../replica/api/call.ts";
import type { CommandEngine } from "../../replica/api/engine-api.ts";
import { Queue } from "../../state/commands/queues/queue.ts";
import type { SqsHost } from "./host.ts";
import type { Exchange } from "./protocol/http.ts";

/** AWS's limit on a queue's in-flight messages. */
const inFlightMax = 120_000;

/** A message has at least three records, so most queues need no count. */
export const isOverLimit = (queue: Queue): boolean =>
  queue.tree.length >= 3 * inFlightMax && queue.counts.inFlight >= inFlightMax;

/**
 * With `turn`, the receive may proceed and counts as in progress. With `over`, its time has run out
 * or its client has left. With `moved`, the client's node must make another attempt.
 */
type PollEnd = "turn" | "over" | "moved";

interface Waiter {
  readonly countMax: number;
  end(how: PollEnd): void;
}

/** The receives waiting on one queue. */
interface Line {
  readonly waiters: Set<Waiter>;
  /** The maximum number of messages that the receives in progress can take. */
  pending: number;
  /** "again" means that the queue changed while it was being checked. */
  looking: "no" | "yes" | "again";
  cancelTimer: () => void;
}

export class Polling {
  /** The number of waiting receives. */
  size = 0;
  private readonly engine: () => CommandEngine;
  private readonly host: SqsHost;
  private readonly lines = new Map<string, Line>();

  constructor(engine: () => CommandEngine, host: SqsHost) {
    this.engine = engine;
    this.host = host;
  }

  private lineOf(name: string): Line {
    const known = this.lines.get(name);
    const line = known ?? { waiters: new Set(), pending: 0, looking: "no", cancelTimer: () => {} };
    if (known === undefined) this.lines.set(name, line);
    return line;
  }

  private tidy(name: string, line: Line): void {
    if (line.waiters.size > 0) return;
    line.cancelTimer();
    if (line.pending === 0 && this.lines.get(name) === line) this.lines.delete(name);
  }

  /**
   * True if a new receive would get one of the available messages, without overtaking a waiting
   * receive.
   */
  isFree(name: string, available: number): boolean {
    const line = this.lines.get(name);
    return line === undefined ? available > 0 : line.waiters.size === 0 && available > line.pending;
  }

  /** Counts a receive as in progress. `done` must follow. */
  begin(name: string, countMax: number): void {
    this.lineOf(name).pending += countMax;
  }

  done(name: string, countMax: number): void {
    const line = this.lineOf(name);
    assert(line.pending >= countMax, "a receive has ended that was not counted as in flight");
    line.pending -= countMax;
    this.tidy(name, line);
    this.changed(name);
  }

  /** Waits until the receive may proceed, and then acts like `begin`. */
  wait(name: string, countMax: number, ms: number, exchange: Exchange): Promise<PollEnd> {
    return new Promise((resolve) => {
      const line = this.lineOf(name);
      const end = (how: PollEnd): void => {
        if (!line.waiters.delete(waiter)) return;
        cancel();
        assert(this.size > 0, "a waiting receive was not counted");
        this.size--;
        if (how === "turn") line.pending += countMax;
        this.tidy(name, line);
        resolve(how);
      };
      const waiter = { countMax, end };
      const cancel = this.host.later(ms, () => end("over"));
      line.waiters.add(waiter);
      this.size++;
      exchange.onClose(() => end("over"));
      this.changed(name);
    });
  }

  /** Call after each write that may make a message due earlier. */
  changed(name: string): void {
    const line = this.lines.get(name);
    if (line === undefined || line.waiters.size === 0) return;
    if (line.looking === "no") void this.look(name, line);
    else line.looking = "again";
  }

  private async look(name: string, line: Line): Promise<void> {
    do {
      line.looking = "yes";
      const { available, dueInMs } = await readInternal(this.engine(), (db) => {
        const queue = Queue.open(db, name);
        const available = isOverLimit(queue) ? 0 : queue.available;
        return { available, dueInMs: queue.nextDueMs - db.nowMs };
      })
        // Each receive then hits the error itself.
        .catch(() => ({ available: Number.POSITIVE_INFINITY, dueInMs: 0 }));
      for (const waiter of line.waiters) {
        if (available <= line.pending) break;
        waiter.end("turn");
      }
      line.cancelTimer();
      if (line.waiters.size > 0 && dueInMs < Number.POSITIVE_INFINITY)
        line.cancelTimer = this.host.later(dueInMs, () => this.changed(name));
    } while (line.waiters.size > 0 && (line.looking as Line["looking"]) === "again");
    line.looking = "no";
  }

  /** Gives all waiting receives back to their clients' nodes. */
  endAll(): void {
    for (const { waiters } of this.lines.values())
      for (const waiter of waiters) waiter.end("moved");
  }
}
