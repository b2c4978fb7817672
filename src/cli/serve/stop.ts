/**
 * Records the first reason to stop. A request that arrives while the node is still opening stays
 * pending until the node can stop.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";

export type StopReason =
  | { readonly kind: "signal"; readonly name: string }
  | { readonly kind: "shutdown" }
  | { readonly kind: "fatal"; readonly error: StrongroomError };

export class StopRequest {
  #reason: StopReason | null = null;
  #resolve: (reason: StopReason) => void = () => {};
  /** Resolves with the reason for the first stop request. */
  readonly requested: Promise<StopReason>;

  constructor() {
    this.requested = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  get reason(): StopReason | null {
    return this.#reason;
  }

  request(reason: StopReason): void {
    if (this.#reason !== null) return;
    this.#reason = reason;
    this.#resolve(reason);
  }
}
