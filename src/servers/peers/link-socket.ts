/**
 * One TLS connection below a link between two nodes: its frames, and the peer keys that the other
 * node has shown on it.
 * @module
 */
import { timingSafeEqual } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { beginTick, endTick } from "../../platform/net/after-tick.ts";
import { FrameReader, FrameWriter, frameTypes } from "./frames.ts";
import { bindingOf, type PeerTls, proofBytes } from "./tls.ts";

const proofsBytesMax = 32 * proofBytes;
const closeMsMax = 1000;

export interface SocketEvents {
  /** @param payload - Valid during the call. */
  frame(type: number, stream: number, payload: Buffer): void;
  /** Called for all received bytes, even if they complete no frame. */
  heard?(): void;
  /** Receives the errors of `frame`, and of bytes that are no frame. */
  failed(error: unknown): void;
  closed(): void;
}

export class LinkSocket {
  readonly writer: FrameWriter;
  /** The name of the key in the handshake. */
  readonly identity: string;
  /** Names this connection. Only its two ends know it. */
  readonly name: Buffer;
  /** The total number of bytes sent and received. */
  bytes = 0;
  /** The link increments it, and received bytes reset it. */
  silentChecks = 0;
  /** The last proofs from the other node, if any. This node may not have their keys yet. */
  proofs: Buffer | null = null;
  onProofs = (): void => {};
  private readonly socket: TLSSocket;
  private readonly isServer: boolean;
  private readonly reader = new FrameReader((type, id, payload) => this.frame(type, id, payload));
  private readonly received: Buffer[] = [];
  private events: SocketEvents | null = null;
  /** The events that wait for `read`. The windows of the streams limit them. */
  private readonly held: ((events: SocketEvents) => void)[] = [];

  /** @param socket - Must have completed its handshake. */
  constructor(socket: TLSSocket, identity: string, isServer: boolean) {
    this.socket = socket;
    this.identity = identity;
    this.isServer = isServer;
    this.name = bindingOf(socket, "renewal");
    this.writer = new FrameWriter((bytes, written) => {
      this.bytes += bytes.length;
      socket.write(bytes, written);
    });
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => {
      this.silentChecks = 0;
      this.events?.heard?.();
      this.bytes += chunk.length;
      if (this.received.push(chunk) === 1) setImmediate(this.deliver);
    });
    // After a TLS error, such as a corrupted record, Node would leave the socket open.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.deliver();
      this.report((events) => events.closed());
    });
  }

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  get isClosed(): boolean {
    return this.socket.destroyed;
  }

  /** Passes on the events that were held back, and all later ones. */
  read(events: SocketEvents): void {
    this.events = events;
    try {
      for (const event of this.held.splice(0)) this.report(event);
    } catch (error) {
      events.failed(error);
    }
  }

  /** Holds back all events until the next `read`. */
  hold(): void {
    this.events = null;
  }

  private report(event: (events: SocketEvents) => void): void {
    if (this.events === null) this.held.push(event);
    else event(this.events);
  }

  /** Handles all received TLS records in one tick, so that they share the work at its end. */
  private readonly deliver = (): void => {
    beginTick();
    try {
      for (const chunk of this.received.splice(0)) this.reader.receive(chunk);
    } catch (error) {
      this.report((events) => events.failed(error));
    } finally {
      endTick();
    }
  };

  private frame(type: number, id: number, payload: Buffer): void {
    if (type === frameTypes.proofs) {
      this.proofs = Buffer.from(payload.subarray(0, proofsBytesMax));
      this.onProofs();
    } else if (this.events !== null) this.events.frame(type, id, payload);
    else this.holdFrame(type, id, Buffer.from(payload));
  }

  private holdFrame(type: number, id: number, copy: Buffer): void {
    this.held.push((events) => events.frame(type, id, copy));
  }

  /** Proves to the other node that this one has the keys. */
  prove(keys: readonly PeerTls[]): void {
    if (this.socket.destroyed) return;
    const proofs = keys.map((key) => key.proof(this.socket, this.isServer));
    this.writer.add(frameTypes.proofs, 0, ...proofs);
    this.writer.flush();
  }

  /** True if the other node has used the key in the handshake, or has sent its proof. */
  hasShown(key: PeerTls): boolean {
    const { proofs } = this;
    if (key.identity === this.identity) return true;
    if (proofs === null || this.socket.destroyed) return false;
    const expected = key.proof(this.socket, !this.isServer);
    for (let at = 0; at + proofBytes <= proofs.length; at += proofBytes)
      if (timingSafeEqual(expected, proofs.subarray(at, at + proofBytes))) return true;
    return false;
  }

  close(): void {
    if (this.socket.destroyed) return;
    this.writer.flush();
    this.socket.destroySoon();
    setTimeout(() => this.socket.destroy(), closeMsMax).unref();
  }
}
