/**
 * Time-outs for requests whose duration depends on the speed of a link. Hazard: a fixed time-out
 * with an unchanged retry never ends on a slower link.
 * @module
 */
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";

/** The longest time-out is about a minute. */
const doublingsMax = 6;
/** Limits of the part of a time-out that doubles. */
const stepMs = { min: 50, max: 1000 } as const;
const bytesPerStepMs = 100;

export class GrowingTimeout {
  /** Rises with each time-out, and falls with each quick answer. */
  doublings = 0;
  private readonly firstMs: number;

  constructor(firstMs: number) {
    this.firstMs = firstMs;
  }

  /**
   * The time-out in milliseconds while this many bytes are in flight. It grows slowly for small
   * requests: they were probably lost, and an early retry is better.
   */
  msFor(bytes: number): number {
    const step = Math.min(stepMs.max, Math.max(stepMs.min, Math.ceil(bytes / bytesPerStepMs)));
    return this.firstMs + step * (2 ** this.doublings - 1);
  }

  /** @returns true if the error is a time-out. */
  failed(error: unknown): boolean {
    if (!(error instanceof GrpcError) || error.status !== grpcStatus.deadlineExceeded) return false;
    this.doublings = Math.min(doublingsMax, this.doublings + 1);
    return true;
  }

  /** Call it after an answer, with the `bytes` of `msFor`. */
  answered(bytes: number, tookMs: number): void {
    if (this.doublings > 0 && tookMs < this.msFor(bytes) / 4) this.doublings--;
  }
}
