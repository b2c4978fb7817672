/**
 * Holds back all replies while a log entry is being applied. Hazard: an entry that fails halfway
 * is dropped from the log, so no client may have seen the reply to any of its commands.
 *
 * Sockets send at the end of the tick, and assert that the gate is open. Replies that are promises
 * go through `deliver`. Applying an entry is synchronous, so one gate serves a whole thread.
 * docs/design/commands.md#poison-requests.
 * @module
 */
import { assert } from "./assert.ts";

interface HeldReply {
  readonly send: () => void;
  readonly drop: (error: Error) => void;
}

class OutputGate {
  /** True while an entry is being applied. */
  isClosed = false;
  private held: HeldReply[] = [];

  close(): void {
    assert(!this.isClosed, "an entry was started inside another one");
    this.isClosed = true;
  }

  /**
   * @param failure - The reason why the entry has failed, if it has. Its replies are then dropped.
   */
  open(failure: Error | null): void {
    const { held } = this;
    this.isClosed = false;
    if (held.length === 0) return;
    this.held = [];
    for (const { send, drop } of held) {
      if (failure === null) send();
      else drop(failure);
    }
  }

  /** Calls `send` now, or after the current entry. If that entry fails, calls `drop` instead. */
  deliver(send: () => void, drop: (error: Error) => void): void {
    if (this.isClosed) this.held.push({ send, drop });
    else send();
  }

  assertOpen(): void {
    assert(!this.isClosed, "output while an entry is being applied");
  }
}

export const outputGate = new OutputGate();
