/**
 * Streamed responses. Their number is limited, they end when the client disconnects, and they send
 * nothing while nothing changes.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import { wireError } from "./errors.ts";

/** Maximum number of concurrent streams. Two concurrent verifications would only be slower. */
const streamsMax = { verify: 1, watch: 16 } as const;
type StreamKind = keyof typeof streamsMax;

const watchMs = 250;

export class Streams {
  readonly #open: Record<StreamKind, number> = { verify: 0, watch: 0 };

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
