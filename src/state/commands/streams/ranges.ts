/**
 * Code shared by XRANGE and XREVRANGE.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { openStream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";
import { endAt, startAt } from "./ids.ts";
import { part, writeRange } from "./writing.ts";

export interface RangeCall {
  readonly key: Buffer;
  readonly start: Buffer;
  readonly end: Buffer;
  readonly count: number;
  readonly reverse: boolean;
}

/** @throws CommandError */
export function parseRange(args: Args, reverse: boolean): RangeCall {
  const start = startAt(args, reverse ? 2 : 1);
  const end = endAt(args, reverse ? 1 : 2);
  let count = Number.POSITIVE_INFINITY;
  for (let at = 3; at < args.count; at += 2) {
    if (!args.is(at, "count") || at + 1 === args.count) throw syntaxError();
    count = Math.max(0, args.long(at + 1));
  }
  return { key: args.bytes(0), start, end, count, reverse };
}

export function replyWithRange(db: Database, call: RangeCall, reply: Reply): void {
  const { key, start, end, count, reverse } = call;
  const stream = openStream(db.stream(key));
  if (stream === null) reply.array(0);
  else if (count === 0) reply.nilArray();
  else writeRange(stream, part(stream.range(start, end), count, reverse), reply, reverse);
}
