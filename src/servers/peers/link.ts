/**
 * One connection between two nodes, with many streams. The node that connected opens the streams.
 * Each side regularly asks the other for a heartbeat, because TCP reports a dead machine only
 * after minutes.
 *
 * A link renews its session keys by moving to a new TLS connection. Each side ends its output on
 * the old one with `moved`, and reads the new one only after the other's `moved`, so that no frame
 * is lost or overtaken. See docs/design/encryption.md#tls.
 * @module
 */
import { timingSafeEqual } from "node:crypto";
import { StrongroomError } from "../../base/errors.ts";
import { afterTick } from "../../platform/net/after-tick.ts";
import { keyAgeMsMax } from "../../platform/net/tls-policy.ts";
import { decodeError, encodeError } from "./errors.ts";
import { type FrameType, frameTypes } from "./frames.ts";
import type { LinkSocket, SocketEvents } from "./link-socket.ts";
import { SilenceWatch } from "./silence.ts";
import { PeerStream, type StreamEvents, type StreamLink } from "./stream.ts";
import type { PeerTls } from "./tls.ts";

const checkMs = 1000;
/** The connection counts as lost after this many checks without a received byte. */
const silentChecksMax = 4;
/** RFC 8446, section 5.5, allows one AES-GCM key about 360 GiB. */
const keyBytesMax = 64 * 2 ** 30;
/** A renewal that has not succeeded is repeated after this many checks. */
const retryChecks = 30;
/** Session keys outlast the peer key of their handshake by at most this many checks. */
const outdatedChecksMax = 300;
/** A link can last for years, so its ids start again at 1, and skip the streams that are open. */
const streamIdMax = 0xffff_ffff;
/** Above this much unsent output, relayed clients keep theirs, where it counts as their memory. */
const unsentBytesMax = 4 << 20;

/** The error codes that Buffer throws for a message that is shorter than expected. */
const shortErrors = new Set(["ERR_OUT_OF_RANGE", "ERR_BUFFER_OUT_OF_BOUNDS"]);

const ignored: SocketEvents = { frame: () => {}, failed: () => {}, closed: () => {} };

/** Answers the requests of other nodes. */
export interface LinkServer {
  /** Called once, before `open`. @throws the reason to refuse the connection. */
  greet(greeting: Buffer): void;
  /** Called instead of `greet`. @returns the link whose connection has this name. */
  find(name: Buffer): PeerLink | undefined;
  /** @returns the receiver of the stream's events. */
  open(service: number, request: Buffer, stream: PeerStream): StreamEvents;
}

export class PeerLink implements StreamLink {
  private input: LinkSocket;
  private output: LinkSocket;
  /** Becomes the input when the other node has moved. */
  private next: LinkSocket | null = null;
  /** A former connection, which the accepting node closes once it has read all of it. */
  private previous: LinkSocket | null = null;
  private readonly onLost: () => void;
  /** Null on the side that connected: it opens all streams. */
  private readonly server: LinkServer | null;
  private readonly streams = new Map<number, PeerStream>();
  /** The streams that wait until the output has been sent, oldest first. */
  private readonly deferred = new Set<number>();
  private isFull = false;
  private readonly timer: NodeJS.Timeout;
  private scheduled = false;
  private lastId = 0;
  private renewalChecks = keyAgeMsMax / checkMs;
  private pausedChecks = 0;
  private outdatedChecks = 0;
  private greeted = false;
  private keys: readonly PeerTls[] = [];
  /** True once no more streams can be opened. */
  lost = false;
  /** While it returns true, the other node is known to be busy, so its silence is ignored. */
  isExcused = (): boolean => false;
  /** Called while the session keys are due. It should lead to `resume`. */
  onDue = (): void => {};
  readonly silence = new SilenceWatch(() => this.send(frameTypes.ping, 0));
  private readonly flush = (): void => {
    this.scheduled = false;
    if (!this.lost) this.output.writer.flush();
  };

  private readonly events: SocketEvents = {
    frame: (type, id, payload) => this.frame(type, id, payload),
    heard: () => this.silence.heard(),
    failed: (error) => this.refuse(error),
    closed: () => this.end(new StrongroomError("PEER_UNREACHABLE", "the connection was closed")),
  };

  /** @param onLost - Called once when the link ends. */
  constructor(socket: LinkSocket, server: LinkServer | null, onLost: () => void) {
    this.input = socket;
    this.output = socket;
    this.server = server;
    this.onLost = onLost;
    this.timer = setInterval(() => this.check(), checkMs).unref();
    socket.read(this.events);
  }

  /** Opens a stream. If the connection is lost, `events.closed` follows. */
  open(service: number, request: Uint8Array, events: StreamEvents): PeerStream {
    do this.lastId = (this.lastId % streamIdMax) + 1;
    while (this.streams.has(this.lastId));
    const id = this.lastId;
    const stream = new PeerStream(this, id);
    stream.events = events;
    this.streams.set(id, stream);
    this.send(frameTypes.open, id, Uint8Array.of(service), request);
    if (this.lost) queueMicrotask(() => stream.end(new StrongroomError("PEER_UNREACHABLE")));
    return stream;
  }

  send(type: FrameType, stream: number, ...parts: readonly Uint8Array[]): void {
    if (this.lost) return;
    this.output.writer.add(type, stream, ...parts);
    if (this.scheduled) return;
    this.scheduled = true;
    afterTick(this.flush);
  }

  defers(stream: number): boolean {
    if (this.lost) return false;
    const { unsentBytes, writer } = this.output;
    if (!this.isFull && unsentBytes > unsentBytesMax) {
      this.isFull = true;
      // The other node ignores this frame, which marks the end of the present output.
      writer.add(frameTypes.pong, 0);
      writer.flush(() => this.resumeDeferred());
    }
    if (this.isFull) this.deferred.add(stream);
    return this.isFull;
  }

  private resumeDeferred(): void {
    this.isFull = false;
    for (const id of this.deferred) {
      if (this.isFull) return;
      this.deferred.delete(id);
      this.streams.get(id)?.events.writable?.();
    }
  }

  /** Proves to the other node that this one has the keys. Must follow the greeting. */
  prove(keys: readonly PeerTls[]): void {
    this.keys = keys;
    if (!this.lost) for (const socket of [this.input, this.next]) socket?.prove(keys);
  }

  /** True if the other node has shown one of the keys, on each connection of the link. */
  hasShown(keys: readonly PeerTls[]): boolean {
    const sockets = this.next?.isClosed === false ? [this.input, this.next] : [this.input];
    return !this.lost && sockets.every((socket) => keys.some((key) => socket.hasShown(key)));
  }

  /** Asks the accepting node to move the link to this new connection. */
  resume(socket: LinkSocket): void {
    this.next?.close();
    this.next = socket;
    socket.prove(this.keys);
    socket.writer.add(frameTypes.resume, 0, this.input.name);
    socket.writer.flush();
  }

  /** True if a new connection can resume this link with that name. */
  isResumedBy(name: Buffer): boolean {
    const own = this.input.name;
    const isReady = this.greeted && this.next === null;
    return isReady && name.length === own.length && timingSafeEqual(name, own);
  }

  /** Gives this link's new connection to the link that it resumes. */
  private passTo(link: PeerLink | undefined): void {
    if (link === undefined) throw new StrongroomError("PEER_REFUSED", "no such link");
    this.stop();
    this.input.hold();
    link.next = this.input;
    link.moveOutput(this.input);
  }

  private moveOutput(next: LinkSocket): void {
    this.output.writer.add(frameTypes.moved, 0);
    this.output.writer.flush();
    this.output = next;
  }

  private moveInput(): void {
    const { input, next } = this;
    if (next === null) throw new StrongroomError("PEER_REFUSED", "it moved without a connection");
    if (this.server === null) {
      this.moveOutput(next);
      this.previous?.close();
      this.previous = input;
    } else input.close();
    input.read(ignored);
    this.input = next;
    this.next = null;
    this.renewalChecks = keyAgeMsMax / checkMs;
    this.pausedChecks = 0;
    next.read(this.events);
  }

  forget(stream: number): void {
    this.streams.delete(stream);
    this.deferred.delete(stream);
  }

  /**
   * Tells the other node why, then closes the connection.
   * @throws `error` if it is a bug in this node rather than a problem with the received bytes.
   */
  refuse(error: unknown): void {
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
    this.stop();
    for (const socket of [this.previous, this.input, this.next]) socket?.close();
    for (const stream of [...this.streams.values()]) stream.end(error);
  }

  private stop(): void {
    this.lost = true;
    clearInterval(this.timer);
    this.silence.stop();
    this.onLost();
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
      if (type === frameTypes.resume) return void this.passTo(this.server.find(payload));
      if (type !== frameTypes.greeting) throw new StrongroomError("PEER_REFUSED", "no greeting");
      this.server.greet(payload);
      this.greeted = true;
      return;
    }
    if (type === frameTypes.moved) this.moveInput();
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
    const { input } = this;
    if (input.silentChecks > 1 && this.isExcused()) input.silentChecks = 1;
    if (input.silentChecks++ >= silentChecksMax)
      this.end(new StrongroomError("PEER_UNREACHABLE", "no response for 4 s"));
    // On a slow link, the other node's ping can be stuck behind a long message that is arriving.
    else this.send(input.silentChecks > 1 ? frameTypes.ping : frameTypes.pong, 0);
    if (!this.lost) this.checkSessionKeys();
  }

  private checkSessionKeys(): void {
    const { identity, bytes } = this.input;
    const isOutdated = !this.keys.some((key) => key.identity === identity);
    this.outdatedChecks = isOutdated ? this.outdatedChecks + 1 : 0;
    const isDue = --this.renewalChecks <= 0 || isOutdated || bytes >= keyBytesMax;
    if (this.outdatedChecks > outdatedChecksMax)
      this.end(new StrongroomError("PEER_UNREACHABLE", "the peer key was replaced"));
    else if (isDue && --this.pausedChecks <= 0) {
      this.pausedChecks = retryChecks;
      this.onDue();
    }
  }
}
