/**
 * The work on queues that no client asks for. The leader deletes messages after their retention
 * period, and proposes the steps of move tasks. It needs no SQS port. A new leader continues,
 * because all progress is in the replicated state.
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
import type { NodeContext } from "./node-context.ts";

/** The pause after a visit of all queues, and after each page of them. */
const roundMs = 1000;
const pageMs = 50;
const pageQueues = 50;
/**
 * A queue with more old messages continues in the next round, so that the others get their turn.
 */
const expiresMax = 200;
const moveTickMs = 200;
const stepMessagesMax = 100;
/** Messages per second of a task without a limit. */
const rateDefault = 5000;

export interface MaintenanceDeps {
  readonly node: Pick<NodeContext, "scheduler" | "random" | "observers">;
  readonly engine: CommandEngine;
  /** True while the group has queues, and the proposals of this node reach the log. */
  isActive(): boolean;
}

const noTotals: QueueTotals = { queues: 0, visible: 0, inFlight: 0, delayed: 0, oldestAgeMs: 0 };

/** Refused writes and corrupted records concern one queue. The next round tries again. */
function skipRefusal(error: unknown): void {
  if (!(error instanceof CommandError || error instanceof StrongroomError)) throw error;
}

export class QueueMaintenance {
  private last = noTotals;
  private readonly deps: MaintenanceDeps;
  private isRunning = false;

  constructor(deps: MaintenanceDeps) {
    this.deps = deps;
  }

  /** The counts of the last round. Only the leader has them. */
  get totals(): QueueTotals {
    return this.isRunning ? this.last : noTotals;
  }

  /** Starts the work, unless it runs. It ends by itself when this node is not active any more. */
  tick(): void {
    if (this.isRunning || !this.deps.isActive()) return;
    this.isRunning = true;
    let isOver = false;
    const repeat = async (pauseMs: number, round: () => Promise<unknown>): Promise<void> => {
      while (!isOver && this.deps.isActive()) {
        await round().catch(skipRefusal);
        await this.deps.node.scheduler.delay(pauseMs);
      }
    };
    let movedMs = 0;
    const moving = repeat(moveTickMs, async () => {
      const sinceMs = movedMs;
      // A task has its start in this time. The system clock may be up to an hour behind it.
      movedMs = await this.read((db) => db.nowMs);
      await this.moveAll(Math.max(sinceMs, movedMs - 1000), movedMs);
    });
    // Either loop may be the only one that sees a short loss of the leadership.
    const loops = [moving, repeat(roundMs, () => this.visitAll(expiresMax, skipRefusal))];
    void Promise.race(loops).then(() => {
      isOver = true;
      this.isRunning = false;
    });
  }

  /** Deletes all messages that are too old by now. @returns false if that was not possible. */
  async deleteExpired(): Promise<boolean> {
    if (!this.deps.isActive()) return true;
    let isComplete = true;
    const failed = (error: unknown): void => {
      skipRefusal(error);
      isComplete = false;
    };
    await this.visitAll(Number.POSITIVE_INFINITY, failed).catch(failed);
    return isComplete;
  }

  private read<Result>(read: (db: Database) => Result): Promise<Result> {
    return readInternalLocally(this.deps.engine, read);
  }

  private write(spec: CommandSpec, args: Args): Promise<Value> {
    const late = (): Error => new StrongroomError("QUEUE_OUTCOME_UNKNOWN");
    return call(this.deps.engine, spec, 0, args, { late }).then(unlessError);
  }

  private async visitAll(writesMax: number, failed: (error: unknown) => void) {
    const totals = { ...noTotals };
    for (let after = ""; ; await this.deps.node.scheduler.delay(pageMs)) {
      const page = await this.read((db) => new Catalog(db).list(after, pageQueues));
      for (const queue of page) await this.visit(queue, writesMax, totals).catch(failed);
      if (page.length < pageQueues) break;
      after = page[pageQueues - 1].name;
    }
    this.last = totals;
  }

  private async visit(
    { name }: ListedQueue,
    writesMax: number,
    totals: { -readonly [Name in keyof QueueTotals]: number },
  ): Promise<void> {
    for (let writes = 0; ; writes++) {
      const { retentionMs, isDue, counts, ageMs } = await this.read((db) => {
        const queue = new Queue(db, name);
        // A client may raise the period at any time.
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

  /** Moves the messages that each task may move in the time between two ticks. */
  private async moveAll(fromMs: number, toMs: number): Promise<void> {
    for (let after = ""; ; ) {
      const names = await this.read((db) => new Catalog(db).running(after, pageQueues));
      await Promise.all(names.map((one) => this.move(one, fromMs, toMs).catch(skipRefusal)));
      if (names.length < pageQueues) return;
      after = names[pageQueues - 1];
    }
  }

  private async move(name: string, fromMs: number, toMs: number): Promise<void> {
    // A task waits while the first message of each FIFO group is in flight. A step would end it.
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
      const ids = this.deps.node.random.bytes(length * idBytes);
      const entries = Array.from({ length }, (_, n) => ({
        id: ids.toString("hex", n * idBytes, (n + 1) * idBytes),
      }));
      const filled = await this.write(stepMove.spec, stepMove.args(name, {}, entries));
      for (const destination of filled as Buffer[]) this.changed(destination.toString("latin1"));
      task = await newest();
    }
  }
}
