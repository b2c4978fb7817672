/**
 * Builds the text of a changed document. The old text is never modified, so a command that fails
 * halfway has changed nothing.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { type Budget, sortingUnits } from "../keyspace/budget.ts";
import { TextBuilder } from "./builder.ts";
import { depthMax, tooDeep } from "./limits.ts";
import type { Match } from "./select.ts";
import { closes, comma, opens, type Range, wholeOf } from "./text.ts";

/**
 * Writes the new text of a matched value.
 * @param value - The value's range in `text`. The matches inside it have already been edited.
 */
type Edit = (out: TextBuilder, text: Buffer, value: Range, match: Match) => void;

/** The distinct matches, in the order of the text. */
function inOrder(matches: readonly Match[], budget: Budget): readonly Match[] {
  if (matches.length === 1) return matches;
  budget.pay(sortingUnits(matches.length, 0));
  const sorted = matches.toSorted((one, other) => one.start - other.start);
  return sorted.filter((match, n) => n === 0 || match.start !== sorted[n - 1].start);
}

/** The distinct matches that are not inside another match, in the order of the text. */
export function outermost(matches: readonly Match[], budget: Budget): Match[] {
  const found: Match[] = [];
  let end = 0;
  for (const match of inOrder(matches, budget)) {
    if (match.start < end) continue;
    found.push(match);
    end = match.end;
  }
  return found;
}

/** @throws CommandError unless a value with `depth` levels can take the place of a match. */
export function checkDepth(match: Match, depth: number): void {
  if (match.depth + depth > depthMax) throw tooDeep();
}

/**
 * Edits each distinct match once, beginning with the innermost ones.
 * @param addedBytes - The expected growth, which saves copying if it is not too low.
 * @throws OverBudget; CommandError if the result is too large, or from `edit`.
 */
export function rewrite(
  document: Buffer,
  matches: readonly Match[],
  budget: Budget,
  addedBytes: number,
  edit: Edit,
): Buffer {
  const ordered = inOrder(matches, budget);
  let next = 0;
  const hasMatchBefore = (end: number): boolean =>
    next < ordered.length && ordered[next].start < end;
  /** The text of a range, after editing the remaining matches in it. */
  const edited = ({ start, end }: Range): Buffer => {
    const out = new TextBuilder(budget, end - start + addedBytes + 32);
    let at = start;
    while (hasMatchBefore(end)) {
      const match = ordered[next++];
      assert(match.start >= at && match.end <= end, "JSON matches overlap without nesting");
      out.add(document, at, match.start);
      const text = hasMatchBefore(match.end) ? edited(match) : document;
      edit(out, text, text === document ? match : wholeOf(text), match);
      at = match.end;
    }
    out.add(document, at, end);
    return out.finish();
  };
  const result = edited(wholeOf(document));
  assert(next === ordered.length, "a JSON match was not edited");
  return result;
}

/**
 * Removes members and elements, each with one of the commas next to it.
 * @param removed - Ranges that include the names of members, as `outermost` orders them.
 */
export function copyWithout(
  out: TextBuilder,
  text: Buffer,
  { start, end }: Range,
  removed: readonly Pick<Match, "from" | "end">[],
): void {
  let at = start;
  for (const child of removed) {
    assert(child.from > start && child.end < end, "a removed JSON value is outside its parent");
    out.add(text, at, child.from);
    at = child.end;
    if (text[at] === comma) at++;
    else if (out.last === comma) out.length--;
  }
  out.add(text, at, end);
}

/** Copies an array or object, and adds `children` after its last child. */
export function copyExtended(
  out: TextBuilder,
  text: Buffer,
  { start, end }: Range,
  children: Buffer,
): void {
  assert(opens(text[start]) && closes(text[end - 1]), "only an array or object has children");
  out.add(text, start, end - 1);
  if (end - start > 2) out.byte(comma);
  out.add(children);
  out.byte(text[end - 1]);
}
