/**
 * Limits the memory used by large requests or replies. Each owner's requests wait in order until
 * memory is available. Hazard: a client that stops sending or reading holds on to its memory, so
 * one owner never gets all of it.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Exchange } from "./protocol/http.ts";

/** Smaller requests never wait, because the connection limit already bounds them. */
export const freeBytesMax = 32 << 10;

interface Share {
  held: number;
  readonly waiting: Set<{ readonly bytes: number; run(): void }>;
}

export class MemoryLimiter {
  private left: number;
  private readonly shareBytes: number;
  private readonly shares = new Map<string, Share>();

  /** @param shareBytes - The limit for one owner. Half as much again is left for the others. */
  constructor(shareBytes: number) {
    this.shareBytes = shareBytes;
    this.left = 1.5 * shareBytes;
  }

  /**
   * Calls `run` once memory is available, unless the exchange ends first. The memory is released
   * when it ends.
   */
  take(owner: string, wantedBytes: number, exchange: Exchange, run: () => void): void {
    // A reply that is larger than a whole share would otherwise wait forever.
    const bytes = Math.min(wantedBytes, this.shareBytes);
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
      // The other owners now take priority.
      this.shares.delete(owner);
      if (share.held > 0 || share.waiting.size > 0) this.shares.set(owner, share);
      for (const one of this.shares.values()) this.admit(one);
    });
    this.admit(share);
  }

  private hold(share: Share, bytes: number): void {
    share.held += bytes;
    this.left -= bytes;
    assert(share.held >= 0, "memory was released twice");
    assert(share.held <= this.shareBytes && this.left >= 0, "more memory is held than allowed");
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
