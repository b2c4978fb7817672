/**
 * The background jobs of a replica. Each job belongs to a state of the replica: it starts only in
 * that state, and is aborted when the state ends. See docs/development/recipes.md to add one.
 *
 * A job that has crashed the node twice is suspended. Hazard: a backup or an erasure must not look
 * complete without it. So its runs are not skipped, but fail as they would for any other reason.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import {
  type FailingJob,
  type Job,
  type JobOptions,
  type JobRun,
  JobRunner,
  type JobScope,
} from "../base/job.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import { nameTag, workKind } from "./api/activity.ts";
import type { StateView } from "./api/replica-state.ts";
import { type Crash, latestOf } from "./files/activity-file.ts";
import type { NodeSystem } from "./node-context.ts";

/** A refused command is also an expected failure. Its reply never contains user data. */
function explain(error: unknown): string | null {
  if (isStrongroomError(error)) return error.explain();
  return error instanceof CommandError ? error.message : null;
}

type JobsNode = Pick<NodeSystem, "clock" | "alarm" | "activity" | "activityFile">;

/** Work that has its own schedule, and that is named and suspended like a job. */
const steppedJobs = ["active-expiry"] as const;

const suspended = (name: string): StrongroomError => new StrongroomError("JOB_SUSPENDED", name);

export class ReplicaJobs extends JobRunner {
  private readonly node: JobsNode;
  private readonly state: StateView;
  /** The jobs that were suspended at the last tick. */
  private suspended: readonly string[] = [];

  constructor(node: JobsNode, state: StateView, crashed?: (error: unknown) => void) {
    super({ clock: node.clock, alarm: node.alarm, explain, crashed });
    this.node = node;
    this.state = state;
  }

  override add(name: string, scope: JobScope, options: JobOptions, run: JobRun): Job {
    const { activity } = this.node;
    const tag = nameTag(name);
    return super.add(name, scope, options, async (signal, job) => {
      if (this.isSuspended(name)) throw suspended(name);
      activity.runningJobs.add(tag);
      try {
        await activity.run(workKind.job, tag, () => run(signal, job));
      } catch (error) {
        const isBug = explain(error) === null && !(signal.aborted && error === signal.reason);
        if (isBug && options.alarm === undefined) this.noteFatal(name);
        throw error;
      } finally {
        activity.runningJobs.delete(tag);
      }
    });
  }

  /** Runs one synchronous step, unless the work is suspended. */
  step(name: (typeof steppedJobs)[number], work: () => void): void {
    if (this.isSuspended(name)) return;
    try {
      this.node.activity.run(workKind.job, nameTag(name), work);
    } catch (error) {
      this.noteFatal(name);
      throw error;
    }
  }

  /** Records an exception that is going to end the process. */
  private noteFatal(name: string): void {
    const { activityFile, clock } = this.node;
    const work = { kind: workKind.job, subject: nameTag(name), user: 0 };
    activityFile.add({ ...work, cause: "exception", atMs: Math.floor(clock.nowMs()) });
  }

  isSuspended(name: string): boolean {
    const { crashes } = this.node.activityFile;
    const isOwn = ({ kind, subject }: Crash) => kind === workKind.job && subject === nameTag(name);
    return crashes.length > 1 && latestOf(crashes.filter(isOwn)).length > 1;
  }

  override get names(): string[] {
    return [...super.names, ...steppedJobs];
  }

  nameOf(tag: number): string {
    return this.names.find((name) => nameTag(name) === tag) ?? "unknown";
  }

  /** Includes the suspended jobs, even if they have nothing to do. */
  override get failing(): FailingJob[] {
    const own = this.suspended.map((name) => ({ name, problem: suspended(name).explain() }));
    return [...own, ...super.failing.filter(({ name }) => !this.suspended.includes(name))];
  }

  override tick(): void {
    const former = this.suspended;
    const hasCrashes = this.node.activityFile.crashes.length > 0;
    this.suspended = hasCrashes ? this.names.filter((name) => this.isSuspended(name)) : [];
    super.tick();
    for (const name of former) if (!this.suspended.includes(name)) this.runNow(name);
    for (const error of this.suspended.filter((name) => !former.includes(name)).map(suspended))
      this.node.alarm("job-suspended", error, error.explain());
  }

  /** Adds a job that runs on the leader, until it steps down, halts or stops. */
  whileLeading(name: string, options: JobOptions, run: JobRun): Job {
    const { state } = this;
    return this.add(name, () => (state.isRegisteredLeader ? state.leadership : null), options, run);
  }

  /** Adds a job that runs on every node, even a halted one, until the replica stops. */
  whileServing(name: string, options: JobOptions, run: JobRun): Job {
    const { state } = this;
    return this.add(name, () => (state.isServing ? state.service : null), options, run);
  }
}
