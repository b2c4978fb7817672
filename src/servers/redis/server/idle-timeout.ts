/**
 * Implements the `timeout` setting. A client that waits for a reply, or slowly reads a long one, is
 * not idle. Only its own node sees all of its commands, so the leader's copy has no timeout.
 * @module
 */
import type { Connection } from "../connection/connection.ts";

export class IdleTimeout {
  /** The `sentMark` of each client's transport at the last check. */
  private readonly sentMarks = new WeakMap<Connection, number>();

  /** Closes the connections that have had no traffic for `idleMsMax`. Call once per second. */
  enforce(clients: readonly Connection[], nowMs: number, idleMsMax: number): void {
    for (const client of clients) {
      const { sentMark } = client.transport;
      if (sentMark !== (this.sentMarks.get(client) ?? 0)) {
        this.sentMarks.set(client, sentMark);
        client.activeMs = nowMs;
      }
      if (client.relayed || client.awaitsServer || client.listens) continue;
      if (client.activeMs < nowMs - idleMsMax) client.kill();
    }
  }
}
