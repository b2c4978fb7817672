/**
 * Sets new visibility timeouts, which count from now. Reply: see `settle`.
 * @module
 */
import { queueCommand } from "./define.ts";
import { Queue } from "./queue.ts";
import { hasExpired, receiptFields, settle } from "./receipts.ts";

/** AWS's limit for the time in flight after one receive. It counts whole seconds. */
export const visibilitySecondsMax = 43_200;

export const changeVisibility = queueCommand({
  name: "queuevisibility",
  code: 0x0d07,
  summary: "Change the visibility timeouts of messages",
  frees: true,
  each: { ...receiptFields, visibilityMs: "number" },
  run({ internal }, { name, entries }, reply) {
    const queue = Queue.open(internal, name);
    settle(queue, entries, reply, (message, entry) => {
      if (message !== null && hasExpired(queue, message, entry)) return "expired";
      // Like AWS, a standard queue also accepts the receipt of an earlier receive.
      if (message === null || message.receives < entry.receives) return "gone";
      const dueMs = queue.nowMs + entry.visibilityMs;
      const seconds = Math.floor((dueMs - message.lastMs) / 1000);
      return seconds > visibilitySecondsMax ? "long" : { ...message, dueMs };
    });
  },
});
