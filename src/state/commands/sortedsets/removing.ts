/**
 * Removes a range of elements, for ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { partOf, type Range } from "./ranges.ts";

/** Replies with the number of removed elements. */
export function removeRange(db: Database, range: Range, event: string, reply: Reply): void {
  const { key } = range;
  const elements = db.sortedSet(key);
  const { length } = elements;
  const { from, count } = length === 0 ? { from: 0, count: 0 } : partOf(elements, range);
  elements.requireRemovalBudget(count);
  reply.integer(count);
  if (count === 0) return;
  elements.deleteRange(from, count);
  db.notify("z", event, key);
  if (count === length) db.notify("g", "del", key);
}
