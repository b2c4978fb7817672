/**
 * The list of all queues, their dead-letter queues and their move tasks, as one tree of records
 * (docs/formats/queues.md).
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import type { StreamView } from "../../keyspace/collections.ts";
import { u48 } from "./message.ts";
import { latin1, noBytes, recordsIn, recordsOf } from "./records.ts";

/** Permanent. */
const sections = { queues: 0, sources: 1, tasks: 2, running: 3 } as const;

export const catalogKey = latin1("queues");

/** Maximum number of tasks that ListMessageMoveTasks returns. Older ones are deleted. */
export const tasksMax = 10;

export interface ListedQueue {
  readonly name: string;
  readonly retentionMs: number;
  /** The dead-letter queue. Empty if there is none. */
  readonly target: string;
}

/** Moves the messages of a dead-letter queue. */
export interface MoveTask {
  /** The task's sequence number within its queue. */
  readonly number: number;
  /** Random hex digits. */
  readonly id: string;
  readonly status: "RUNNING" | "COMPLETED" | "CANCELLED" | "FAILED";
  /** If empty, each message returns to its source queue. */
  readonly destination: string;
  /** Messages per second. 0 means no limit. */
  readonly rate: number;
  readonly moved: number;
  readonly toMove: number;
  readonly startedMs: number;
  /** AWS's failure reason if the status is FAILED. Otherwise empty. */
  readonly failure: string;
}

const taskKey = (name: string, { number }: MoveTask): Buffer =>
  Buffer.concat([latin1(`${name}\0`), u48(number)]);

function listed(name: string, value: Buffer): ListedQueue {
  return { name, retentionMs: value.readUIntBE(0, 6), target: value.toString("latin1", 6) };
}

/** Valid only during one command. Lists are ordered by name, and start after the name `after`. */
export class Catalog {
  private readonly tree: StreamView;

  constructor(db: Database) {
    this.tree = db.stream(catalogKey);
  }

  get count(): number {
    return this.tree.countBelow(sections.queues + 1, noBytes);
  }

  get(name: string): ListedQueue | null {
    const value = this.tree.get(sections.queues, latin1(name));
    return value === null ? null : listed(name, value);
  }

  list(after: string, countMax: number, prefix = ""): ListedQueue[] {
    const from = latin1(after < prefix ? prefix : `${after}\0`);
    return recordsIn(this.tree, sections.queues, from, latin1(`${prefix}\xff`), countMax).map(
      ({ key, value }) => listed(key.toString("latin1"), value),
    );
  }

  /** The queues whose dead letters go to `target`. */
  sources(target: string, after: string, countMax: number): string[] {
    return recordsOf(this.tree, sections.sources, target, countMax, `${after}\0`).map(({ key }) =>
      key.toString("latin1", target.length + 1),
    );
  }

  put({ name, retentionMs, target }: ListedQueue): void {
    this.unlink(name);
    this.tree.set(sections.queues, latin1(name), Buffer.concat([u48(retentionMs), latin1(target)]));
    if (target !== "") this.tree.set(sections.sources, latin1(`${target}\0${name}`), noBytes);
  }

  private unlink(name: string): void {
    const target = this.get(name)?.target ?? "";
    if (target !== "") this.tree.delete(sections.sources, latin1(`${target}\0${name}`));
  }

  remove(name: string): void {
    for (const task of this.tasks(name)) this.tree.delete(sections.tasks, taskKey(name, task));
    this.tree.delete(sections.running, latin1(name));
    this.unlink(name);
    this.tree.delete(sections.queues, latin1(name));
  }

  /** The tasks of a queue, newest first. Only the newest can be running. */
  tasks(name: string): MoveTask[] {
    return recordsOf(this.tree, sections.tasks, name, tasksMax)
      .map(({ value }) => JSON.parse(value.toString("latin1")) as MoveTask)
      .reverse();
  }

  /** The queues with a running task. */
  running(after: string, countMax: number): string[] {
    return recordsIn(this.tree, sections.running, latin1(`${after}\0`), null, countMax).map(
      ({ key }) => key.toString("latin1"),
    );
  }

  /** Adds the newest task of a queue, or changes it. */
  putTask(name: string, task: MoveTask): void {
    const { tree } = this;
    const number = task.number - tasksMax;
    if (number > 0) tree.delete(sections.tasks, taskKey(name, { ...task, number }));
    tree.set(sections.tasks, taskKey(name, task), latin1(JSON.stringify(task)));
    if (task.status === "RUNNING") tree.set(sections.running, latin1(name), noBytes);
    else tree.delete(sections.running, latin1(name));
  }
}
