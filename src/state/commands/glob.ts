/**
 * Matches glob patterns over bytes like stringmatchlen in Redis 7.0: `*`, `?`, `[a-z]`, `[^a]`,
 * backslash. Hazard: clients choose the pattern, so matching must not take exponential time. When a
 * star fails to match up to the end of the string, no earlier star can succeed, so the search ends.
 * That still leaves the product of both lengths, so each match has a step limit. More than 1000
 * stars match nothing. Bytes in a range compare as signed characters, as in Redis.
 * @module
 */
import { type Budget, commandPrice, OverBudget } from "../keyspace/budget.ts";

const nestingMax = 1000;
const stepsPerCheck = 1 << 18;
/**
 * Step limit for a match outside any budget: a base amount, plus an amount per byte of the text.
 */
const freeSteps = 1 << 16;
const freeStepsPerByte = 32;
const freeStepsMax = 1 << 28;

class Matcher {
  private readonly pattern: Uint8Array;
  private readonly text: Uint8Array;
  private readonly textEnd: number;
  private exhausted = false;
  /** A negative value means that the match was aborted. */
  stepsLeft: number;
  /** Its time limit can abort the match. */
  budget: Budget | null = null;
  /** The value of `stepsLeft` at which the match checks that limit. */
  private checkAt: number;

  constructor(pattern: Uint8Array, text: Uint8Array, textEnd: number, stepsMax: number) {
    this.textEnd = textEnd;
    this.stepsLeft = stepsMax;
    this.checkAt = stepsMax - stepsPerCheck;
    this.pattern = pattern;
    this.text = text;
  }

  /** Byte of the pattern; 0 beyond its end, like the terminator of a C string. */
  private at(p: number): number {
    return this.pattern[p] ?? 0;
  }

  match(patternAt: number, textAt: number, nesting: number): boolean {
    if (nesting > nestingMax) return false;
    const { pattern, text, textEnd } = this;
    let p = patternAt;
    let t = textAt;
    while (p < pattern.length && t < textEnd) {
      if (--this.stepsLeft < 0) return false;
      const symbol = pattern[p];
      if (symbol === 0x2a) return this.star(p, t, nesting);
      if (symbol === 0x5b) {
        p = this.bracket(p + 1, text[t]);
        if (p < 0) return false;
      } else if (symbol !== 0x3f) {
        if (symbol === 0x5c && p + 1 < pattern.length) p++;
        if (pattern[p] !== text[t]) return false;
      }
      t++;
      p++;
      if (t === textEnd) p = this.afterStars(p);
    }
    return p >= pattern.length && t === textEnd;
  }

  private afterStars(start: number): number {
    let p = start;
    while (this.at(p) === 0x2a && --this.stepsLeft >= 0) p++;
    return p;
  }

  private star(patternAt: number, textAt: number, nesting: number): boolean {
    const p = this.afterStars(patternAt) - 1;
    if (this.stepsLeft < 0) return false;
    if (p + 1 === this.pattern.length) return true;
    for (let t = textAt; t < this.textEnd; t++) {
      if (this.match(p + 1, t, nesting + 1)) return true;
      if (this.exhausted || this.stepsLeft < 0) return false;
      if (this.stepsLeft > this.checkAt) continue;
      this.checkAt = this.stepsLeft - stepsPerCheck;
      this.budget?.checkTime();
    }
    this.exhausted = true;
    return false;
  }

  /**
   * Matches a bracket expression whose first byte after "[" is at `start`.
   * @returns the offset of its last byte, or -1 if `byte` does not match.
   */
  private bracket(start: number, byte: number): number {
    const end = this.pattern.length;
    let p = start;
    const inverted = this.at(p) === 0x5e;
    if (inverted) p++;
    let found = false;
    for (; ; p++) {
      if (--this.stepsLeft < 0) return -1;
      if (p + 2 <= end && this.at(p) === 0x5c) {
        p++;
        if (this.at(p) === byte) found = true;
      } else if (this.at(p) === 0x5d) {
        break;
      } else if (p >= end) {
        p--;
        break;
      } else if (p + 3 <= end && this.at(p + 1) === 0x2d) {
        if (inRange(byte, this.at(p), this.at(p + 2))) found = true;
        p += 2;
      } else if (this.at(p) === byte) found = true;
    }
    return found === inverted ? -1 : p;
  }
}

function inRange(byte: number, one: number, other: number): boolean {
  const value = (byte << 24) >> 24;
  const first = (one << 24) >> 24;
  const second = (other << 24) >> 24;
  return value >= Math.min(first, second) && value <= Math.max(first, second);
}

/**
 * True if the pattern matches the whole `text`. For channels, permissions and names of settings: a
 * match that takes more than linear time in the length of the text is treated as a mismatch.
 * @param stepsLeft - A further limit. If the match reaches it, `meter` grows by more than this.
 */
export function globMatches(
  pattern: Uint8Array,
  text: Uint8Array,
  meter?: StepMeter,
  stepsLeft = freeStepsMax,
): boolean {
  const stepsMax = Math.min(freeSteps + freeStepsPerByte * text.length, freeStepsMax, stepsLeft);
  const matcher = new Matcher(pattern, text, text.length, stepsMax);
  const matches = matcher.match(0, 0, 0);
  if (meter !== undefined) meter.steps += commandPrice.globMatch + stepsMax - matcher.stepsLeft;
  return matches;
}

/** Sums the work of matches. A step takes about 5 ns. */
interface StepMeter {
  steps: number;
}

/**
 * The same for `text[start, end)` in a data command, which is charged for each step. @throws
 * OverBudget
 */
export function paidMatch(
  budget: Budget,
  pattern: Uint8Array,
  text: Uint8Array,
  start = 0,
  end = text.length,
): boolean {
  const stepsMax = Math.min(Math.floor(budget.left / commandPrice.globStep), 2 ** 30 - 1);
  const matcher = new Matcher(pattern, text, end, stepsMax);
  matcher.budget = budget;
  const matches = matcher.match(0, start, 0);
  const { stepsLeft } = matcher;
  budget.pay(commandPrice.globMatch + (stepsMax - stepsLeft) * commandPrice.globStep);
  if (stepsLeft < 0) throw new OverBudget("REQUEST_TOO_LONG");
  return matches;
}

/** True if `pattern` is a single star, which matches everything. */
export function matchesAll(pattern: Uint8Array): boolean {
  return pattern.length === 1 && pattern[0] === 0x2a;
}
