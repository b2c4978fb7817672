/**
 * Delivers what `node:tls` has decrypted. The reads of all sockets are delivered in one tick, so
 * that they share the work at its end. Hazard: Node reports close_notify even while the socket is
 * paused, but the commands before it must still run, so the end waits until reading resumes.
 * @module
 */
import type { Socket } from "node:net";
import { beginTick, endTick } from "../../platform/net/after-tick.ts";

interface Receiver {
  received(chunk: Buffer, bytes: number): void;
  ended(): void;
}

const due: (() => void)[] = [];

function deliverAll(): void {
  beginTick();
  try {
    for (const deliver of due.splice(0)) deliver();
  } finally {
    endTick();
  }
}

export function readTls(socket: Socket, receiver: Receiver): void {
  const chunks: Buffer[] = [];
  const deliver = (): void => {
    while (chunks.length > 0 && !socket.isPaused()) {
      const chunk = chunks.shift() as Buffer;
      receiver.received(chunk, chunk.length);
    }
    if (socket.readableEnded && !socket.isPaused()) receiver.ended();
  };
  socket.on("data", (chunk: Buffer) => {
    // A long request does not wait, because this memory is not counted anywhere.
    if (chunks.push(chunk) > 1) deliver();
    else if (due.push(deliver) === 1) setImmediate(deliverAll);
  });
  socket.on("resume", deliver).on("end", deliver);
}
