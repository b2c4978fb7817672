/**
 * Removes the leader's replies to MULTI and to the queued commands of a transaction, because the
 * client has already received them from its own node. Each of them is one line. Hazard: the leader
 * may refuse a command that this node has queued, and the client must still learn why.
 * @module
 */
import { execRefusal } from "./command-checks.ts";

const lineFeed = 0x0a;
const plus = 0x2b;

export class QueuedReplies {
  /** The number of lines that have not been removed yet. */
  left = 0;
  private count = 0;
  private isExec = false;
  private isAtLine = true;
  /** The first error, or as much of it as has arrived. */
  private error = "";
  private isInError = false;

  /** @param isExec - False for DISCARD, whose reply does not depend on the others. */
  expect(count: number, isExec: boolean): void {
    this.left = this.count = count;
    this.isExec = isExec;
    this.isAtLine = true;
    this.isInError = false;
    this.error = "";
  }

  /**
   * @returns the bytes for the client, or null if the leader has refused MULTI itself, in which
   *   case the remaining replies are not those of a transaction.
   */
  remove(bytes: Buffer): Buffer | null {
    let at = 0;
    while (this.left > 0 && at < bytes.length) {
      if (this.isAtLine && bytes[at] !== plus && this.error === "") {
        if (this.left === this.count) return null;
        this.isInError = this.isExec;
        // The reply to EXEC is then an error without the reason.
        if (this.isExec) this.left++;
      }
      const start = at;
      while (at < bytes.length && bytes[at] !== lineFeed) at++;
      this.isAtLine = at++ < bytes.length;
      if (this.isInError) this.error += bytes.toString("latin1", start, at);
      if (!this.isAtLine) break;
      this.isInError = false;
      this.left--;
    }
    const rest = bytes.subarray(at);
    if (this.left > 0 || this.error === "") return rest;
    return Buffer.concat([Buffer.from(`-${execRefusal(this.error.slice(1))}`, "latin1"), rest]);
  }
}
