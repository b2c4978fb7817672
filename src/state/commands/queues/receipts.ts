/**
 * Applies a batch of changes to the messages that receipt handles refer to.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Fields } from "./define.ts";
import type { Message } from "./message.ts";
import type { Change, Queue } from "./queue.ts";

/**
 * The id is needed because keys can repeat after a restore, or in a later queue with the same name.
 */
export const receiptFields = {
  sentMs: "number",
  sequence: "number",
  id: "id",
  receives: "number",
} as const;
export type Receipt = Fields<typeof receiptFields>;

/**
 * The reason why an entry had no effect. `gone`: the message does not exist.
 * `expired`: the timeout of a FIFO message has expired. `long`: the message would stay in flight
 * for more than 12 hours.
 */
export type ReceiptRefusal = "gone" | "expired" | "long";

/** True if a FIFO queue no longer accepts the receipt. */
export function hasExpired(queue: Queue, message: Message, { receives }: Receipt): boolean {
  return queue.isFifo && (message.dueMs <= queue.nowMs || message.receives !== receives);
}

/**
 * Replies with an array: nil for each entry that succeeded, else the reason.
 * @param decide - Receives null if the message does not exist. Returns its next state; null deletes
 *   it.
 */
export function settle<Entry extends Receipt>(
  queue: Queue,
  entries: readonly Entry[],
  reply: Reply,
  decide: (message: Message | null, entry: Entry) => Message | null | ReceiptRefusal,
): void {
  const changes = new Map<number, Change>();
  const refusals = entries.map((entry) => {
    const from = queue.message(entry);
    const earlier = changes.get(entry.sequence);
    const message = from?.id !== entry.id ? null : earlier === undefined ? from : earlier.to;
    const to = decide(message, entry);
    if (typeof to === "string") return to;
    if (message !== null) changes.set(entry.sequence, { from, to });
    return null;
  });
  const all = [...changes.values()];
  queue.loadGroups(all);
  queue.change(all);
  reply.array(refusals.length);
  for (const refusal of refusals) refusal === null ? reply.nil() : reply.simple(refusal);
}
