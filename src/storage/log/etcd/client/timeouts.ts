/**
 * Timeouts for requests whose duration depends on the link speed. Hazard: with a fixed timeout, an
 * identical retry never succeeds on a slower link.
 * @module
 */
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";

/** The longest timeout is about a minute. */
const doublingsMax = 6;
/** Bounds for the part of the timeout that doubles. */
const stepMs = { min: 50, max: 1000 } as const;
const bytesPerStepMs = 100;

export class GrowingTimeout {
  /** Increases with each timeout and decreases with each fast response. */
  doublings = 0;
  private readonly firstMs: number;

  constructor(firstMs: number) {
    this.firstMs = firstMs;
  }

  /**
   * The timeout in milliseconds while this many bytes are in flight. It grows slowly for small
   * requests, because they were probably lost and are best retried early.
   */
  msFor(bytes: number): number {
    const step = Math.min(stepMs.max, Math.max(stepMs.min, Math.ceil(bytes / bytesPerStepMs)));
    return this.firstMs + step * (2 ** this.doublings - 1);
  }

  /** @returns true if the error is a timeout. */
  failed(error: unknown): boolean {
    if (!(error instanceof GrpcError) || error.status !== grpcStatus.deadlineExceeded) return false;
    this.doublings = Math.min(doublingsMax, this.doublings + 1);
    return true;
  }

  /** Call after each response, with the same `bytes` that was passed to `msFor`. */
  answered(bytes: number, tookMs: number): void {
    if (this.doublings > 0 && tookMs < this.msFor(bytes) / 4) this.doublings--;
  }
}
