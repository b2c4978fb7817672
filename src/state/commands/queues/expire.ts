/**
 * Deletes a bounded number of messages that are older than the retention period, and of remembered
 * ids that have expired. Reply: OK.
 * @module
 */
import { queueCommand } from "./define.ts";
import { Queue, receivedMax } from "./queue.ts";

/** A few milliseconds of work. */
const recordsMax = 250;

export const expireMessages = queueCommand({
  name: "queueexpire",
  code: 0x0d08,
  summary: "Delete old messages of a queue",
  frees: true,
  fields: { retentionMs: "number" },
  run({ internal }, { name, fields: { retentionMs } }, reply) {
    const queue = Queue.open(internal, name);
    const old = queue.oldest(recordsMax, queue.nowMs - retentionMs);
    const changes = old.map((from) => ({ from, to: null }));
    queue.loadNext(queue.isFifo ? Math.min(old.length, receivedMax) : old.length);
    queue.change(changes);
    queue.forget(recordsMax);
    reply.ok();
  },
});
