/**
 * Drives erasures in the background while a node serves. The leader does the work. Every node
 * watches the deadline, because the leader may lack the setting, or there may be no leader.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { ErasureSummary } from "../../replica/api/erasure-api.ts";
import { definePeerCall } from "../../replica/api/peer-call.ts";
import type { Replica } from "../../replica/replica.ts";
import { listedErasures, OldBackups } from "./backups.ts";
import { certify } from "./certify.ts";
import { beginCycle, continueCycle } from "./cycle.ts";
import { confirmDeletions, deleteKeys } from "./deletion.ts";
import { erasureStep, requireLeader } from "./peers.ts";
import { isCycleDue, nextCycleMs } from "./schedule.ts";
import { summaryOf } from "./summary.ts";
import { changeRows } from "./writes.ts";

/** The pause after a failure is a part of the time since the first one, within these limits. */
const retryShare = 0.2;
const retryMsMin = 100;
const retryMsMax = 60_000;
/** A failure that lasts longer than a change of the leader is reported. */
const quietMsMax = 5000;
/** The alarm of a lasting problem is repeated at this interval. */
const repeatMs = 600_000;
/** A follower gives the leader this much time to begin a cycle by itself. */
const remindMs = 2000;

/** Asks the leader to begin the cycle after this one. */
export const remindCall = definePeerCall(
  "erasure.remind",
  erasureStep,
  async (replica: Replica, last: number) => {
    const { erasures } = replica;
    requireLeader(replica);
    const cycle = erasures.get("cycle");
    if ((cycle?.number ?? 0) !== last) return false;
    const unchanged = erasures.step("cycle", "", cycle, cycle);
    return changeRows(replica, unchanged, erasures.step("due", "", null, true));
  },
);

type Kind = keyof Replica["erasures"]["problems"];

/** Runs one kind of work at a time, and again after a failure. */
class Task {
  private readonly replica: Replica;
  private readonly kind: Kind;
  private isRunning = false;
  /** On the monotonic clock: the next attempt, the first failure in a row, the next alarm. */
  private nextMs = 0;
  private failingMs: number | null = null;
  private alarmMs = 0;

  constructor(replica: Replica, kind: Kind) {
    this.replica = replica;
    this.kind = kind;
  }

  /** @param work - Null if there is nothing to do. */
  tick(work: (() => Promise<unknown>) | null): void {
    if (this.isRunning) return;
    if (work === null) this.succeeded();
    if (work === null || this.replica.node.clock.monotonicMs() < this.nextMs) return;
    this.isRunning = true;
    work()
      .then(this.succeeded, (error) => this.failed(error))
      .finally(() => {
        this.isRunning = false;
      });
  }

  readonly succeeded = (): void => {
    this.replica.erasures.problems[this.kind] = "";
    this.failingMs = null;
    this.alarmMs = this.nextMs = 0;
  };

  private failed(error: Error): void {
    const { node, state, erasures } = this.replica;
    const now = node.clock.monotonicMs();
    this.failingMs ??= now;
    this.nextMs = now + Math.min(retryMsMin + (now - this.failingMs) * retryShare, retryMsMax);
    if (now - this.failingMs < quietMsMax || !state.isServing) return;
    // The message of a bug may quote data. The alarm names its place.
    const text = isStrongroomError(error) ? error.explain() : undefined;
    erasures.problems[this.kind] = text ?? "see the log of the leader";
    if (now < this.alarmMs) return;
    this.alarmMs = now + repeatMs;
    node.alarm("erasure-blocked", error, text);
  }
}

export class ErasureWork {
  private readonly replica: Replica;
  private readonly tasks: Readonly<Record<Kind, Task>>;
  private readonly backups: OldBackups;
  /** On the monotonic clock: the next alarm about the schedule. */
  private lateMs = 0;

  constructor(replica: Replica) {
    this.replica = replica;
    this.backups = new OldBackups(replica);
    if (replica.backup !== null) replica.backup.erasures = () => listedErasures(replica);
    this.tasks = {
      deletion: new Task(replica, "deletion"),
      confirmation: new Task(replica, "confirmation"),
      cycle: new Task(replica, "cycle"),
      certificate: new Task(replica, "certificate"),
    };
  }

  /** Call it a few times per second. */
  tick(): void {
    const { replica } = this;
    if (!replica.state.isServing || replica.machine.midEntry) return;
    try {
      replica.erasures.all("cycle");
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      this.tasks.cycle.tick(() => Promise.reject(error));
      return;
    }
    if (replica.state.haltedBy === null) this.startTasks();
    const { erasures } = replica;
    erasures.summary = summaryOf(replica);
    this.reportDelay(erasures.summary);
  }

  private startTasks(): void {
    const { replica, tasks } = this;
    const { erasures } = replica;
    const leads = replica.state.notLeader === null;
    const states = new Set(leads ? erasures.list("erasure").map(({ state }) => state) : []);
    tasks.deletion.tick(
      states.has("deleting") ? () => deleteKeys(replica, tasks.deletion.succeeded) : null,
    );
    tasks.confirmation.tick(states.has("confirming") ? () => confirmDeletions(replica) : null);
    tasks.cycle.tick(leads ? this.cycleWork() : this.reminder());
    tasks.certificate.tick(
      leads && erasures.all("ended").size > 0 ? () => certify(replica, this.backups) : null,
    );
  }

  private cycleWork(): (() => Promise<void>) | null {
    const { replica, tasks } = this;
    const isDone = (replica.erasures.get("cycle")?.step ?? "done") === "done";
    if (isDone && !isCycleDue(replica)) return null;
    return async () => {
      if (isDone) await beginCycle(replica);
      await continueCycle(replica, tasks.cycle.succeeded);
    };
  }

  private reminder(): (() => Promise<unknown>) | null {
    const { replica } = this;
    const { erasures, node } = replica;
    const isKnown = erasures.get("due") !== null;
    if (isKnown || nextCycleMs(replica) + remindMs > node.clock.nowMs()) return null;
    return () => node.peers.atLeader(remindCall, erasures.get("cycle")?.number ?? 0);
  }

  private reportDelay({ late, cycle, step }: ErasureSummary): void {
    const { clock, alarm } = this.replica.node;
    if (!late) this.lateMs = 0;
    if (!late || clock.monotonicMs() < this.lateMs) return;
    this.lateMs = clock.monotonicMs() + repeatMs;
    alarm("erasure-late", new StrongroomError("ERASE_BLOCKED", `cycle ${cycle}, step ${step}`));
  }
}
