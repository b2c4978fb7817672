/**
 * One connection's socket, implemented with the addon. Replies go to the outbox, which sends them
 * at the end of the tick. Bytes that the kernel does not accept wait here until the socket is
 * writable. Hazard: replies must stay in order, so nothing goes to the outbox while bytes wait
 * here.
 * @module
 */
import { detachOwnBuffer } from "../../base/bytes.ts";
import { outputGate } from "../../base/output-gate.ts";
import type { NativeSocket, NativeSockets, SocketEvents } from "../../platform/net/sockets.ts";
import type { BufferPool, Chunk } from "../../resp/pool.ts";
import type { Connection } from "../redis/connection/connection.ts";
import type { Transport } from "../redis/connection-api.ts";
import type { Outbox, Sender } from "./outbox.ts";
import { cork, receivedAgoMs, type SocketNames, type Traffic } from "./socket.ts";

/**
 * Output larger than this is sent immediately, so that output limits can detect a client that is
 * not reading.
 */
const bytesDeferredMax = 64 * 1024;

/** Minimum size of the blocks that collect small waiting replies. */
const blockBytes = 16 * 1024;
/** The maximum number of pending bytes sent per tick, so that other connections are served too. */
const turnBytesMax = 1024 * 1024;

/** Unsent output: `buffer[at, end)`, in a chunk of its own or in a block of copies. */
interface Waiting {
  readonly buffer: Buffer;
  readonly chunk: Chunk | null;
  at: number;
  end: number;
}

/** Objects that all transports of a server share. */
export interface Shared {
  readonly sockets: NativeSockets;
  readonly outbox: Outbox;
  readonly pool: BufferPool;
  readonly traffic: Traffic;
}

export class NativeTransport implements Transport, SocketEvents, Sender {
  readonly address: string;
  readonly localAddress: string;
  readonly unix: boolean;
  readonly encrypted: boolean;
  socket!: NativeSocket;
  unsentBytes = 0;
  private readonly shared: Shared;
  private connection: Connection | null = null;
  private waiting: Waiting[] = [];
  private ending = false;
  private isHalfClosing = false;

  constructor(shared: Shared, names: SocketNames, encrypted = false) {
    this.encrypted = encrypted;
    this.shared = shared;
    this.address = names.address;
    this.localAddress = names.localAddress;
    this.unix = names.unix;
  }

  /** Routes the socket's events to the connection. */
  attach(connection: Connection, socket: NativeSocket): void {
    this.connection = connection;
    this.socket = socket;
    socket.events = this;
    socket.watchReading(true);
  }

  get fd(): number {
    return this.socket.fd;
  }

  get receivedAgoMs(): number {
    return receivedAgoMs(this.fd);
  }

  get sentHeldBytes(): number {
    return this.waiting[0]?.at ?? 0;
  }

  get sentMark(): number {
    return this.unsentBytes;
  }

  announced(buffer: Buffer, start: number, end: number): boolean {
    return this.connection?.announced(buffer, start, end) ?? true;
  }

  received(buffer: Buffer, start: number, end: number): void {
    const { traffic } = this.shared;
    traffic.inputBytes += end - start;
    traffic.reads++;
    this.connection?.receive(buffer, start, end);
  }

  resized(): void {
    this.connection?.memory.countTls(this.socket.tlsBytes());
  }

  ended(): void {
    this.socket.watchReading(false);
    this.connection?.inputEnded();
  }

  broken(): void {
    this.close(false);
    this.connection?.gone();
  }

  flush(): void {
    outputGate.assertOpen();
    const { connection } = this;
    if (connection === null || this.ending || this.socket.closed) return;
    const { writer } = connection;
    const bytes = writer.pending;
    writer.drain(this.write);
    if (bytes > bytesDeferredMax) this.shared.outbox.send();
  }

  private readonly write = (chunk: Chunk, from: number, to: number): void => {
    const { traffic, outbox } = this.shared;
    traffic.outputBytes += to - from;
    traffic.writes++;
    if (this.unsentBytes > 0) this.keep(chunk, from, to);
    else outbox.add(this, chunk, from, to);
  };

  unsent(chunk: Chunk, from: number, to: number, sent: number): void {
    if (sent < 0 || this.socket.closed) {
      this.shared.pool.give(chunk);
      // Close it later, because the outbox is still processing regions of other connections.
      if (!this.socket.closed) process.nextTick(() => this.broken());
      return;
    }
    this.keep(chunk, from + sent, to);
  }

  private keep(chunk: Chunk, at: number, end: number): void {
    if (this.unsentBytes === 0) {
      this.socket.watchWriting(true);
      // An eviction must not close connections while the outbox is processing their regions.
      if (this.encrypted) process.nextTick(() => this.resized());
    }
    this.unsentBytes += end - at;
    if (chunk.base < 0) {
      this.waiting.push({ buffer: chunk.buffer, chunk, at, end });
      return;
    }
    this.copy(chunk.buffer, at, end);
    this.shared.pool.give(chunk);
  }

  /** Copies pending output out of the shared chunks, so that a slow reader does not tie them up. */
  private copy(from: Buffer, at: number, end: number): void {
    const last = this.waiting.at(-1);
    if (last !== undefined && last.chunk === null && last.buffer.length - last.end >= end - at) {
      from.copy(last.buffer, last.end, at, end);
      last.end += end - at;
      return;
    }
    const buffer = Buffer.allocUnsafeSlow(Math.max(blockBytes, end - at));
    from.copy(buffer, 0, at, end);
    this.waiting.push({ buffer, chunk: null, at: 0, end: end - at });
  }

  /** Slow readers would otherwise leave as much garbage behind as they have unread output. */
  private release({ buffer, chunk }: Waiting): void {
    if (chunk === null) detachOwnBuffer(buffer);
    else this.shared.pool.give(chunk);
  }

  writable(): void {
    const { waiting, socket } = this;
    let left = turnBytesMax;
    for (let part = waiting[0]; part !== undefined; part = waiting[0]) {
      const sent = socket.send(part.buffer, part.at, part.end - part.at);
      if (sent < 0) {
        this.broken();
        return;
      }
      this.unsentBytes -= sent;
      part.at += sent;
      left -= sent;
      if (part.at < part.end) break;
      waiting.shift();
      this.release(part);
      if (left <= 0) break;
    }
    if (this.encrypted) this.resized();
    if (waiting.length > 0 || socket.closed) return;
    socket.watchWriting(false);
    if (this.ending) this.finish();
    else if (this.isHalfClosing) this.halfClose();
    else this.connection?.drained();
  }

  pause(): void {
    this.socket.watchReading(false);
  }

  resume(): void {
    if (!this.ending) this.socket.watchReading(true);
  }

  cork(isOn: boolean): void {
    if (!this.socket.closed) cork(this.fd, isOn);
  }

  halfClose(): void {
    this.isHalfClosing = true;
    this.shared.outbox.send();
    if (this.socket.closed || this.unsentBytes > 0) return;
    this.shared.sockets.calls.socketsShutdown(this.socket.place);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.socket.watchReading(false);
    this.shared.outbox.send();
    if (this.unsentBytes === 0) this.finish();
  }

  private finish(): void {
    this.close(true);
    this.connection?.gone();
  }

  destroy(): void {
    this.ending = true;
    this.close(false);
  }

  private close(orderly: boolean): void {
    if (this.socket.closed) return;
    this.shared.outbox.send();
    this.socket.close(orderly);
    for (const part of this.waiting) this.release(part);
    this.waiting = [];
    this.unsentBytes = 0;
  }
}
