/**
 * Deletes messages by their receipts. A message that is already gone counts as deleted.
 * Reply: see `settle`.
 * @module
 */
import { queueCommand } from "./define.ts";
import { Queue } from "./queue.ts";
import { hasExpired, receiptFields, settle } from "./receipts.ts";

export const deleteMessages = queueCommand({
  name: "queuedelete",
  code: 0x0d06,
  summary: "Delete messages of a queue",
  frees: true,
  each: receiptFields,
  run({ internal }, { name, entries }, reply) {
    const queue = Queue.open(internal, name);
    settle(queue, entries, reply, (message, receipt) =>
      message !== null && hasExpired(queue, message, receipt) ? "expired" : null,
    );
  },
});
