/**
 * Writes a consumer group for XINFO STREAM FULL.
 * @module
 */

import type { Reply } from "../../../../resp/reply.ts";
import {
  type Consumer,
  type Group,
  noConsumer,
  type Pending,
} from "../../../keyspace/streams/groups.ts";
import { idText, zeroId } from "../../../keyspace/streams/ids.ts";
import { noKey } from "../../../keyspace/streams/records.ts";
import { writeId, writeName, writeNumber, writeProgress } from "./replies.ts";

/**
 * @param count - Maximum number of pending entries to write for the group and for each consumer.
 */
export function writeFullGroup(group: Group, count: number, reply: Reply): void {
  const consumers = group.consumers();
  reply.map(8);
  writeName(group.name, reply);
  writeId("last-delivered-id", group.lastId, reply);
  writeProgress(group, reply);
  writeNumber("pel-count", group.pendingCount(), reply);
  writeNumber("nacked-count", group.pendingCount(noConsumer), reply);
  reply.bulkText("pending");
  writePending(group, consumers, count, reply);
  reply.bulkText("consumers");
  reply.array(consumers.length);
  for (const consumer of consumers) writeConsumer(group, consumer, count, reply);
}

function writePending(group: Group, consumers: Consumer[], count: number, reply: Reply): void {
  const names = new Map(consumers.map(({ number, name }) => [number, name]));
  let left = Math.min(count, group.pendingCount());
  reply.array(left);
  group.visitPending(zeroId, (id, pending) => {
    reply.array(4);
    reply.bulkText(idText(id));
    reply.bulk(names.get(pending.consumer) ?? noKey);
    writeDelivery(pending, reply);
    return --left > 0;
  });
}

function writeDelivery({ deliveredMs, deliveries }: Pending, reply: Reply): void {
  reply.integer(deliveredMs);
  reply.integer(deliveries);
}

function writeConsumer(group: Group, consumer: Consumer, count: number, reply: Reply): void {
  const { name, number, seenMs, activeMs } = consumer;
  reply.map(5);
  writeName(name, reply);
  writeNumber("seen-time", seenMs, reply);
  writeNumber("active-time", activeMs, reply);
  writeNumber("pel-count", group.pendingCount(number), reply);
  reply.bulkText("pending");
  const ids = group.pendingIds(number, zeroId, count);
  reply.array(ids.length);
  for (const id of ids) {
    reply.array(3);
    reply.bulkText(idText(id));
    writeDelivery(group.pending(id) as Pending, reply);
  }
}
