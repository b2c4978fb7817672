/**
 * A TLS client until its handshake is complete. Hazard: it holds a descriptor and memory from the
 * start, but becomes a connection only afterwards. A handshake therefore counts towards
 * `maxclients` and the memory of all clients, and has a deadline.
 * @module
 */
import type { NativeSocket, SocketEvents } from "../../platform/net/sockets.ts";
import type { ClientEviction, Evictable } from "../redis/client-eviction.ts";

export class Handshake implements Evictable {
  countedBytes = 0;
  readonly isAuthenticated = false;
  private readonly eviction: ClientEviction;
  private readonly timer: NodeJS.Timeout;
  private readonly close: () => void;

  /** @param close - Closes the socket. */
  constructor(eviction: ClientEviction, msMax: number, close: () => void) {
    this.eviction = eviction;
    this.close = close;
    this.timer = setTimeout(() => this.disconnect(), msMax).unref();
    eviction.handshakes.add(this);
  }

  /** Reports the size of its buffers, which may cause it to be disconnected. */
  count(bytes: number): void {
    if (this.eviction.handshakes.has(this)) this.eviction.update(this, bytes);
  }

  /** Stops counting the socket. @returns false if that has happened before. */
  finish(): boolean {
    clearTimeout(this.timer);
    this.count(0);
    return this.eviction.handshakes.delete(this);
  }

  disconnect(): void {
    if (this.finish()) this.close();
  }
}

/**
 * The events of one of the addon's sockets during its handshake. No data arrives before it ends.
 * @param accept - Must close the socket or replace its events.
 */
export function handshakeEvents(
  handshake: Handshake,
  accept: (socket: NativeSocket) => void,
): SocketEvents {
  const disconnect = (): void => handshake.disconnect();
  return {
    established: (socket) => {
      handshake.finish();
      accept(socket);
    },
    resized: (socket) => handshake.count(socket.tlsBytes()),
    announced: () => true,
    received: disconnect,
    writable: disconnect,
    ended: disconnect,
    broken: disconnect,
  };
}
