/**
 * The mode in which code uses a keyspace: what it may do, which time it sees, and who pays for its
 * work. Log entries, reads and dry runs share one keyspace, and they nest, because answering one
 * command of an entry lets its client run the next. Hazard: if the time or the budget of such a
 * read reached the rest of the entry, or if a read changed data, replicas would diverge.
 *
 *     const outer = execution.enter("read", nowMs, budget);
 *     try { … } finally { execution.leave(outer); }
 *
 * See docs/design/data-path.md#execution-modes.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { Budget } from "./budget.ts";
import { overdue } from "./errors.ts";

export type ModeKind =
  /** No mode has been entered. The time is that of the last batch, and work has no limit. */
  | "idle"
  /** The commands of a log entry. Only this mode may change data. */
  | "apply"
  /** A client's read. */
  | "read"
  /** The preparation of a write that has not been proposed yet. */
  | "dry-run"
  /** A read that the node makes for its own purposes. */
  | "inspect"
  /** The deletion of pages that no longer belong to a key. */
  | "reclaim";

/** Identifies the mode to which `leave` returns. */
export interface OuterMode {
  readonly kind: ModeKind;
}

/** What a command sees of the mode. Its choices about lookups last until the next command. */
export type CommandExecution = Pick<
  Execution,
  "isScripted" | "countsHits" | "countHits" | "ignoreAccesses" | "ignoreLookups"
>;

/** There is one reused object for each depth of nesting. */
class Mode {
  kind: ModeKind = "idle";
  nowMs = 0;
  horizonMs = 0;
  checksDeadlines = false;
  budget: Budget;
  isScripted = false;
  countsHits = false;
  notesAccesses = false;
  inner: Mode | null = null;

  constructor(budget: Budget) {
    this.budget = budget;
  }
}

export class Execution {
  private readonly idle = new Mode(new Budget());
  private mode = this.idle;

  /**
   * Enters a mode. The caller must call `leave` in a `finally` block, before any `await`.
   * @param budget - By default, work is charged as in the outer mode.
   */
  enter(kind: Exclude<ModeKind, "idle">, nowMs: number, budget = this.mode.budget): OuterMode {
    const outer = this.mode;
    outer.inner ??= new Mode(budget);
    const mode = outer.inner;
    mode.kind = kind;
    mode.nowMs = nowMs;
    mode.horizonMs = 0;
    mode.budget = budget;
    mode.isScripted = mode.countsHits = mode.notesAccesses = mode.checksDeadlines = false;
    if (kind === "apply") this.idle.nowMs = nowMs;
    this.mode = mode;
    return outer;
  }

  /** Returns to the outer mode, which is exactly as it was. @param outer - From `enter`. */
  leave(outer: OuterMode): void {
    assert((outer as Mode).inner === this.mode, "execution modes were left out of order");
    this.mode = outer as Mode;
  }

  /** Runs one of the node's own reads. */
  inspect<Result>(nowMs: number, read: () => Result, budget = this.mode.budget): Result {
    const outer = this.enter("inspect", nowMs, budget);
    try {
      return read();
    } finally {
      this.leave(outer);
    }
  }

  get kind(): ModeKind {
    return this.mode.kind;
  }

  /** The current time as commands see it. It is constant within a mode. */
  get nowMs(): number {
    return this.mode.nowMs;
  }

  /** The latest that the true time may be during a read whose time is outdated. Otherwise 0. */
  get horizonMs(): number {
    return this.mode.horizonMs;
  }

  /** @param checksDeadlines - False if the command checks its deadlines itself. */
  setHorizon(horizonMs: number, checksDeadlines: boolean): void {
    this.mode.horizonMs = horizonMs;
    this.mode.checksDeadlines = checksDeadlines;
  }

  /**
   * Must be called before a read treats a key or a field as unexpired. 0 means no expiry.
   * @throws CommandError if it may have expired by the horizon.
   */
  checkDeadline(expireAt: number): void {
    const { checksDeadlines, horizonMs, nowMs } = this.mode;
    if (checksDeadlines && expireAt > nowMs && expireAt <= horizonMs) throw overdue(horizonMs);
  }

  get budget(): Budget {
    return this.mode.budget;
  }

  /** Changes the budget within a log entry, where only the work of requests is limited. */
  chargeTo(budget: Budget): void {
    assert(this.mode.kind === "apply", "only a log entry changes its budget");
    this.mode.budget = budget;
  }

  /** Must be called before replicated data changes. */
  assertApplying(): void {
    assert(this.mode.kind === "apply", "data may change only while a log entry is applied");
  }

  /**
   * True in a script that is part of a log entry, and in its dry run. Its reads must also return
   * the same results on every replica.
   */
  get isScripted(): boolean {
    return this.mode.isScripted;
  }

  beginScript(): void {
    this.mode.isScripted = true;
  }

  endScript(): void {
    this.mode.isScripted = false;
  }

  /** True if lookups count as keyspace hits and misses, and a miss causes a keyspace event. */
  get countsHits(): boolean {
    return this.mode.countsHits;
  }

  /** True if lookups count as accesses, by which keys are chosen for eviction. */
  get notesAccesses(): boolean {
    return this.mode.notesAccesses;
  }

  /** Only the real run of a command appears in the statistics, whatever the command asks for. */
  private get keepsStatistics(): boolean {
    const { kind } = this.mode;
    return kind === "apply" || kind === "read";
  }

  /** See `Keyspace.beginCommand`. */
  beginCommand(isRead: boolean, touches: boolean): void {
    if (!this.keepsStatistics) return;
    this.mode.countsHits = isRead;
    this.mode.notesAccesses = touches;
  }

  /** Decides whether the command's further lookups count as hits and misses. */
  countHits(counts: boolean): void {
    this.mode.countsHits = counts && this.keepsStatistics;
  }

  /** The command's further lookups do not count as accesses. */
  ignoreAccesses(): void {
    this.mode.notesAccesses = false;
  }

  /** The command's further lookups count neither as hits and misses nor as accesses. */
  ignoreLookups(): void {
    this.mode.countsHits = this.mode.notesAccesses = false;
  }
}
