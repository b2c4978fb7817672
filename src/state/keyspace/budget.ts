/**
 * Measures and limits what requests do: their work, and the bytes that they change. Hazard: a write
 * is logged before it runs, so a write that never finishes would also block every later start.
 *
 * Both counts affect replies, so they must be the same on every replica. They are derived from
 * arguments, keys and elements, never from pages, the cache, replies or events. Only databases,
 * views and commands charge the budget. See docs/decisions/0103-work-budget.md.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { CommandError } from "./errors.ts";
import { type MemoryLimits, widestLimits } from "./memory-limits.ts";

/** The maximum and default budget of a request: about ten seconds. */
export const budgetMax = 2 ** 31 - 1;

/**
 * Prices in units of work. A unit is one call or one loop iteration in Lua, about 5 ns. The prices
 * are part of the meaning of a log entry.
 */
export const price = {
  command: 100,
  argument: 20,
  /** The lookup of a key. */
  key: 150,
  /** The search for an element by its name or position. */
  search: 100,
  /** A step to the next element. */
  visit: 16,
  /** An element that is added, replaced or removed. */
  change: 150,
  /**
   * An element that a command collects in memory. One request can afford fewer than 2^24 of them.
   */
  kept: 160,
  /** A comparison while elements are sorted. */
  comparison: 8,
  /** A byte that is copied, or read from the store. */
  copiedByte: 1 / 16,
  /** A byte that JavaScript examines. */
  examinedByte: 1 / 4,
  /** A byte in a JavaScript string. This keeps the strings of one request below 1 GiB. */
  textByte: 2,
} as const;

/**
 * The part of its cost that is free for a command of the fast path, outside transactions and
 * scripts. The addon applies only calls that stay below all three numbers, and charges nothing, so
 * replicas agree whichever of them use the addon. The size of a log entry bounds the total.
 */
export const shortWrite = { units: 8192, bytes: 12 * 1024, pageChanges: 2 } as const;

/** Units to find a key with a name of this length. */
export const keyUnits = (length: number): number => price.key + 2 * length * price.examinedByte;

/** Bytes that a key takes in memory and in a flush, besides its name and value. */
export const keyOverheadBytes = 64;

/** Units for looking up an element in a Map, and additional units for inserting a new one. */
export const mapUnits = (length: number): number => price.search + length * price.examinedByte;
export const keptTextUnits = (length: number): number => price.kept + length * price.textByte;

/** Units to sort `count` elements with a total size of `bytes`. */
export function sortingUnits(count: number, bytes: number): number {
  return (32 - Math.clz32(count)) * (count * price.comparison + (bytes * price.copiedByte) / 4);
}

type Limit =
  | ("REQUEST_TOO_LONG" | "ENTRY_TOO_LONG")
  | ("COMMAND_CHANGES_TOO_MUCH" | "ENTRY_CHANGES_TOO_MUCH")
  | ("REQUEST_TOO_LARGE" | "STRING_TOO_LONG" | "READ_TIMED_OUT");

/** Work between two deadline checks: about a quarter of a millisecond. */
const deadlineUnits = 50_000;

/** V8 collects smaller copies soon enough on its own. */
const largeCopyBytes = 1 << 20;

/** The time limit of a read outside the log. The layer that has a clock provides it. */
export interface Deadline {
  hasPassed(): boolean;
}

const explanations = new Map<Limit, string>();

/** A request has reached a limit. The command that throws it has changed nothing. */
export class OverBudget extends CommandError {
  readonly limit: Limit;
  /** The message without "ERR". */
  readonly explanation: string;

  constructor(limit: Limit) {
    const explanation = explanations.get(limit) ?? new StrongroomError(limit).explain();
    explanations.set(limit, explanation);
    super(`ERR ${explanation}`);
    this.limit = limit;
    this.explanation = explanation;
  }
}

/** The bytes of a collection's pages that were counted as changed. */
export interface CountedPages {
  /** The size of all pages before the first change. The count cannot exceed it. */
  readonly all: number;
  counted: number;
  /** Part of `counted`: members that range removals took from a sorted set's first tree. */
  members: number;
}

/** The counts of one log entry, one dry run, or one read. A new budget has no limits. */
export class Budget {
  /** Units of work. */
  used = 0;
  /** Bytes of values and pages that were changed. They stay in memory until the next flush. */
  changed = 0;
  /**
   * True while the command may be stopped at any point: in a read, and inside `reading`. Otherwise
   * `charge` only counts, because a write must not end between two changes.
   */
  isStrict = false;
  /**
   * Keyed by the entry of a collection's root. A changed root keeps its entry until it is flushed.
   */
  readonly pages = new Map<number, CountedPages>();
  /** Number of further changes of pages that are not counted; see `shortWrite`. */
  freePageChanges = 0;
  /** Digests of the scripts whose compilation has been charged, and the bytes of their code. */
  readonly compiled = new Set<string>();
  compiledBytes = 0;
  /** A work limit that no request reaches unless a command fails to pay in advance. */
  ceiling = Number.POSITIVE_INFINITY;
  /** The limit that most recently stopped a command. */
  reached: OverBudget | null = null;
  memory: MemoryLimits = widestLimits;
  /** Bytes of the temporary copies that the current command has made. */
  held = 0;
  /** Null in a log entry, whose result must not depend on time. */
  deadline: Deadline | null = null;
  /** The work count at which `pay` checks the deadline. */
  private deadlineAt = Number.POSITIVE_INFINITY;
  private usedMax = Number.POSITIVE_INFINITY;
  private changedMax = Number.POSITIVE_INFINITY;
  private tooLong: Limit = "REQUEST_TOO_LONG";
  private readonly tooLarge: Limit;

  /** @param tooLarge - The error for a change that would fit without the earlier ones. */
  constructor(tooLarge: Limit = "COMMAND_CHANGES_TOO_MUCH") {
    this.tooLarge = tooLarge;
  }

  /** Forgets all counts. */
  reset(): void {
    this.used = this.changed = this.held = 0;
    this.reached = null;
    if (this.pages.size > 0) this.pages.clear();
    if (this.compiledBytes > 0) this.forgetCompiled();
  }

  forgetCompiled(): void {
    this.compiled.clear();
    this.compiledBytes = 0;
  }

  /** Allows the next request to use `units` more. */
  allow(units: number, tooLong: Limit = "REQUEST_TOO_LONG"): void {
    this.usedMax = this.used + units;
    this.tooLong = tooLong;
  }

  /** Sets the limit of `changed`. */
  allowChanges(bytesMax: number): void {
    this.changedMax = bytesMax;
  }

  /** Runs part of the request, allowing it to change at most `bytes` additional bytes. */
  changingAtMost<Result>(bytes: number, run: () => Result): Result {
    const { changedMax } = this;
    this.changedMax = Math.min(changedMax, this.changed + bytes);
    try {
      return run();
    } finally {
      this.changedMax = changedMax;
    }
  }

  /**
   * Lets a deadline stop the next read. A short read never checks it.
   * @param graceUnits - Work before the first check.
   */
  limitTime(deadline: Deadline | null, graceUnits = deadlineUnits): void {
    this.deadline = deadline;
    this.deadlineAt = deadline === null ? Number.POSITIVE_INFINITY : this.used + graceUnits;
  }

  /**
   * For a long loop that does not pay as it goes. @throws OverBudget if the deadline has passed.
   */
  checkTime(): void {
    if (this.deadline === null) return;
    if (this.deadline.hasPassed()) this.stop("READ_TIMED_OUT");
    this.deadlineAt = this.used + deadlineUnits;
  }

  /**
   * Counts temporary memory before it is allocated, and before the first change of a command.
   * @throws OverBudget
   */
  hold(bytes: number): void {
    this.held += bytes;
    if (this.held > this.memory.temporaryMax) this.stop("REQUEST_TOO_LARGE");
    if (bytes < largeCopyBytes) return;
    makeRoom(bytes);
    noteGarbage(bytes);
  }

  /** False for the budget that counts the work outside of all requests. */
  get hasLimits(): boolean {
    return this.changedMax !== Number.POSITIVE_INFINITY;
  }

  /** Units that the request may still use. */
  get left(): number {
    return Math.max(0, this.usedMax - this.used);
  }

  /**
   * Counts work.
   * @throws OverBudget if the budget is spent and `isStrict`; REQUEST_OVERRAN at the `ceiling`. The
   *   latter is not a reply; it fails the whole log entry.
   */
  charge(units: number): void {
    if (this.isStrict) {
      this.pay(units);
      return;
    }
    this.used += units;
    if (this.used > this.ceiling) throw new StrongroomError("REQUEST_OVERRAN");
  }

  /**
   * Counts work before the first change of a command. If the budget is insufficient, the rest of it
   * is spent, so that the count does not depend on the order of the payments.
   * @throws OverBudget
   */
  pay(units: number): void {
    if (this.used + units > this.usedMax) {
      this.used = Math.max(this.used, this.usedMax);
      this.stop(this.tooLong);
    }
    this.used += units;
    if (this.used > this.deadlineAt) this.checkTime();
  }

  /** Counts changed bytes, and the work to write them. Never throws. */
  change(bytes: number): void {
    this.changed += bytes;
    this.used += bytes * price.copiedByte;
  }

  /**
   * Checks that the request can afford the changes that follow. Call before the first change and
   * the first byte of the reply. It charges nothing itself, because the changes are charged when
   * they are made.
   * @param units - Excluding the work to write `bytes`.
   * @throws OverBudget
   */
  need(units: number, bytes: number): void {
    if (bytes > 0 && this.changed + bytes > this.changedMax)
      this.stop(bytes > this.changedMax ? "COMMAND_CHANGES_TOO_MUCH" : this.tooLarge);
    if (this.used + units + bytes * price.copiedByte > this.usedMax) this.stop(this.tooLong);
  }

  /** @throws OverBudget if a count has exceeded its limit. */
  check(): void {
    if (this.changed > this.changedMax) this.stop(this.tooLarge);
    if (this.used > this.usedMax) this.stop(this.tooLong);
  }

  /**
   * Runs the part of a write that neither changes data nor replies.
   * @throws OverBudget as soon as the budget is spent.
   */
  reading<Result>(read: () => Result): Result {
    const { isStrict } = this;
    this.isStrict = true;
    try {
      return read();
    } finally {
      this.isStrict = isStrict;
    }
  }

  private stop(limit: Limit): never {
    this.reached = new OverBudget(limit);
    throw this.reached;
  }
}

/** Longer elements fill a page of their own. */
const inlineBytesMax = 512;
/** The slot and the lengths of an element. */
export const elementBytes = 8;
/** Pages are about two thirds full. */
const slack = 1.5;

/** The bytes of pages that a new element takes in one tree. */
export function storedBytes(bytes: number): number {
  return bytes > inlineBytesMax ? bytes + 128 : (bytes + elementBytes) * slack;
}

/** The cost of a new value, before it is stored. */
export class ValueSize {
  /** Excludes the work to write `bytes`. */
  units = 0;
  bytes = 0;

  /** Adds an element. @param trees - 2 for a member of a sorted set. */
  add(bytes: number, trees = 1): this {
    this.units += trees * (price.change + bytes * price.examinedByte);
    this.bytes += trees * storedBytes(bytes);
    return this;
  }

  static ofString(bytes: number): ValueSize {
    const size = new ValueSize();
    size.bytes = bytes;
    return size;
  }
}
