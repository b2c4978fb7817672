/**
 * Sorts the elements of a list, set or sorted set. Elements with equal numbers are ordered by their
 * bytes. With ALPHA, elements with equal weights keep their order in the key. Text is compared byte
 * by byte, as Redis does in the C locale.
 * @module
 */

import { sortingUnits } from "../../../keyspace/budget.ts";
import type { ListView, SetView, SortedSetView } from "../../../keyspace/collections.ts";
import { CommandError, wrongType } from "../../../keyspace/errors.ts";
import { Members } from "../../../keyspace/members.ts";
import { sortedIndexes } from "../../../keyspace/pages/sorting.ts";
import type { CommandContext } from "../../command.ts";
import { withoutHits } from "../../counted.ts";
import type { SortCall } from "./options.ts";
import { type Pattern, patternValue } from "./patterns.ts";
import { weightBytesMax, weightIn } from "./weights.ts";

/** The score of a value that a pattern did not find. Such a value has no bytes. */
const absent = Number.NaN;
export const isAbsent = Number.isNaN;

const none = Buffer.alloc(0);

/** @throws CommandError WRONGTYPE for a string or hash. */
function viewAt({ db, keyspace }: CommandContext, key: Buffer): SetView | ListView | SortedSetView {
  const type = db.typeOf(key);
  return withoutHits(keyspace, () => {
    if (type === "set") return db.set(key);
    if (type === "zset") return db.sortedSet(key);
    if (type === "list" || type === null) return db.list(key);
    throw wrongType();
  });
}

/** The value of each pattern for each element. */
function valuesOf(
  context: CommandContext,
  elements: Members,
  patterns: readonly (Pattern | null)[],
): Members {
  const values = new Members(context.db.budget);
  for (let n = 0; n < elements.length; n++)
    for (const pattern of patterns) {
      const value = pattern && patternValue(context, pattern, elements.at(n));
      values.add(value ?? none, 0, value?.length ?? 0, value === null ? absent : 0);
    }
  return values;
}

/** Length of the prefix that all strings share. */
function commonBytes({ length, bytes, starts, ends }: Members): number {
  let common = length === 0 ? 0 : ends[0] - starts[0];
  for (let n = 1; n < length && common > 0; n++) {
    const max = Math.min(common, ends[n] - starts[n]);
    for (common = 0; common < max && bytes[starts[n] + common] === bytes[starts[0] + common];)
      common++;
  }
  return common;
}

/** Missing strings sort before empty ones. */
function textOrder(texts: Members, descending: boolean): Int32Array {
  const { bytes, starts, ends, scores } = texts;
  const common = commonBytes(texts);
  const prefixes = starts.map((start, n) => {
    let prefix = 0;
    for (let at = start + common; at < start + common + 4; at++)
      prefix = (prefix << 8) | (at < ends[n] ? bytes[at] : 0);
    return prefix ^ (descending ? 0x7fff_ffff : 1 << 31);
  });
  const compare = (one: number, other: number): number =>
    texts.compare(one, other) || Number(isAbsent(scores[other])) - Number(isAbsent(scores[one]));
  return sortedIndexes(prefixes, descending ? (one, other) => compare(other, one) : compare);
}

/** The indexes of the elements in their order. @throws CommandError if a weight is not a number. */
function orderOf(context: CommandContext, call: SortCall, elements: Members): Int32Array {
  const { by, alpha, descending } = call;
  const { budget } = context.db;
  const texts = by === null ? elements : valuesOf(context, elements, [by]);
  budget.pay(sortingUnits(texts.length, (alpha ? texts : elements).usedBytes) * 2);
  if (alpha) return textOrder(texts, descending);
  const { bytes, starts, ends, scores } = texts;
  elements.scores = starts.map((start, n) => {
    budget.pay(Math.min(ends[n] - start, weightBytesMax) * 2);
    return isAbsent(scores[n]) ? 0 : weightIn(bytes, start, ends[n]);
  });
  if (elements.scores.some(Number.isNaN))
    throw new CommandError("ERR One or more scores can't be converted into double");
  const order = elements.scoreOrder();
  return descending ? order.reverse() : order;
}

/** The elements within LIMIT, in their order. */
function elementsOf(context: CommandContext, given: SortCall): Members {
  let call = given;
  const view = viewAt(context, call.key);
  const { length } = view;
  const isSet = "has" in view;
  // The order of a set is unspecified, so Redis neither stores it nor shows it to a script.
  if (isSet && !call.sorted && (call.store !== null || context.inner?.isInside === true))
    call = { ...call, sorted: true, alpha: true, by: null };
  const from = Math.min(Math.max(call.offset, 0), length);
  const count = call.count < 0 ? length - from : Math.min(call.count, length - from);
  const found = new Members(context.db.budget);
  // The scores of a sorted set are not used as weights.
  const add = (buffer: Buffer, start: number, end: number): void => found.add(buffer, start, end);
  if (call.sorted) {
    view.visit(0, length, add);
    return found.arrange(orderOf(context, call, found).slice(from, from + count));
  }
  if (call.descending && !isSet) view.visitBackwards(length - 1 - from, count, add);
  else view.visit(from, count, add);
  return found;
}

/**
 * The values of the reply: the sorted elements, or the values of GET for each of them.
 * @throws CommandError
 */
export function sortedValues(context: CommandContext, call: SortCall): Members {
  return context.db.budget.reading(() => {
    const elements = elementsOf(context, call);
    return call.get.length === 0 ? elements : valuesOf(context, elements, call.get);
  });
}
