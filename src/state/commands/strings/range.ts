/**
 * Code shared by GETRANGE and SUBSTR. Positions start at 0, negative ones count from the end. Both
 * ends are included, and the range is limited to the string.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import type { Args } from "../args.ts";
import type { CommandContext } from "../command.ts";

export interface Range {
  readonly key: Buffer;
  readonly start: number;
  readonly end: number;
}

export function parseRange(args: Args): Range {
  return { key: args.bytes(0), start: args.long(1), end: args.long(2) };
}

const empty = Buffer.alloc(0);

export function runRange({ db }: CommandContext, { key, start, end }: Range, reply: Reply): void {
  const value = db.string(key);
  if (!value.exists || (start < 0 && end < 0 && start > end)) {
    reply.bulk(empty);
    return;
  }
  const first = Math.max(0, start < 0 ? start + value.length : start);
  const last = Math.min(value.length - 1, Math.max(0, end < 0 ? end + value.length : end));
  db.budget.pay(Math.max(0, last - first) * price.copiedByte);
  if (first > last) reply.bulk(empty);
  else reply.bulkOf(value.readPieces(first, last + 1));
}
