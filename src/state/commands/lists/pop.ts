/**
 * Code shared by LPOP, RPOP and LMPOP.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { price } from "../../keyspace/budget.ts";
import type { ListView } from "../../keyspace/collections.ts";
import type { Args } from "../args.ts";
import { wrongArity } from "../errors.ts";
import { writeBackwards, writeElements } from "./elements.ts";
import { reportRemoval } from "./removal.ts";
import type { Side } from "./sides.ts";

export interface Pop {
  readonly key: Buffer;
  /** If -1, the reply is a single element instead of an array. */
  readonly count: number;
}

/** @throws CommandError */
export function parsePop(args: Args, command: string): Pop {
  if (args.count > 2) throw wrongArity(command);
  const key = args.bytes(0);
  if (args.count === 1) return { key, count: -1 };
  return { key, count: args.integer(1, "ERR value is out of range, must be positive", 0, 2 ** 63) };
}

/** Writes `count` elements from one end to the reply, outermost first, and removes them. */
export function popElements(
  db: Database,
  key: Buffer,
  list: ListView,
  side: Side,
  count: number,
  reply: Reply,
): void {
  const { length } = list;
  if (side === "left") writeElements(list, 0, count, reply);
  else writeBackwards(list, length - 1, count, reply);
  list.delete(side === "left" ? 0 : length - count, count);
  reportRemoval(db, key, list, side === "left" ? "lpop" : "rpop");
}

export function runPop(db: Database, { key, count }: Pop, side: Side, reply: Reply): void {
  const list = db.list(key);
  const { length } = list;
  if (length === 0) {
    if (count < 0) reply.nil();
    else reply.nilArray();
    return;
  }
  const popped = count < 0 ? 1 : Math.min(count, length);
  requirePopBudget(db, list, popped);
  if (count >= 0) reply.array(popped);
  if (popped > 0) popElements(db, key, list, side, popped, reply);
}

/**
 * Call before writing the reply. @throws OverBudget if the request cannot afford that many
 * elements.
 */
export function requirePopBudget(db: Database, list: ListView, count: number): void {
  if (count <= 1) return;
  list.requireRemovalBudget(count);
  db.budget.need(count * 2 * price.visit, 0);
}
