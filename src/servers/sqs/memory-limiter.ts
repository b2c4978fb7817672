/**
 * Limits the memory used by large requests or replies. Each owner's requests wait in order until
 * memory is available. Hazard: a client that stops sending or reading holds on to its memory, so
 * one owner never gets all of it, and the owners that hold the least are served first.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Exchange } from "./protocol/http.ts";

/** Smaller requests never wait, because the connection limit already bounds them. */
export const freeBytesMax = 32 << 10;

interface Waiter {
  readonly bytes: number;
  run(): void;
}

interface Share {
  held: number;
  readonly waiting: Set<Waiter>;
}

export class MemoryLimiter {
  /** The number of requests that are waiting for memory. */
  waiting = 0;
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
    this.waiting++;
    exchange.onClose(() => {
      if (share.waiting.delete(waiter)) this.waiting--;
      else this.hold(share, -bytes);
      // Among owners that hold the same amount, the others now take priority.
      this.shares.delete(owner);
      if (share.held > 0 || share.waiting.size > 0) this.shares.set(owner, share);
      this.admit();
    });
    this.admit();
  }

  private hold(share: Share, bytes: number): void {
    share.held += bytes;
    this.left -= bytes;
    assert(share.held >= 0, "memory was released twice");
    assert(share.held <= this.shareBytes && this.left >= 0, "more memory is held than allowed");
  }

  /**
   * Selects the next request to admit. Only each owner's oldest request is considered, and the
   * owner that would end up holding the least memory goes first.
   */
  private next(): { share: Share; waiter: Waiter } | null {
    let best: { share: Share; waiter: Waiter } | null = null;
    let least = this.shareBytes + 1;
    for (const share of this.shares.values()) {
      const [waiter] = share.waiting;
      if (waiter === undefined || waiter.bytes > this.left) continue;
      if (share.held + waiter.bytes >= least) continue;
      least = share.held + waiter.bytes;
      best = { share, waiter };
    }
    return best;
  }

  private admit(): void {
    for (let next = this.next(); next !== null; next = this.next()) {
      const { share, waiter } = next;
      share.waiting.delete(waiter);
      this.waiting--;
      this.hold(share, waiter.bytes);
      waiter.run();
    }
  }
}
