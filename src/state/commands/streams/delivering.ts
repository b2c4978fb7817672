/**
 * Reads entries for a consumer of a group: new ones, or those that it has not acknowledged.
 * @module
 */

import type { Database } from "../../keyspace/api.ts";
import { price } from "../../keyspace/budget.ts";
import type { Consumer, Group } from "../../keyspace/streams/groups.ts";
import { idAfter, idBytes, maxId } from "../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../keyspace/streams/reads.ts";
import type { Found } from "./replying.ts";
import { part, readRange } from "./writing.ts";

/** The consumer of a command. It is created if it does not exist. */
export function consumerOf(db: Database, key: Buffer, group: Group, name: Buffer): Consumer {
  const found = group.consumer(name);
  if (found !== null) {
    found.seenMs = db.nowMs;
    group.saveConsumer(found);
    return found;
  }
  const added = group.addConsumer(name, db.nowMs);
  group.save();
  db.notify("t", "xgroup-createconsumer", key);
  return added;
}

export interface Delivery {
  readonly key: Buffer;
  readonly group: Group;
  /** Name of the consumer. */
  readonly consumer: Buffer;
  /** 0: no limit. */
  readonly count: number;
  /** The entries do not become pending. */
  readonly acknowledges: boolean;
}

/** Delivers entries that no consumer of the group has received. */
export function deliverNew(db: Database, delivery: Delivery): Found {
  const { key, group, count, acknowledges } = delivery;
  const { stream } = group;
  const consumer = consumerOf(db, key, group, delivery.consumer);
  const start = idAfter(group.lastId) ?? maxId;
  const range = stream.range(start);
  const delivered = part(range, count === 0 ? range.count : count);
  const ids: Buffer[] = [];
  stream.records.visit(delivered.from, delivered.count, (id, at) => {
    ids.push(Buffer.from(id.subarray(at, at + idBytes)));
  });
  const counter = new ReadCounter(stream);
  const pending = { consumer: consumer.number, deliveredMs: db.nowMs, deliveries: 1n };
  for (const id of ids) {
    counter.count(group, id);
    if (!acknowledges) group.setPending(id, pending, group.pending(id));
  }
  if (ids.length > 0) group.save();
  return { key, stream, start, count: ids.length, history: null };
}

/** Delivers the pending entries of a consumer with ids above `after` again. */
export function deliverAgain(db: Database, delivery: Delivery, after: Buffer): Found {
  const { key, group, count } = delivery;
  const { stream } = group;
  const consumer = consumerOf(db, key, group, delivery.consumer);
  const start = idAfter(after) ?? maxId;
  const countMax = count === 0 ? Number.POSITIVE_INFINITY : count;
  const history = group.pendingIds(consumer.number, start, countMax);
  for (const id of history) {
    const old = group.pending(id);
    if (old === null || !stream.has(id)) continue;
    const deliveries = BigInt.asIntN(64, old.deliveries + 1n);
    group.setPending(id, { ...old, deliveredMs: db.nowMs, deliveries }, old);
  }
  return { key, stream, start, count: history.length, history };
}

/** Units and bytes of one entry that becomes pending, or gets another owner. */
const deliveryUnits = 3 * price.change + 10 * price.search;
const deliveryBytes = 200;

/** @throws OverBudget if the request cannot afford to deliver or claim so many entries. */
export function needDeliveries(db: Database, count: number): void {
  db.budget.need(count * deliveryUnits, count * deliveryBytes);
}

/**
 * Reads the entries that a delivery will write to the reply, which must not fail later.
 * @param after - As for `deliverAgain`; null: new entries.
 * @returns their number.
 */
export function readDelivery({ group, consumer, count }: Delivery, after: Buffer | null): number {
  const { stream } = group;
  const countMax = count === 0 ? Number.POSITIVE_INFINITY : count;
  const start = idAfter(after ?? group.lastId) ?? maxId;
  if (after === null) return readRange(stream, part(stream.range(start), countMax));
  const number = group.consumer(consumer)?.number;
  const ids = number === undefined ? [] : group.pendingIds(number, start, countMax);
  for (const id of ids) stream.has(id);
  return ids.length;
}
