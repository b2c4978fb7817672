/**
 * Measures and limits what requests do: their work, and the bytes that they change. Hazard: a write
 * is logged before it runs, so a write that never finishes would also block every later start.
 *
 * Both counts affect replies, so they must be the same on every replica. They are derived from
 * arguments, keys and elements, never from pages, the cache, replies or events. Only databases,
 * views and commands charge the budget. See docs/design/commands.md#work-budget.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { makeRoom, noteGarbage } from "../../base/garbage.ts";
import { CommandError } from "./errors.ts";
import { type MemoryLimits, widestLimits } from "./memory-limits.ts";

/** The maximum and default budget of a request: about ten seconds. */
export const budgetMax = 2 ** 31 - 1;

/**
 * Costs in units of work. A unit is one call or one loop iteration in Lua, about 5 ns. This table
 * and the following ones are part of the log format, so a change needs a new feature level.
 */
export const price = {
  command: 100,
  argument: 20,
  /** Cost of looking up a key. */
  key: 150,
  /** Cost of finding an element by name or position. */
  search: 100,
  /** Cost of stepping to the next element. */
  visit: 16,
  /** Cost of adding, replacing or removing an element. */
  change: 150,
  /**
   * Cost of collecting an element in memory. It limits a request to fewer than 2^24 such elements.
   */
  kept: 160,
  /** Cost of one comparison during a sort. */
  comparison: 8,
  /** Cost of copying a byte or reading it from the store. */
  copiedByte: 1 / 16,
  /** Cost of examining a byte in JavaScript. */
  examinedByte: 1 / 4,
  /** Cost of a byte in a JavaScript string. It keeps the strings of one request below 1 GiB. */
  textByte: 2,
} as const;

/** Costs of particular commands and data types, in addition to those in `price`. */
export const commandPrice = {
  /** FLUSHDB and SWAPDB, which mark all keys and leave work for the store. */
  remapping: 20_000,
  /** An element that is removed as part of a range. */
  removedInRange: 4,
  /** Comparing the length and the last bytes of a list element. */
  listScreening: 4,
  /** A position in the result of a search in a list. */
  listPosition: 20,
  /** Each member that a search in a single page of a sorted set visits. */
  comparedMember: 4,
  /** A stream record may hold one field for every two bytes, and a reply examines each field. */
  streamByte: 1 / 2,
  /** Encoding the key of a stream record, and decoding its value. */
  streamRecord: 150,
  /** Rewriting or removing the record of a stream node. */
  streamNode: 8 * price.search + 2 * price.change,
  /** Looking up a pending entry in one group, and acknowledging it. */
  streamReference: 12 * price.search + 3 * price.change,
  /** An entry that becomes pending, or changes its owner. */
  streamDelivery: 5 * price.change + 16 * price.search,
  /** Computing the position of a member, and its distance. */
  geoPosition: 20,
  geoDistance: 80,
  /** Comparing a position with one edge of a polygon. */
  geoEdge: 2,
  /** Parsing a vertex of a polygon, and its share of the centre. */
  geoVertex: 200,
  /** Writing a point's coordinates, and writing its other numbers. */
  geoRepliedPosition: 800,
  geoRepliedNumber: 60,
  /** Starting to match a glob pattern, and each step. */
  globMatch: 10,
  globStep: 2,
  /** Reading all registers of a HyperLogLog. */
  hyperLogLogRead: 8000,
  /** A script's call of a command, each value of the reply, and an error. */
  scriptCall: 200,
  scriptValue: 30,
  scriptError: 2000,
  /** Commands are priced low so that one can handle millions of elements. A script pays more. */
  scriptFactor: 2,
  /** Exceeds the amount by which a script may overrun its budget, so that it stops immediately. */
  scriptStop: 10_000,
  scriptPublish: 1000,
  /** A script's scan of the keys: each step, each key, and each record of the index. */
  scanStep: 5000,
  scannedKey: 1000,
  scannedRecord: 32,
  /** A change to the catalog of search indexes, which may visit all its rows. */
  indexChange: 200_000,
  /** Parsing or storing a byte of an index definition. */
  indexDefinitionByte: 4,
  /** Compiling a path of an index, each of its bytes, and a byte of an expression. */
  indexPath: 400,
  indexPathByte: 40,
  expressionByte: 40,
  /** Encoding, compressing and checking an element for DUMP, and each of its bytes. */
  dumpedElement: 250,
  dumpedByte: 2,
  /** RESTORE pays for memory. This is the overhead of a decoded element, in bytes. */
  restoredElement: 128,
  /** Verifying a byte of a payload. */
  checksumByte: 1 / 2,
  /** An XXH3 digest, excluding its bytes. */
  digest: 1000,
} as const;

/** Costs of JSON documents, in addition to those in `price`. */
export const jsonPrice = {
  /**
   * Cost of finding the structure in a byte of JSON text. The loop branches on each byte, so it is
   * several times slower than one that compares or counts bytes.
   */
  scannedByte: 4 * price.examinedByte,
  /** Cost of validating and copying a byte of a value. */
  parsedByte: 5 * price.examinedByte,
  /** Cost of compiling a byte of a path. */
  pathByte: 16,
  /** Cost of remembering the position of an object's member. */
  member: 24,
  /** Cost of converting between a double and its text. */
  conversion: 100,
  /** Cost of a floating-point power. */
  power: 20_000,
  /** Cost of appending a piece of text, excluding its bytes. */
  piece: 4,
  /** Cost of stepping to the next element or member, excluding its bytes. */
  step: price.visit / 4,
} as const;

/** What changes count towards the limit on changed bytes. */
export const bytePrice = {
  /** A change at an arbitrary position dirties a leaf and an inner page. */
  scattered: 3072,
  /** A change adjacent to the previous one dirties the same pages. */
  adjacent: 32,
  /** Size of a deleted page's record, relative to the size of the page. */
  deletedShare: 1 / 16,
  /** The equivalent for a single element whose long value has its own page. */
  deletedMax: 128,
  /** Pages that have just been split are half full. */
  splitFactor: 2,
  /** A new chunk of a string is charged at least the size of the leaf that it changes. */
  chunkMin: 2048,
  streamDelivery: 300,
  scriptPublish: 256,
} as const;

/**
 * The free allowance for each of the writes in `short-writes.ts`, outside transactions and scripts.
 * The size of a log entry bounds the total.
 */
export const shortWrite = { units: 8192, bytes: 12 * 1024, pageChanges: 2 } as const;

/** Cost of looking up a key whose name has this length. */
export const keyUnits = (length: number): number => price.key + 2 * length * price.examinedByte;

/** Per-key overhead in memory and in a flush, excluding the name and the value. */
export const keyOverheadBytes = 64;

/** Units for looking up an element in a Map, and additional units for inserting a new one. */
export const mapUnits = (length: number): number => price.search + length * price.examinedByte;
export const keptTextUnits = (length: number): number => price.kept + length * price.textByte;

/** Cost of sorting `count` elements with a total size of `bytes`. */
export function sortingUnits(count: number, bytes: number): number {
  return (32 - Math.clz32(count)) * (count * price.comparison + (bytes * price.copiedByte) / 4);
}

type Limit =
  | ("REQUEST_TOO_LONG" | "ENTRY_TOO_LONG")
  | ("COMMAND_CHANGES_TOO_MUCH" | "ENTRY_CHANGES_TOO_MUCH" | "SCRIPT_CHANGES_TOO_MUCH")
  | ("REQUEST_TOO_LARGE" | "STRING_TOO_LONG" | "READ_TIMED_OUT");

/** Work between two deadline checks: about a quarter of a millisecond. */
const deadlineUnits = 50_000;

/** V8 garbage-collects smaller copies quickly enough without help. */
const largeCopyBytes = 1 << 20;

/**
 * The time limit for a read outside the log. It is supplied by a layer that has access to a clock.
 */
export interface Deadline {
  hasPassed(): boolean;
}

/** With little memory, a larger `--value-bytes-max` would let the kernel kill the node. */
export const smallNodeAdvice: Partial<Record<Limit, string>> = {
  REQUEST_TOO_LARGE: "work on less data at once, as with SCAN instead of KEYS, or add memory",
  STRING_TOO_LONG: "split the string across several keys, or give the node more memory",
};

const explanations = new Map<Limit, string>();

/** Thrown when a request reaches a limit. The command that throws it has not changed anything. */
export class OverBudget extends CommandError {
  readonly limit: Limit;
  /** The message without the "ERR" prefix. */
  readonly explanation: string;

  constructor(limit: Limit, detail?: string) {
    const todo = detail === undefined ? undefined : smallNodeAdvice[limit];
    const explain = (): string =>
      new StrongroomError(limit, detail, todo ? { todo } : {}).explain();
    const explanation = detail ? explain() : explanations.getOrInsertComputed(limit, explain);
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
  /**
   * The part of `counted` that is due to members which range removals deleted from a sorted set's
   * first tree.
   */
  members: number;
}

/** Tracks the resource usage of one log entry, dry run or read. A new budget has no limits. */
export class Budget {
  /** Units of work used so far. */
  used = 0;
  /** Bytes of values and pages that were changed. They stay in memory until the next flush. */
  changed = 0;
  /**
   * True while the command may be stopped at any point: in a read, and inside `reading`. Otherwise
   * `charge` only counts, because a write must not be aborted between two changes.
   */
  isStrict = false;
  /**
   * Keyed by the entry of a collection's root. A changed root keeps its entry until it is flushed.
   */
  readonly pages = new Map<number, CountedPages>();
  /** Number of further page changes that are free of charge. See `shortWrite`. */
  freePageChanges = 0;
  /** Digests of the scripts whose compilation has been charged, and the size of their code. */
  readonly compiled = new Set<string>();
  compiledBytes = 0;
  /**
   * A work limit that no request reaches unless a command fails to charge for its work in advance.
   */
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
  private isInScript = false;

  /**
   * @param tooLarge - The error for a change that would have fit if not for the earlier changes.
   */
  constructor(tooLarge: Limit = "COMMAND_CHANGES_TOO_MUCH") {
    this.tooLarge = tooLarge;
  }

  /** Resets all counters. */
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

  /** Allows the next request to use `units` additional units. */
  allow(units: number, tooLong: Limit = "REQUEST_TOO_LONG"): void {
    this.usedMax = this.used + units;
    this.tooLong = tooLong;
  }

  /** Sets the limit for `changed`. */
  allowChanges(bytesMax: number): void {
    this.changedMax = bytesMax;
  }

  /** Runs a script, allowing it to change at most `bytes` additional bytes. */
  changingAtMost<Result>(bytes: number, run: () => Result): Result {
    const { changedMax } = this;
    this.changedMax = Math.min(changedMax, this.changed + bytes);
    this.isInScript = true;
    try {
      return run();
    } finally {
      this.isInScript = false;
      this.changedMax = changedMax;
    }
  }

  /**
   * Sets a deadline for the next read. A short read never checks it.
   * @param graceUnits - Work before the first check.
   */
  limitTime(deadline: Deadline | null, graceUnits = deadlineUnits): void {
    this.deadline = deadline;
    this.deadlineAt = deadline === null ? Number.POSITIVE_INFINITY : this.used + graceUnits;
  }

  /**
   * Checks the deadline in a long loop that does not charge incrementally. @throws OverBudget if it
   * has passed.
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
    const { temporaryMax } = this.memory;
    if (this.held > temporaryMax)
      this.stop("REQUEST_TOO_LARGE", this.memory.explain(temporaryMax, this.held - temporaryMax));
    makeRoom(bytes);
    if (bytes >= largeCopyBytes) noteGarbage(bytes);
  }

  /** Like `hold`, for memory that is garbage before the next call. @throws OverBudget */
  holdBriefly(bytes: number): void {
    this.hold(bytes);
    this.held -= bytes;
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
   * Charges for work before a command's first change. If the budget is insufficient, the remainder
   * is consumed, so that the total does not depend on the order of the charges.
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
      this.stopChanges(bytes > this.changedMax ? "COMMAND_CHANGES_TOO_MUCH" : this.tooLarge, bytes);
    if (this.used + units + bytes * price.copiedByte > this.usedMax) this.stop(this.tooLong);
  }

  /** @throws OverBudget if a count has exceeded its limit. */
  check(): void {
    if (this.changed > this.changedMax) this.stopChanges(this.tooLarge, 0);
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

  private stopChanges(limit: Limit, bytes: number): never {
    const { memory, changed, changedMax } = this;
    const code = this.isInScript && memory.isScaled ? "SCRIPT_CHANGES_TOO_MUCH" : limit;
    this.stop(code, memory.explain(memory.requestChangeMax, changed + bytes - changedMax));
  }

  private stop(limit: Limit, detail?: string): never {
    this.reached = new OverBudget(limit, detail);
    throw this.reached;
  }
}

/** An element longer than this occupies its own page. */
const inlineBytesMax = 512;
/** Overhead of an element's slot and length fields. */
export const elementBytes = 8;
/** Pages are about two thirds full. */
const slack = 1.5;

/** The page space that a new element occupies in one tree, in bytes. */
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

/** The work of several dry runs that share one budget. */
export interface Spent {
  units: number;
}
