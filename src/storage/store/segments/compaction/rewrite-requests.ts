/**
 * The compactor's requests to re-encrypt everything under a key. They exist in memory only: the
 * caller makes them durable and resubmits them after a restart.
 * @module
 */

export interface RewriteRequest {
  readonly keyId: number;
  /** Segment bytes read per second; Infinity removes the limit. */
  readonly bytesPerSecond: number;
  /**
   * If true, nothing under this key is rewritten until a new request, not even in the background.
   */
  readonly paused: boolean;
}

export interface RewriteProgress {
  readonly keyId: number;
  readonly segmentsLeft: number;
  /** Bytes of those segments, minus those already read by the running compaction. */
  readonly bytesLeft: number;
  readonly recordsLeft: number;
  /** Segments in quarantine because they cannot be read completely (quarantine.ts). */
  readonly corrupted: number;
}

export class RewriteRequests {
  private readonly orders = new Map<number, RewriteRequest>();

  /** Returns true if any request is not paused. */
  get any(): boolean {
    for (const { paused } of this.orders.values()) if (!paused) return true;
    return false;
  }

  set(order: RewriteRequest): void {
    this.orders.set(order.keyId, order);
  }

  delete(keyId: number): void {
    this.orders.delete(keyId);
  }

  of(keyId: number): RewriteRequest | null {
    return this.orders.get(keyId) ?? null;
  }

  /** Returns the first request that is not paused and for which `has` finds work. */
  next(has: (keyId: number) => boolean): RewriteRequest | null {
    for (const order of this.orders.values()) if (!order.paused && has(order.keyId)) return order;
    return null;
  }
}
