/**
 * The background jobs of a replica. Each job belongs to a state of the replica: it starts only in
 * that state, and is aborted when the state ends. docs/development shows how to add one.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import { type Job, type JobOptions, type JobRun, JobRunner } from "../base/job.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import type { StateView } from "./api/replica-state.ts";
import type { NodeSystem } from "./node-context.ts";

/** A refused command is also an expected failure. Its reply never contains user data. */
function explain(error: unknown): string | null {
  if (isStrongroomError(error)) return error.explain();
  return error instanceof CommandError ? error.message : null;
}

export class ReplicaJobs extends JobRunner {
  private readonly state: StateView;

  constructor({ clock, alarm }: Pick<NodeSystem, "clock" | "alarm">, state: StateView) {
    super({ clock, alarm, explain });
    this.state = state;
  }

  /** Adds a job that runs on the leader, until it steps down, halts or stops. */
  whileLeading(name: string, options: JobOptions, run: JobRun): Job {
    const { state } = this;
    return this.add(name, () => (state.isLeading ? state.leadership : null), options, run);
  }

  /** Adds a job that runs on every node, even a halted one, until the replica stops. */
  whileServing(name: string, options: JobOptions, run: JobRun): Job {
    const { state } = this;
    return this.add(name, () => (state.isServing ? state.service : null), options, run);
  }
}
