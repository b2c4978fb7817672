/**
 * Names the work that the main thread is doing, so that a hang or a crash is attributed to its
 * owner. Work nests: a log entry delivers an event, and a query advances its index. The innermost
 * work is responsible. See docs/design/commands.md#poison-requests.
 *
 *     const outer = activity.enter(workKind.job, nameTag(name));
 *     try { … } finally { activity.leave(outer); }
 * @module
 */
import { crc32 } from "node:zlib";
import { nestedWorkKindMin, type PromiseOwners, workWords } from "../../base/ports.ts";
import { ownUser, userTag } from "./user-tag.ts";

/** The activity file contains these numbers. The subject of the last four is a `commandId`. */
export const workKind = {
  /** The node's own work outside of jobs, such as a flush. */
  none: 0,
  /** The progress file has the details. */
  entry: 1,
  /** The subject is the `nameTag` of the job. */
  job: nestedWorkKindMin,
  /** The subject is the version of the index's definition. */
  index: 3,
  read: 4,
  dryRun: 5,
  serverCommand: 6,
  /** The command is the one with which the recipient subscribed. */
  delivery: 7,
} as const;
export type WorkKind = (typeof workKind)[keyof typeof workKind];

export const isOfClient = (kind: number): boolean => kind >= workKind.read;

const tags = new Map<string, number>();

/**
 * A number for the name of a job or a command, above all command codes. The result is cached, so
 * the name must not come from a client.
 */
export function nameTag(name: string): number {
  let tag = tags.get(name);
  if (tag === undefined) {
    tag = (crc32(name) >>> 3) | (1 << 29);
    tags.set(name, tag);
  }
  return tag;
}

export interface CommandIdentity {
  readonly name: string;
  readonly code?: number;
}

/** Identifies a command in the activity file and in a block. Only a write has a code. */
export const commandId = ({ name, code }: CommandIdentity): number => code || nameTag(name);

/** One call of a server command that has created a promise. */
interface ServerCall {
  readonly subject: number;
  readonly user: number;
  isRunning: boolean;
}

function runUntil(call: ServerCall, pending: Promise<void>): void {
  const end = (): void => {
    call.isRunning = false;
  };
  call.isRunning = true;
  pending.then(end, end);
}

/** A job is identified by its `nameTag`. */
type Owner = number | ServerCall;

export class Activity implements PromiseOwners<Owner> {
  /** The kind, the subject and the `userTag` of the current work. The watchdog reads them. */
  readonly words = new Int32Array(new SharedArrayBuffer(4 * workWords));
  /** Receives the same values. It is a part of the activity file, if that can be mapped. */
  mapped: Int32Array = new Int32Array(workWords);
  /** Set by log entries and by the work of clients. Background work resets it. */
  hasServed = false;
  /** The `nameTag` of each job that has a run in progress. */
  readonly runningJobs = new Set<number>();
  /** The words of the outer work are in `outer[0, depth)`. */
  private readonly outer: number[] = [];
  private depth = 0;
  /** Belongs to the current server command. Null until that creates a promise. */
  private call: ServerCall | null = null;
  private userName = ownUser;
  private user = userTag(ownUser) | 0;

  /** @returns the argument for `leave`, which must be called before any `await`. */
  enter(kind: WorkKind, subject = 0, user = 0): number {
    const { outer, words, depth } = this;
    outer[depth] = words[0];
    outer[depth + 1] = words[1];
    outer[depth + 2] = words[2];
    this.depth = depth + workWords;
    this.set(kind, subject, user);
    return depth;
  }

  enterEntry(): number {
    this.hasServed = true;
    return this.enter(workKind.entry);
  }

  /** @param userName - Undefined for the node's own commands, which belong to the outer work. */
  enterCommand(kind: WorkKind, command: CommandIdentity, userName: string | undefined): number {
    if (userName === undefined) return this.depth;
    if (userName !== this.userName) {
      this.userName = userName;
      this.user = userTag(userName) | 0;
    }
    this.hasServed = true;
    return this.enter(kind, commandId(command), this.user);
  }

  enterServerCommand(command: CommandIdentity, userName: string): number {
    this.call = null;
    return this.enterCommand(workKind.serverCommand, command, userName);
  }

  /** Like `leave`, but the command owns its continuations until `pending` has settled. */
  leaveServerCommand(depth: number, pending: Promise<void> | null): void {
    const { call } = this;
    this.call = null;
    this.leave(depth);
    if (call !== null && pending !== null) runUntil(call, pending);
  }

  /** Returns to the work that was current before the matching `enter`. */
  leave(depth: number): void {
    if (depth >= this.depth) return;
    this.depth = depth;
    this.set(this.outer[depth], this.outer[depth + 1], this.outer[depth + 2]);
  }

  run<Result>(kind: WorkKind, subject: number, work: () => Result): Result {
    const outer = this.enter(kind, subject);
    try {
      return work();
    } finally {
      this.leave(outer);
    }
  }

  get owner(): Owner | null {
    const { words } = this;
    if (words[0] === workKind.job) return words[1];
    if (words[0] !== workKind.serverCommand) return null;
    this.call ??= { subject: words[1], user: words[2], isRunning: false };
    return this.call;
  }

  /** Work does not own what outlasts it, such as a flush that it has started. */
  resume(owner: Owner): number {
    if (typeof owner === "number")
      return this.runningJobs.has(owner) ? this.enter(workKind.job, owner) : this.depth;
    if (!owner.isRunning) return this.depth;
    this.call = owner;
    return this.enter(workKind.serverCommand, owner.subject, owner.user);
  }

  private set(kind: number, subject: number, user: number): void {
    const { words, mapped } = this;
    words[0] = mapped[0] = kind;
    words[1] = mapped[1] = subject;
    words[2] = mapped[2] = user;
  }
}
