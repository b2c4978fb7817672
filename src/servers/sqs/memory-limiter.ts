/**
 * Bounds the memory of large requests or replies. Those of one owner wait in order until there is
 * room. Hazard: a client that stops sending or reading keeps its room. So one owner never gets all.
 * @module
 */
import type { Exchange } from "./protocol/http.ts";

/** Smaller ones never wait. The number of connections bounds them. */
export const freeBytesMax = 32 << 10;

interface Share {
  held: number;
  readonly waiting: Set<{ readonly bytes: number; run(): void }>;
}

export class MemoryLimiter {
  private left: number;
  private readonly shareBytes: number;
  private readonly shares = new Map<string, Share>();

  /** @param shareBytes - For one owner. The others have half as much again. */
  constructor(shareBytes: number) {
    this.shareBytes = shareBytes;
    this.left = 1.5 * shareBytes;
  }

  /** Calls `run` once there is room, unless the exchange ends first. Its end frees the room. */
  take(owner: string, bytes: number, exchange: Exchange, run: () => void): void {
    if (bytes <= freeBytesMax) {
      run();
      return;
    }
    const share = this.shares.get(owner) ?? { held: 0, waiting: new Set() };
    const waiter = { bytes, run };
    this.shares.set(owner, share);
    share.waiting.add(waiter);
    exchange.onClose(() => {
      if (!share.waiting.delete(waiter)) this.hold(share, -bytes);
      // The others come first now.
      this.shares.delete(owner);
      if (share.held > 0 || share.waiting.size > 0) this.shares.set(owner, share);
      for (const one of this.shares.values()) this.admit(one);
    });
    this.admit(share);
  }

  private hold(share: Share, bytes: number): void {
    share.held += bytes;
    this.left -= bytes;
  }

  private admit(share: Share): void {
    for (const waiter of share.waiting) {
      if (waiter.bytes > Math.min(this.left, this.shareBytes - share.held)) return;
      share.waiting.delete(waiter);
      this.hold(share, waiter.bytes);
      waiter.run();
    }
  }
}
