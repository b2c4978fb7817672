/**
 * Marks the matches in a text for HIGHLIGHT, and selects the passages around them for SUMMARIZE.
 * https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/highlight/
 * @module
 */
import { type Budget, price, sortingUnits } from "../../keyspace/budget.ts";
import type { Span } from "../text/segmentation.ts";

export type Tags = readonly [open: string, close: string];

export interface SummaryOptions {
  readonly fragmentsMax: number;
  /** The number of words in a passage, besides the match that it surrounds. */
  readonly contextWords: number;
  /** Follows each passage. */
  readonly separator: string;
}

export interface Match extends Span {
  /** The number of its last word in the text. */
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

/** A candidate for a passage. All windows of a text have the same number of words. */
interface Window {
  readonly firstWord: number;
  /** It contains `matches[from, to)`. */
  readonly from: number;
  readonly to: number;
  /** The sum over the different clauses that it satisfies. */
  readonly weight: number;
}

/** The heap memory of a window. */
const windowBytes = 96;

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

/** Slides a window of `width` words over the text, and centers it on each match in turn. */
function windowsOf({ starts, matches }: MatchedText, width: number): Window[] {
  const counts = new Map<Match["clause"], number>();
  let weight = 0;
  const count = ({ clause }: Match, change: 1 | -1): void => {
    const before = counts.get(clause) ?? 0;
    counts.set(clause, before + change);
    // With integers, equal windows have exactly equal weights.
    if (before === 0 || before + change === 0) weight += change * Math.round(1000 * clause.weight);
  };
  let from = 0;
  let to = 0;
  return matches.map(({ position }) => {
    const firstWord = Math.max(0, Math.min(position - ((width - 1) >> 1), starts.length - width));
    while (to < matches.length && matches[to].position < firstWord + width) count(matches[to++], 1);
    while (matches[from].position < firstWord) count(matches[from++], -1);
    return { firstWord, from, to, weight };
  });
}

/** The heaviest windows that do not overlap, in the order of the text. */
function bestWindows(source: MatchedText, width: number, countMax: number): Window[] {
  const taken = new Uint8Array(source.starts.length);
  const best: Window[] = [];
  for (const window of windowsOf(source, width).sort((one, other) => other.weight - one.weight)) {
    const { firstWord } = window;
    if (best.length === countMax) break;
    if (taken[firstWord] === 1 || taken[firstWord + width - 1] === 1) continue;
    taken.fill(1, firstWord, firstWord + width);
    best.push(window);
  }
  return best.sort((one, other) => one.firstWord - other.firstWord);
}

/** The bytes of some words. At either end of the text, they include the punctuation. */
function spanOf({ text, starts, ends }: MatchedText, firstWord: number, width: number): Span {
  const endWord = firstWord + width;
  return {
    start: firstWord === 0 ? 0 : starts[firstWord],
    end: endWord >= ends.length ? text.length : (ends[endWord - 1] ?? 0),
  };
}

/** Returns the best passages, or the start of a text without matches. @throws OverBudget */
export function summaryOf(
  source: MatchedText,
  { fragmentsMax, contextWords, separator }: SummaryOptions,
  tags: Tags,
  budget: Budget,
): string {
  const { length } = source.matches;
  if (length === 0) {
    const opening = spanOf(source, 0, fragmentsMax * contextWords);
    return collapseSpaces(withTags(source, opening, tags, budget));
  }
  budget.pay(sortingUnits(length, 0));
  budget.hold(length * windowBytes);
  const width = Math.min(contextWords + 1, source.starts.length);
  const windows = bestWindows(source, width, fragmentsMax);
  payForOutput(windows.length * separator.length, budget);
  const passages = windows.map(({ firstWord, from, to }) => {
    const span = spanOf(source, firstWord, width);
    // A compound can reach beyond the window.
    const matches = source.matches.slice(from, to);
    const start = Math.min(span.start, matches[0].start);
    const passage = withTags({ text: source.text, matches }, { ...span, start }, tags, budget);
    return collapseSpaces(passage) + separator;
  });
  return passages.join("");
}
