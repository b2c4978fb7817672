/**
 * XPENDING key group [[IDLE min-idle-time] start end count [consumer]]
 *
 * Reply: number, lowest and highest id of the group's pending entries, and their number for each
 * consumer. With a range: id, consumer, idle time and number of deliveries for each entry.
 * https://redis.io/docs/latest/commands/xpending/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { type Group, noConsumer, type Pending } from "../../keyspace/streams/groups.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { isIdle } from "./claiming.ts";
import { endAt, startAt } from "./ids.ts";
import { groupOrError } from "./lookup.ts";

interface Rows {
  readonly minIdleMs: number;
  readonly start: Buffer;
  readonly end: Buffer;
  readonly count: number;
  /** Null for all consumers. */
  readonly consumer: Buffer | null;
}

interface Parsed {
  readonly key: Buffer;
  readonly group: Buffer;
  /** Null: a summary. */
  readonly rows: Rows | null;
}

function parse(args: Args): Parsed {
  const key = args.bytes(0);
  const group = args.bytes(1);
  if (args.count === 2) return { key, group, rows: null };
  if (args.count < 5 || args.count > 8) throw syntaxError();
  const hasIdle = args.is(2, "idle");
  const minIdleMs = hasIdle ? args.long(3) : 0;
  if (hasIdle && args.count < 7) throw syntaxError();
  const at = hasIdle ? 4 : 2;
  const count = Math.max(0, args.long(at + 2));
  const start = startAt(args, at);
  const end = endAt(args, at + 1);
  const consumer = at + 3 < args.count ? args.bytes(at + 3) : null;
  return { key, group, rows: { minIdleMs, start, end, count, consumer } };
}

function writeSummary(group: Group, reply: Reply): void {
  const count = group.pendingCount();
  reply.array(4);
  reply.integer(count);
  if (count === 0) {
    reply.nil();
    reply.nil();
    reply.nilArray();
    return;
  }
  reply.bulkText(idText(group.pendingIdAt(0)));
  reply.bulkText(idText(group.pendingIdAt(count - 1)));
  const owners = group.owners();
  reply.array(owners.length);
  for (const { name, owned } of owners) {
    reply.array(2);
    reply.bulk(name);
    reply.bulkText(String(owned));
  }
}

/** The pending entries of a range, until `visit` returns false. */
function visitRows(group: Group, rows: Rows, visit: (id: Buffer, row: Pending) => unknown): void {
  const { start, end, consumer } = rows;
  if (consumer === null) {
    group.visitPending(start, (id, row) => id.compare(end) <= 0 && visit(id, row));
    return;
  }
  const number = group.consumer(consumer)?.number;
  if (number === undefined) return;
  for (const id of group.pendingIds(number, start, rows.minIdleMs > 0 ? Infinity : rows.count))
    if (id.compare(end) > 0 || visit(id, group.pending(id) as Pending) === false) return;
}

function writeRows(db: Database, group: Group, rows: Rows, reply: Reply): void {
  const { count, minIdleMs } = rows;
  const found: [Buffer, Pending][] = [];
  if (count > 0)
    visitRows(group, rows, (id, row) => {
      if (isIdle(row, minIdleMs, db.nowMs)) found.push([id, row]);
      return found.length < count;
    });
  const owners = new Set(found.map(([, { consumer }]) => consumer));
  const names = new Map([...owners].map((number) => [number, group.consumerName(number)]));
  reply.array(found.length);
  for (const [id, { consumer, deliveredMs, deliveries }] of found) {
    reply.array(4);
    reply.bulkText(idText(id));
    reply.bulk(names.get(consumer) as Buffer);
    reply.integer(consumer === noConsumer ? -1 : Math.max(0, db.nowMs - deliveredMs));
    reply.integer(deliveries);
  }
}

export const xpending = defineCommand<Parsed>({
  name: "xpending",
  code: 0,
  arity: -3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  tips: ["nondeterministic_output"],
  group: "stream",
  since: "5.0.0",
  summary: "Shows the delivered entries that a group has not acknowledged",
  complexity: "O(log N + examined entries)",
  arguments:
    "key@0 group filters?{min-idle-time:integer=IDLE^6.2.0? start end count:integer consumer?}",
  parse,
  run({ db }, { key, group: name, rows }, reply) {
    const group = groupOrError(db, key, name);
    if (rows === null) writeSummary(group, reply);
    else writeRows(db, group, rows, reply);
  },
});
