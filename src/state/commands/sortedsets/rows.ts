/**
 * Members with scores outside the keyspace: the results of ZUNION and of the commands that store
 * elements under another key.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { type Budget, keptTextUnits, OverBudget, ValueSize } from "../../keyspace/budget.ts";
import type { SortedSetView } from "../../keyspace/collections.ts";
import { store } from "./adding.ts";
import type { Part } from "./parts.ts";

/** The member has one character per byte. */
export type Row = readonly [member: string, score: number];

/** A text of JavaScript cannot be much longer. */
const memberBytesMax = 256 << 20;

/** Pays for a row and makes it. @throws OverBudget */
export function rowOf(
  budget: Budget,
  member: Buffer,
  score: number,
  start = 0,
  end = member.length,
): Row {
  if (end - start > memberBytesMax) throw new OverBudget("REQUEST_TOO_LONG");
  budget.pay(keptTextUnits(end - start));
  return [member.toString("latin1", start, end), score];
}

/** Copies elements, because a view of them ends with the next change. */
export function copyPart(
  budget: Budget,
  elements: SortedSetView,
  { from, count, reverse }: Part,
): Row[] {
  const rows: Row[] = [];
  const first = reverse ? from - count + 1 : from;
  elements.visit(first, count, (buffer, start, end, score) => {
    rows.push(rowOf(budget, buffer, score, start, end));
  });
  return rows;
}

/** Replaces the value of a key of any type, and replies with the number of elements. */
export function storeRows(
  db: Database,
  key: Buffer,
  rows: readonly Row[],
  event: string,
  reply: Reply,
): void {
  const size = new ValueSize();
  for (const [member] of rows) size.add(member.length, 2);
  db.reserve(key, size);
  const existed = db.delete(key);
  reply.integer(rows.length);
  if (rows.length > 0) {
    const elements = db.sortedSet(key);
    for (const [member, score] of rows) store(elements, Buffer.from(member, "latin1"), score);
    db.notify("z", event, key);
  } else if (existed) db.notify("g", "del", key);
}
