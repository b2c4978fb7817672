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
  #catchesSignals = false;
  #resolve: (reason: StopReason) => void = () => {};
  /** If set, SIGHUP calls this instead of stopping the command. */
  onHangup: (() => void) | null = null;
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

  get catchesSignals(): boolean {
    return this.#catchesSignals;
  }

  /**
   * From now on, a signal requests a stop instead of ending the process, so that the command can
   * clean up or report. The caller must check for that request before each further change.
   */
  catchSignals(): void {
    this.#catchesSignals = true;
  }

  request(reason: StopReason): void {
    if (this.#reason !== null) return;
    this.#reason = reason;
    this.#resolve(reason);
  }
}
