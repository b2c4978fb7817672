/**
 * Runs the commands that change each matched value of one kind, such as JSON.ARRAPPEND. With a `$`
 * path they reply with one result per match, which is nil for a value of another kind. With a
 * legacy path they change the same values, but reply with only the last result.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { TextBuilder } from "../../json/builder.ts";
import { rewrite } from "../../json/edits.ts";
import type { JsonPath } from "../../json/path.ts";
import type { Match } from "../../json/select.ts";
import type { Range } from "../../json/text.ts";
import { type Kind, kindOf } from "../../json/values.ts";
import type { Database } from "../../keyspace/api.ts";
import { price } from "../../keyspace/budget.ts";
import { find, noDocument, noMatch, save, type Target } from "./documents.ts";

export interface Editor<Result> {
  readonly event: string;
  readonly kinds: readonly Kind[];
  /** Ends the error for a legacy path without a suitable match, such as "not an array". */
  readonly mismatch: string;
  /** The expected growth of one value. */
  readonly addedBytes?: number;
  /**
   * Writes the new value. Its result must not be a view of `text`.
   * @returns null if the value stays the same.
   */
  edit(out: TextBuilder, text: Buffer, value: Range, match: Match): Result | null;
}

export interface Edited<Result> {
  readonly path: JsonPath;
  readonly mismatch: string;
  /** One for each match. Undefined for a value of another kind. */
  readonly results: readonly (Result | null | undefined)[];
}

/** A value that the path matches more than once is changed once. @throws CommandError */
export function editMatches<Result>(
  db: Database,
  target: Target,
  editor: Editor<Result>,
): Edited<Result> {
  const { budget } = db;
  const { path, text, matches } = budget.reading(() => find(db, target));
  if (text === null) throw noDocument();
  const suitable = matches.filter((match) => editor.kinds.includes(kindOf(text, match)));
  const byStart = new Map<number, Result | null>();
  if (suitable.length > 0) {
    budget.pay(suitable.length * price.kept);
    const changed = rewrite(text, suitable, budget, editor.addedBytes ?? 0, (out, ...rest) => {
      byStart.set(rest[2].start, editor.edit(out, ...rest));
    });
    if (byStart.values().some((result) => result !== null))
      save(db, target.key, changed, editor.event);
  }
  const results = matches.map(({ start }) => byStart.get(start));
  return { path, mismatch: editor.mismatch, results };
}

/** The reply for a legacy path. @throws CommandError if no match was suitable. */
export function lastResult<Result>({ path, mismatch, results }: Edited<Result>): Result | null {
  const last = results.findLast((result) => result !== undefined);
  if (last === undefined) throw noMatch(path, mismatch);
  return last;
}

/** Writes an array with one element per match. */
export function replyWithAll<Result>(
  reply: Reply,
  { results }: Pick<Edited<Result>, "results">,
  write: (result: Result) => void,
): void {
  reply.array(results.length);
  for (const result of results) {
    if (result === undefined || result === null) reply.nil();
    else write(result);
  }
}

/** Replies with the new lengths of strings or arrays. @throws CommandError */
export function replyWithLengths(reply: Reply, edited: Edited<number>): void {
  if (edited.path.isLegacy) reply.integer(lastResult(edited) as number);
  else replyWithAll(reply, edited, (length) => reply.integer(length));
}
