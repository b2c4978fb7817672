/**
 * One connection between two nodes, with many streams. The node that connected opens the streams.
 * Each side regularly asks the other for a heartbeat, because TCP reports a dead machine only
 * after minutes.
 * @module
 */
import { timingSafeEqual } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { StrongroomError } from "../../base/errors.ts";
import { afterTick, beginTick, endTick } from "../../platform/net/after-tick.ts";
import { decodeError, encodeError } from "./errors.ts";
import { FrameReader, type FrameType, FrameWriter, frameTypes } from "./frames.ts";
import { PeerStream, type StreamEvents, type StreamLink } from "./stream.ts";
import { type PeerTls, proofBytes } from "./tls.ts";

const checkMs = 1000;
/** The connection counts as lost after this many checks without a received byte. */
const silentChecksMax = 4;
const proofsBytesMax = 32 * proofBytes;

/** The error codes that Buffer throws for a message that is shorter than expected. */
const shortErrors = new Set(["ERR_OUT_OF_RANGE", "ERR_BUFFER_OUT_OF_BOUNDS"]);

/** Answers the requests of other nodes. */
export interface LinkServer {
  /** Called once, before `open`. @throws PEER_REFUSED. */
  greet(greeting: Buffer): void;
  /** @returns the receiver of the stream's events. */
  open(service: number, request: Buffer, stream: PeerStream): StreamEvents;
}

export class PeerLink implements StreamLink {
  private readonly socket: TLSSocket;
  /** Null on the side that connected: it opens all streams. */
  private readonly server: LinkServer | null;
  private readonly streams = new Map<number, PeerStream>();
  private readonly writer: FrameWriter;
  private readonly reader = new FrameReader((type, id, payload) => this.frame(type, id, payload));
  private readonly received: Buffer[] = [];
  private readonly timer: NodeJS.Timeout;
  private scheduled = false;
  private lastId = 0;
  private silentChecks = 0;
  private greeted = false;
  /** The last proofs from the other node. This node may not have their keys yet. */
  private proofs: Buffer = Buffer.alloc(0);
  /** True once no more streams can be opened. */
  lost = false;
  /** While it returns true, the other node is known to be busy, so its silence is ignored. */
  isExcused = (): boolean => false;
  private readonly flush = (): void => {
    this.scheduled = false;
    if (!this.lost) this.writer.flush();
  };

  /**
   * @param socket - Must have completed its handshake.
   * @param onLost - Called once when the connection is closed. All streams have ended by then.
   */
  constructor(socket: TLSSocket, server: LinkServer | null, onLost: () => void) {
    this.socket = socket;
    this.server = server;
    this.writer = new FrameWriter((bytes, written) => void socket.write(bytes, written));
    socket.on("data", (chunk: Buffer) => {
      this.silentChecks = 0;
      if (this.received.push(chunk) === 1) setImmediate(this.deliver);
    });
    // After a TLS error, such as a corrupted record, Node would leave the socket open.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.deliver();
      this.end(new StrongroomError("PEER_UNREACHABLE", "the connection was closed"));
      onLost();
    });
    this.timer = setInterval(() => this.check(), checkMs).unref();
  }

  /** Handles all received TLS records in one tick, so that they share the work at its end. */
  private readonly deliver = (): void => {
    beginTick();
    try {
      for (const chunk of this.received.splice(0)) this.reader.receive(chunk);
    } catch (error) {
      this.refuse(error);
    } finally {
      endTick();
    }
  };

  /** Opens a stream. If the connection is lost, `events.closed` follows. */
  open(service: number, request: Uint8Array, events: StreamEvents): PeerStream {
    const id = ++this.lastId;
    const stream = new PeerStream(this, id);
    stream.events = events;
    this.streams.set(id, stream);
    this.send(frameTypes.open, id, Uint8Array.of(service), request);
    if (this.lost) queueMicrotask(() => stream.end(new StrongroomError("PEER_UNREACHABLE")));
    return stream;
  }

  send(type: FrameType, stream: number, ...parts: readonly Uint8Array[]): void {
    if (this.lost) return;
    this.writer.add(type, stream, ...parts);
    if (this.scheduled) return;
    this.scheduled = true;
    afterTick(this.flush);
  }

  /** Proves to the other node that this one has the keys. Must follow the greeting. */
  prove(keys: readonly PeerTls[]): void {
    if (this.socket.destroyed) return;
    const proofs = keys.map((key) => key.proof(this.socket, this.server !== null));
    this.send(frameTypes.proofs, 0, ...proofs);
  }

  /** True if the other node has proven that it has the key. */
  hasProven(key: PeerTls): boolean {
    if (this.lost || this.socket.destroyed) return false;
    const expected = key.proof(this.socket, this.server === null);
    for (let at = 0; at + proofBytes <= this.proofs.length; at += proofBytes)
      if (timingSafeEqual(expected, this.proofs.subarray(at, at + proofBytes))) return true;
    return false;
  }

  forget(stream: number): void {
    this.streams.delete(stream);
  }

  /**
   * Tells the other node why, then closes the connection.
   * @throws `error` if it is a bug in this node rather than a problem with the received bytes.
   */
  private refuse(error: unknown): void {
    const { code } = error as NodeJS.ErrnoException;
    const unreadable = error instanceof SyntaxError || shortErrors.has(code ?? "");
    if (!unreadable && !(error instanceof StrongroomError)) throw error;
    const reason = unreadable
      ? new StrongroomError("PEER_REFUSED", "the message has an unknown format")
      : error;
    this.send(frameTypes.close, 0, encodeError(reason));
    this.end(reason as StrongroomError);
  }

  /** Closes the connection. All streams end with `error`. */
  end(error: StrongroomError): void {
    if (this.lost) return;
    this.writer.flush();
    this.lost = true;
    clearInterval(this.timer);
    this.socket.destroySoon();
    setTimeout(() => this.socket.destroy(), checkMs).unref();
    for (const stream of [...this.streams.values()]) stream.end(error);
  }

  private frame(type: number, id: number, payload: Buffer): void {
    if (this.lost || type === frameTypes.pong) return;
    if (type === frameTypes.ping) {
      this.send(frameTypes.pong, 0);
      return;
    }
    if (id === 0 && type === frameTypes.close) {
      this.end(decodeError(payload));
      return;
    }
    if (this.server !== null && !this.greeted) {
      if (type !== frameTypes.greeting) throw new StrongroomError("PEER_REFUSED", "no greeting");
      this.server.greet(payload);
      this.greeted = true;
      return;
    }
    if (type === frameTypes.proofs) this.proofs = Buffer.from(payload.subarray(0, proofsBytesMax));
    else if (type === frameTypes.open && this.server !== null)
      this.accept(this.server, id, payload);
    // A stream that this side has closed may still receive frames.
    else this.streams.get(id)?.receive(type, payload);
  }

  private accept(server: LinkServer, id: number, payload: Buffer): void {
    if (this.streams.has(id)) throw new StrongroomError("PEER_REFUSED", "it opened a stream twice");
    const stream = new PeerStream(this, id);
    this.streams.set(id, stream);
    stream.events = server.open(payload[0] ?? 0, payload.subarray(1), stream);
  }

  private check(): void {
    if (this.silentChecks > 1 && this.isExcused()) this.silentChecks = 1;
    if (this.silentChecks++ >= silentChecksMax)
      this.end(new StrongroomError("PEER_UNREACHABLE", "no response for 4 s"));
    else if (this.silentChecks > 1) this.send(frameTypes.ping, 0);
  }
}
