/**
 * Marks the matches in a text for HIGHLIGHT, and selects the passages around them for SUMMARIZE.
 * https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/highlight/
 * @module
 */
import { type Budget, price } from "../../keyspace/budget.ts";
import { TopK } from "../structures/top-k.ts";
import type { Span } from "../text/segmentation.ts";

export type Tags = readonly [open: string, close: string];

export interface SummaryOptions {
  readonly fragmentsMax: number;
  /** The approximate number of words in a fragment, without its matches. */
  readonly contextWords: number;
  /** Follows each fragment. */
  readonly separator: string;
}

export interface Match extends Span {
  /** The number of words before the match, without stop words. */
  readonly position: number;
  /** Is shared by the matches of one clause of the query. A rarer clause weighs more. */
  readonly clause: { readonly weight: number };
}

export interface MatchedText {
  readonly text: string;
  /** The offsets at which each word starts and ends. */
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  /** In order, and without overlaps. */
  readonly matches: readonly Match[];
}

interface Fragment extends Span {
  readonly matches: readonly Match[];
  readonly weight: number;
  /** The number of other words between its matches. */
  readonly innerWords: number;
}

/** As in Redis, matches up to 8 words apart share a fragment, and a word counts as 6 bytes. */
const gapWordsMax = 8;
const wordBytes = 6;

const collapseSpaces = (text: string): string => text.replace(/[\t-\r ]+/g, " ");

/** Tags and separators can make the output much longer than the text. It is copied twice. */
function payForOutput(bytes: number, budget: Budget): void {
  budget.pay(price.kept + bytes * price.textByte);
  budget.hold(3 * bytes);
}

/** Returns a part of the text, with tags around the matches in it. @throws OverBudget */
export function withTags(
  { text, matches }: Pick<MatchedText, "text" | "matches">,
  { start, end }: Span,
  [open, close]: Tags,
  budget: Budget,
): string {
  payForOutput(end - start + matches.length * (open.length + close.length), budget);
  const parts: string[] = [];
  let at = start;
  for (const match of matches) {
    parts.push(text.slice(at, match.start), open, text.slice(match.start, match.end), close);
    at = match.end;
  }
  return parts.join("") + text.slice(at, end);
}

/** The fragments with the most and the rarest clauses, in the order of the text. */
function bestFragments(all: readonly Match[], count: number, budget: Budget): Fragment[] {
  const best = new TopK<Fragment>(count, (one, other) => other.weight - one.weight, budget);
  let first = 0;
  for (const [n, { position, end }] of all.entries()) {
    if (n + 1 < all.length && all[n + 1].position - position <= gapWordsMax) continue;
    const matches = all.slice(first, n + 1);
    const clauses = new Set(matches.map(({ clause }) => clause));
    const weight = clauses.values().reduce((sum, clause) => sum + clause.weight, 0);
    const innerWords = position - matches[0].position + 1 - matches.length;
    best.add({ start: matches[0].start, end, matches, weight, innerWords });
    first = n + 1;
  }
  return best.sorted().sort((one, other) => one.start - other.start);
}

/** Binary search. @returns the number of offsets that do not exceed the limit. */
function countUpTo(offsets: readonly number[], limit: number): number {
  let low = 0;
  for (let high = offsets.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (offsets[middle] <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Extends a fragment by whole words, which must lie strictly inside `room`. */
function withContext(source: MatchedText, fragment: Fragment, room: Span, words: number): Span {
  const { text, starts, ends } = source;
  if (words <= fragment.innerWords) return fragment;
  const reach = Math.floor((words - fragment.innerWords) / 2) * wordBytes;
  const first = starts[countUpTo(starts, Math.max(fragment.start - reach, room.start))];
  const last = ends[countUpTo(ends, Math.min(fragment.end + reach, room.end - 1)) - 1];
  // If no word follows the last match, the space or the punctuation mark after it is kept.
  const endMin = fragment.end + Number(/[^\w\x80-\xff]/.test(text.charAt(fragment.end)));
  return { start: Math.min(first ?? Infinity, fragment.start), end: Math.max(last ?? 0, endMin) };
}

/** Returns the best fragments, or the start of a text without matches. @throws OverBudget */
export function summaryOf(
  source: MatchedText,
  { fragmentsMax, contextWords, separator }: SummaryOptions,
  tags: Tags,
  budget: Budget,
): string {
  const { text, ends } = source;
  if (source.matches.length === 0) {
    const length = (fragmentsMax * contextWords + 1) * wordBytes;
    const end = text.length <= length ? length : (ends[countUpTo(ends, length - 1) - 1] ?? 0);
    return collapseSpaces(
      withTags(source, { start: 0, end: Math.min(end, text.length) }, tags, budget),
    );
  }
  const fragments = bestFragments(source.matches, fragmentsMax, budget);
  payForOutput(fragments.length * separator.length, budget);
  const passages = fragments.map((fragment, n) => {
    const room = { start: fragments[n - 1]?.end ?? 0, end: fragments[n + 1]?.start ?? text.length };
    const span = withContext(source, fragment, room, contextWords);
    const passage = withTags({ text, matches: fragment.matches }, span, tags, budget);
    return collapseSpaces(passage) + separator;
  });
  return passages.join("");
}
