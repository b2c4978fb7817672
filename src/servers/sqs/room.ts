/**
 * Bounds the memory of large requests or replies. They wait in order until there is room.
 * @module
 */
import type { Exchange } from "./protocol/http.ts";

/** Smaller ones never wait. The number of connections bounds them. */
export const freeBytesMax = 32 << 10;

export class Room {
  private left: number;
  private readonly waiting = new Set<{ readonly bytes: number; admit(): void }>();

  constructor(bytes: number) {
    this.left = bytes;
  }

  /** Calls `run` once there is room, unless the exchange ends first. Its end frees the room. */
  take(bytes: number, exchange: Exchange, run: () => void): void {
    if (bytes <= freeBytesMax) run();
    else this.wait(bytes, exchange, run);
  }

  private wait(bytes: number, exchange: Exchange, run: () => void): void {
    const admit = (): void => {
      this.left -= bytes;
      run();
    };
    const waiter = { bytes, admit };
    this.waiting.add(waiter);
    exchange.onClose(() => {
      if (!this.waiting.delete(waiter)) this.left += bytes;
      this.admit();
    });
    this.admit();
  }

  private admit(): void {
    for (const waiter of this.waiting) {
      if (waiter.bytes > this.left) return;
      this.waiting.delete(waiter);
      waiter.admit();
    }
  }
}
