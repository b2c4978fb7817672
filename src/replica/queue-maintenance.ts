/**
 * Background maintenance of queues. The leader deletes messages after their retention period, and
 * proposes the steps of move tasks. This does not require an SQS port. All progress is in the
 * replicated state, so a new leader can resume the work.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import type { Value } from "../resp/values.ts";
import type { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { Catalog, type ListedQueue, type MoveTask } from "../state/commands/queues/catalog.ts";
import { expireMessages } from "../state/commands/queues/expire.ts";
import { idBytes } from "../state/commands/queues/message.ts";
import { Queue } from "../state/commands/queues/queue.ts";
import { stepMove } from "../state/commands/queues/step-move.ts";
import type { Database } from "../state/keyspace/api.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import { call, readInternalLocally, unlessError } from "./api/call.ts";
import type { CommandEngine } from "./api/engine-api.ts";
import type { QueueTotals } from "./api/queue-api.ts";
import type { ReplicaJobs } from "./jobs.ts";
import type { NodeContext } from "./node-context.ts";

/** The delays after a pass over all queues, and after each page of queues. */
const roundMs = 1000;
const pageMs = 50;
const pageQueues = 50;
/** Maximum number of expiry writes per queue and round, so that no queue starves the others. */
const expiresMax = 200;
const moveTickMs = 200;
const stepMessagesMax = 100;
/** The rate of a task that specifies no limit, in messages per second. */
const rateDefault = 5000;

interface MaintenanceDeps {
  readonly node: Pick<NodeContext, "scheduler" | "random" | "observers">;
  readonly engine: CommandEngine;
  readonly jobs: ReplicaJobs;
  /** True while the group has queues, and this node's proposals can reach the log. */
  isActive(): boolean;
}

const noTotals: QueueTotals = { queues: 0, visible: 0, inFlight: 0, delayed: 0, oldestAgeMs: 0 };

/** Rethrows a bug. Any other error is a refused write or a corrupted record. */
function requireExpected(error: unknown): Error {
  if (error instanceof CommandError || error instanceof StrongroomError) return error;
  throw error;
}

export class QueueMaintenance {
  private last = noTotals;
  private readonly deps: MaintenanceDeps;
  /** The database time up to which the move tasks have moved their quota of messages. */
  private movedMs = 0;

  constructor(deps: MaintenanceDeps) {
    this.deps = deps;
    const isDue = (): boolean => deps.isActive();
    const retention = { everyMs: roundMs, backoff: roundMs, isDue };
    deps.jobs.whileLeading("queue-retention", retention, (signal) =>
      this.visitAll(expiresMax, signal),
    );
    const moves = { everyMs: moveTickMs, backoff: moveTickMs, isDue };
    deps.jobs.whileLeading("queue-moves", moves, (signal) => this.moveAll(signal));
  }

  /** The counts from the last round. They are available only on the leader. */
  get totals(): QueueTotals {
    return this.deps.isActive() ? this.last : noTotals;
  }

  /** Deletes all messages that have expired by now. @returns false if that was not possible. */
  async deleteExpired(): Promise<boolean> {
    if (!this.deps.isActive()) return true;
    try {
      await this.visitAll(Number.POSITIVE_INFINITY);
      return true;
    } catch (error) {
      requireExpected(error);
      return false;
    }
  }

  private read<Result>(read: (db: Database) => Result): Promise<Result> {
    return readInternalLocally(this.deps.engine, read);
  }

  private write(spec: CommandSpec, args: Args): Promise<Value> {
    const late = (): Error => new StrongroomError("QUEUE_OUTCOME_UNKNOWN");
    return call(this.deps.engine, spec, 0, args, { late }).then(unlessError);
  }

  /** A failing queue does not block the others. @throws the first error, after the whole pass. */
  private async visitAll(writesMax: number, signal?: AbortSignal): Promise<void> {
    const totals = { ...noTotals };
    const errors: Error[] = [];
    const failed = (error: unknown) => errors.push(requireExpected(error));
    for (let after = ""; ; await this.deps.node.scheduler.delay(pageMs, signal)) {
      const page = await this.read((db) => new Catalog(db).list(after, pageQueues));
      for (const queue of page) await this.visit(queue, writesMax, totals).catch(failed);
      if (page.length < pageQueues) break;
      after = page[pageQueues - 1].name;
    }
    this.last = totals;
    if (errors.length > 0) throw errors[0];
  }

  private async visit(
    { name }: ListedQueue,
    writesMax: number,
    totals: { -readonly [Name in keyof QueueTotals]: number },
  ): Promise<void> {
    for (let writes = 0; ; writes++) {
      const { retentionMs, isDue, counts, ageMs } = await this.read((db) => {
        const queue = new Queue(db, name);
        // A client may increase the retention period at any time.
        const retentionMs = new Catalog(db).get(name)?.retentionMs ?? 0;
        const ageMs = db.nowMs - (queue.oldest(1)[0]?.sentMs ?? db.nowMs);
        return { retentionMs, isDue: queue.hasExpired(retentionMs), counts: queue.counts, ageMs };
      });
      if (isDue && writes < writesMax) {
        await this.write(expireMessages.spec, expireMessages.args(name, { retentionMs }));
        this.changed(name);
        continue;
      }
      totals.queues++;
      totals.visible += counts.visible;
      totals.inFlight += counts.inFlight;
      totals.delayed += counts.delayed;
      totals.oldestAgeMs = Math.max(totals.oldestAgeMs, ageMs);
      return;
    }
  }

  private changed(name: string): void {
    for (const observer of this.deps.node.observers.all) observer.queueChanged?.(name);
  }

  /**
   * Moves each task's quota of messages for the time since the last run. @throws the same errors as
   * `visitAll`.
   */
  private async moveAll(signal: AbortSignal): Promise<void> {
    // Tasks record their start in database time. The system clock may lag behind it by up to an
    // hour.
    const toMs = await this.read((db) => db.nowMs);
    const fromMs = Math.max(this.movedMs, toMs - 1000);
    this.movedMs = toMs;
    const errors: Error[] = [];
    const failed = (error: unknown) => errors.push(requireExpected(error));
    for (let after = ""; !signal.aborted;) {
      const names = await this.read((db) => new Catalog(db).running(after, pageQueues));
      await Promise.all(names.map((name) => this.move(name, fromMs, toMs).catch(failed)));
      if (names.length < pageQueues) break;
      after = names[pageQueues - 1];
    }
    if (errors.length > 0) throw errors[0];
  }

  private async move(name: string, fromMs: number, toMs: number): Promise<void> {
    // A task waits while the first message of each FIFO group is in flight, because a step would
    // otherwise finish the task.
    const newest = () =>
      this.read((db) => {
        const queue = new Queue(db, name);
        const isBlocked = queue.available === 0 && queue.counts.visible > 0;
        return isBlocked ? undefined : new Catalog(db).tasks(name)[0];
      });
    const first = await newest();
    if (first === undefined) return;
    const countAt = (ms: number): number =>
      Math.floor((Math.max(ms - first.startedMs, 0) * (first.rate || rateDefault)) / 1000);
    const end = first.moved + countAt(toMs) - countAt(fromMs);
    for (
      let task: MoveTask | undefined = first;
      task?.id === first.id && task.status === "RUNNING";
    ) {
      const length = Math.min(end - task.moved, stepMessagesMax);
      if (length <= 0) return;
      const ids = this.deps.node.random.public(length * idBytes);
      const entries = Array.from({ length }, (_, n) => ({
        id: ids.toString("hex", n * idBytes, (n + 1) * idBytes),
      }));
      const filled = await this.write(stepMove.spec, stepMove.args(name, {}, entries));
      for (const destination of filled as Buffer[]) this.changed(destination.toString("latin1"));
      task = await newest();
    }
  }
}
