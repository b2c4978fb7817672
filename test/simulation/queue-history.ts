/**
 * Checks what the clients of queues have seen. Each message has a body of its own. A copy is a
 * message with one id in one queue: a dead letter changes the queue, and a move task also the id.
 * @module
 */
import { Finding } from "./world.ts";

interface Delivery {
  readonly copy: string;
  /** Of the receive. */
  readonly beganMs: number;
  readonly endedMs: number;
  /** Number of the reply, and the place in it. */
  readonly reply: number;
  readonly place: number;
}

interface Deletion {
  readonly copy: string;
  readonly beganMs: number;
  /** Infinity unless it was acknowledged. */
  doneMs: number;
  /** True if nothing has moved the message since its receive, so that it is permanently gone. */
  readonly isFinal: boolean;
}

export interface Tracked {
  readonly body: string;
  /** Its group in the FIFO queue; empty in a standard queue. */
  readonly group: string;
  readonly beganMs: number;
  isAcknowledged: boolean;
  readonly deliveries: Delivery[];
  readonly deletions: Deletion[];
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`;

function checkMessage({ body, group, isAcknowledged, deliveries, deletions }: Tracked): void {
  if (isAcknowledged && deletions.length === 0) throw new Finding("message lost", body);
  for (const { copy, beganMs } of deliveries)
    if (deletions.some((one) => one.copy === copy && one.doneMs < beganMs))
      throw new Finding("deleted message returned", `${body} at ${seconds(beganMs)}`);
  // A message of the FIFO queue never moves.
  const counted = group === "" ? deletions.filter(({ isFinal }) => isFinal) : deliveries;
  const copies = new Set(counted.map(({ copy }) => copy));
  if (copies.size > 1) throw new Finding("message doubled", `${body}: ${[...copies].join(", ")}`);
}

/** A message comes after its predecessor in the same reply, or after the deletion of that one. */
function checkOrder(before: Tracked, message: Tracked): void {
  for (const { reply, place, endedMs } of message.deliveries) {
    const beside = before.deliveries.find((one) => one.reply === reply);
    const isInOrder =
      beside === undefined
        ? before.deletions.some(({ beganMs }) => beganMs <= endedMs)
        : beside.place < place;
    if (!isInOrder)
      throw new Finding("wrong order", `${message.body} at ${seconds(endedMs)}, ${before.body}`);
  }
}

/**
 * @param messages - In the order of their sends, after the queues were emptied. The next send to a
 *   group begins only after the acknowledgement of the last one.
 * @throws Finding.
 */
export function checkMessages(messages: readonly Tracked[]): void {
  const last = new Map<string, Tracked>();
  for (const message of messages) {
    checkMessage(message);
    const before = last.get(message.group);
    if (before !== undefined) checkOrder(before, message);
    if (message.group !== "") last.set(message.group, message);
  }
}
