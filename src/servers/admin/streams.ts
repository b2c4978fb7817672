/**
 * Streamed responses. Their number is limited, they end when the client disconnects, and they send
 * nothing while nothing changes.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import { wireError } from "./errors.ts";

/**
 * Maximum number of concurrent streams. Two verifications would only be slower. The node limits
 * the replays of its backup itself, so that a client that stops reading cannot block the next one.
 */
const streamsMax = { verify: 1, replay: Number.POSITIVE_INFINITY, watch: 16 } as const;
type StreamKind = keyof typeof streamsMax;

const watchMs = 250;

export class Streams {
  readonly #open: Record<StreamKind, number> = { verify: 0, replay: 0, watch: 0 };

  /** @throws ADMIN_BUSY and errors of `work`, in the wire format. */
  async *run<T>(
    kind: StreamKind,
    signal: AbortSignal,
    work: () => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    if (this.#open[kind] >= streamsMax[kind]) throw wireError(new StrongroomError("ADMIN_BUSY"));
    this.#open[kind]++;
    try {
      for await (const one of work()) {
        if (signal.aborted) return;
        yield one;
      }
    } catch (error) {
      throw wireError(error);
    } finally {
      this.#open[kind]--;
    }
  }
}

/**
 * Yields the progress of `work` regularly, and then its result. It does not return before the work
 * has ended, even if the client has disconnected, so the work keeps its resources until then.
 */
export async function* withProgress<Result extends object, Progress>(
  work: Promise<Result>,
  progress: () => Progress,
): AsyncGenerator<Result | Progress> {
  try {
    for (;;) {
      const result = await withTimeout(keepAliveScheduler, watchMs, work, () => null);
      yield result ?? progress();
      if (result !== null) return;
    }
  } finally {
    await Promise.allSettled([work]);
  }
}

/** Yields the current state of a re-encryption, and then each new state until it finishes. */
export async function* watchRewrite(
  read: () => RewriteInfo | null | Promise<RewriteInfo | null>,
  signal: AbortSignal,
): AsyncGenerator<RewriteInfo> {
  let lastText = "";
  while (!signal.aborted) {
    const rewrite = await read();
    if (rewrite === null) {
      if (lastText === "")
        throw new StrongroomError("ADMIN_REQUEST_INVALID", "this key is not being re-encrypted");
      return;
    }
    const text = JSON.stringify(rewrite);
    if (text !== lastText) yield rewrite;
    lastText = text;
    if (rewrite.state === "done" || rewrite.state === "cancelled") return;
    await keepAliveScheduler.delay(watchMs, signal).catch(() => {});
  }
}
