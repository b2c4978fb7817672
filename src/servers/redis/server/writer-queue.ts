/**
 * The connections whose next write waits for the engine's backpressure to end, oldest first.
 * Hazard: if each of them could add even one write to a busy engine, its backlog would grow with
 * every new connection. A waiting write instead counts towards the memory of its client.
 * @module
 */

import type { Engine } from "../../../replica/api/engine-api.ts";
import type { ParkedConnection } from "../connection-api.ts";
import type { Host } from "../host.ts";

interface Server {
  readonly engine: Pick<Engine, "busy" | "requestReady">;
  readonly host: Pick<Host, "clock" | "later" | "tick">;
  /** If true, writes go to another node, so they do not wait for this engine. */
  readonly relays: boolean;
}

/** After this time, the remaining writers yield to reads and to the renewal of the lease. */
const turnMsMax = 20;

export class WriterQueue {
  private readonly server: Server;
  private readonly waiting = new Set<ParkedConnection>();
  /** The connection whose turn it is. */
  private current: ParkedConnection | null = null;
  private isScheduled = false;

  constructor(server: Server) {
    this.server = server;
  }

  /** @returns false if earlier writers are waiting, or the engine is busy. */
  requestTurn(connection: ParkedConnection): boolean {
    if (this.waiting.size > 0 && connection !== this.current) return false;
    if (!this.isBusy) return true;
    this.server.engine.requestReady();
    return false;
  }

  private get isBusy(): boolean {
    return !this.server.relays && this.server.engine.busy;
  }

  add(connection: ParkedConnection): void {
    this.waiting.add(connection);
  }

  forget(connection: ParkedConnection): void {
    this.waiting.delete(connection);
  }

  /** Call when the backpressure may have ended. */
  wake(): void {
    if (this.isScheduled || this.waiting.size === 0) return;
    this.isScheduled = true;
    this.server.host.tick(this.resumeSome);
  }

  private readonly resumeSome = (): void => {
    const { host } = this.server;
    const endMs = host.clock.monotonicMs() + turnMsMax;
    for (const connection of this.waiting) {
      if (this.isBusy) {
        this.server.engine.requestReady();
        break;
      }
      if (host.clock.monotonicMs() > endMs) return void host.later(0, this.resumeSome);
      this.waiting.delete(connection);
      this.current = connection;
      connection.resume("engine-busy");
      this.current = null;
    }
    this.isScheduled = false;
  };
}
