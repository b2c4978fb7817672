/**
 * Glob patterns, as in KEYS, SCAN, PSUBSCRIBE and ACL rules.
 * https://redis.io/docs/latest/commands/keys/
 *
 * Runs of stars divide a pattern into segments, whose elements match one byte each:
 *
 *   ?             any byte
 *   x  \x         the byte x; a backslash at the end of the pattern stands for itself
 *   [...] [^...]  a byte that is, or is not, among the items x, \x and x-y. The class ends at the
 *                 first `]` that is not part of an item, or with the pattern. The ends of a range
 *                 may be in either order, and compare as signed bytes.
 *
 * The first segment stands at the start of the text. Every other one takes the leftmost place after
 * its predecessor, which leaves the most text for the rest, so no choice is ever revised. As in
 * Redis, the empty text matches only the empty pattern.
 *
 * Hazard: that search can still take the product of both lengths, so it counts steps and stops at a
 * limit. The count is a price, and therefore part of the log format. Testing an element takes one
 * step, and a class one more for each item and for its end. A star takes one step, and its run one
 * more if text remains. The pattern is read in place, because compiling it would be unpaid work.
 * @module
 */
import { type Budget, commandPrice, OverBudget } from "../keyspace/budget.ts";

const star = 0x2a;
const dash = 0x2d;
const questionMark = 0x3f;
const classStart = 0x5b;
const backslash = 0x5c;
const classEnd = 0x5d;
const caret = 0x5e;

/** A pattern with more segments after its first one matches nothing. */
const floatingSegmentsMax = 1000;
/** Without a budget, a match may take linear time. */
const unpaid = { steps: 2 ** 16, stepsPerByte: 32, stepsMax: 2 ** 28 } as const;
const paidStepsMax = 2 ** 30 - 1;
/** About a millisecond. */
const stepsPerTimeCheck = 2 ** 18;

const signed = (byte: number): number => (byte << 24) >> 24;

/** Compares a pattern with a text, and counts the steps of the latest comparison. */
class Search {
  /** Once this exceeds the limit, all loops end, and their results mean nothing. */
  private steps = 0;
  private limit = 0;
  /** The number of steps after which the limit and the time are checked. */
  private checkpoint = 0;
  private budget: Budget | null = null;
  /** The position in the pattern after the part that was read last. */
  private next = 0;

  /** @param limit - Below 2^30. It is rounded down to a small integer, which V8 does not box. */
  begin(limit: number, budget: Budget | null): void {
    this.steps = 0;
    this.limit = limit > 0 ? limit | 0 : 0;
    this.checkpoint = Math.min(this.limit, stepsPerTimeCheck);
    this.budget = budget;
  }

  get isExhausted(): boolean {
    return this.steps > this.limit;
  }

  get chargedSteps(): number {
    return Math.min(this.steps, this.limit + 1);
  }

  matches(pattern: Uint8Array, text: Uint8Array, start: number, end: number): boolean {
    if (start === end) return pattern.length === 0;
    this.next = 0;
    let from = start;
    for (let segment = 0; segment <= floatingSegmentsMax; segment++) {
      from = this.place(pattern, text, from, segment === 0 ? from : end - 1, end);
      if (from < 0 || this.isExhausted) return false;
      if (this.next === pattern.length) return true;
    }
    return false;
  }

  /**
   * Finds the leftmost place, from `first` to `last`, for the segment at `next` and the stars after
   * it. A place is suitable if it ends both pattern and text, or if stars follow and text remains.
   * @returns the position in the text after the segment, or -1.
   */
  private place(
    pattern: Uint8Array,
    text: Uint8Array,
    first: number,
    last: number,
    end: number,
  ): number {
    const segment = this.next;
    for (let from = first; from <= last && !this.isExhausted; from++) {
      const to = this.compare(pattern, segment, text, from, end);
      if (to < 0) continue;
      const segmentEnd = this.next;
      while (this.next < pattern.length && pattern[this.next] === star && this.step()) this.next++;
      if (to === end ? this.next === pattern.length : this.next > segmentEnd && this.step())
        return to;
    }
    return -1;
  }

  /** @returns the position in the text after the segment if it matches at `from`, or else -1. */
  private compare(
    pattern: Uint8Array,
    segment: number,
    text: Uint8Array,
    from: number,
    end: number,
  ): number {
    let to = from;
    let at = segment;
    while (at < pattern.length && pattern[at] !== star) {
      if (to === end || !this.step()) return -1;
      const byte = text[to++];
      const element = pattern[at++];
      if (element === classStart) {
        if (!this.classAccepts(pattern, at, byte)) return -1;
        at = this.next;
      } else if (element !== questionMark) {
        const literal = element === backslash && at < pattern.length ? pattern[at++] : element;
        if (literal !== byte) return -1;
      }
    }
    this.next = at;
    return to;
  }

  /** Reads the class whose content begins at `start`. Every item counts as a range. */
  private classAccepts(pattern: Uint8Array, start: number, byte: number): boolean {
    const { length } = pattern;
    const isNegated = start < length && pattern[start] === caret;
    const value = signed(byte);
    let isListed = false;
    let at = isNegated ? start + 1 : start;
    while (this.step() && at < length && pattern[at] !== classEnd) {
      const isEscaped = pattern[at] === backslash && at + 1 < length;
      if (isEscaped) at++;
      const one = signed(pattern[at]);
      if (!isEscaped && at + 2 < length && pattern[at + 1] === dash) at += 2;
      const other = signed(pattern[at++]);
      if ((value - one) * (value - other) <= 0) isListed = true;
    }
    this.next = Math.min(at + 1, length);
    return isListed !== isNegated;
  }

  /** Counts a step. @returns false if it exceeds the limit. */
  private step(): boolean {
    return ++this.steps <= this.checkpoint || this.passCheckpoint();
  }

  private passCheckpoint(): boolean {
    if (this.isExhausted) return false;
    this.budget?.checkTime();
    this.checkpoint = Math.min(this.limit, this.steps + stepsPerTimeCheck);
    return true;
  }
}

/** Matches run one at a time, and there is one for each key, so they share this object. */
const search = new Search();

/**
 * Matches outside of a request's budget. A match that would take more than linear time, or more
 * than `stepsLeft`, counts as a mismatch.
 * @param meter - Grows by the steps taken, and by the price of starting a match.
 */
export function globMatches(
  pattern: Uint8Array,
  text: Uint8Array,
  meter?: { steps: number },
  stepsLeft: number = unpaid.stepsMax,
): boolean {
  const linear = unpaid.steps + unpaid.stepsPerByte * text.length;
  search.begin(Math.min(linear, unpaid.stepsMax, stepsLeft), null);
  const matches = search.matches(pattern, text, 0, text.length);
  if (meter !== undefined) meter.steps += commandPrice.globMatch + search.chargedSteps;
  return matches;
}

/** Matches `text[start, end)`, and pays for it. @throws OverBudget */
export function paidMatch(
  budget: Budget,
  pattern: Uint8Array,
  text: Uint8Array,
  start = 0,
  end = text.length,
): boolean {
  const limit = Math.min(budget.left / commandPrice.globStep, paidStepsMax);
  search.begin(limit, budget);
  const matches = search.matches(pattern, text, start, end);
  budget.pay(commandPrice.globMatch + search.chargedSteps * commandPrice.globStep);
  if (search.isExhausted) throw new OverBudget("REQUEST_TOO_LONG");
  return matches;
}

/** True for a single star. Commands that list names skip the match, and so list the empty name. */
export function matchesAll(pattern: Uint8Array): boolean {
  return pattern.length === 1 && pattern[0] === star;
}
