/**
 * One connection's socket, implemented with Node's sockets. It passes received bytes to the
 * connection, and sends all replies of a tick with one write. A region returns to the pool only
 * after that write has finished.
 * @module
 */

import type { Server, Socket } from "node:net";
import { outputGate } from "../../base/output-gate.ts";
import { loadNative } from "../../platform/native/native.ts";
import type { BufferPool, Chunk } from "../../resp/pool.ts";
import type { Connection } from "../redis/connection/connection.ts";
import type { Transport } from "../redis/connection-api.ts";
import { readTls } from "./tls-input.ts";

export interface SocketNames {
  readonly address: string;
  readonly localAddress: string;
  readonly unix: boolean;
}

/** For example, "127.0.0.1:6379" or "[::1]:6379". */
function endpoint(host: string | undefined, port: number | undefined): string {
  return host?.includes(":") ? `[${host}]:${port}` : `${host ?? "?"}:${port ?? 0}`;
}

/** Addresses as Redis shows them for a Unix socket. */
export function namesOnPath(path: string): SocketNames {
  return { address: `${path}:0`, localAddress: `${path}:0`, unix: true };
}

/** @param unixPath - The Unix socket path, or "" for TCP. */
export function namesOf(socket: Socket, unixPath: string): SocketNames {
  if (unixPath !== "") return namesOnPath(unixPath);
  return {
    address: endpoint(socket.remoteAddress, socket.remotePort),
    localAddress: endpoint(socket.localAddress, socket.localPort),
    unix: false,
  };
}

/**
 * Returns the descriptor of a Node socket or listener, or -1 if it is unknown. Relies on a private
 * Node field.
 */
export function descriptorOf(socket: Socket | Server): number {
  return (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
}

/** Private fields of Node's socket handle. `_parent` is the TCP handle below TLS. */
interface Queue {
  readonly writeQueueSize?: number;
  readonly _parent?: Queue;
}

const native = loadNative();

/** See `Transport.receivedAgoMs`. It is only known for TCP, and only with the addon. */
export const receivedAgoMs = (fd: number): number =>
  native === null || fd < 0 ? 0 : native.receivedAgoMs(fd);

/** See `Transport.cork`. */
export function cork(fd: number, isOn: boolean): void {
  if (fd >= 0) native?.cork(fd, Number(isOn));
}

/** Byte and call counts for all connections. */
export interface Traffic {
  inputBytes: number;
  outputBytes: number;
  reads: number;
  writes: number;
}

export class SocketTransport implements Transport {
  readonly address: string;
  readonly localAddress: string;
  readonly unix: boolean;
  private readonly socket: Socket;
  private readonly pool: BufferPool;
  private readonly traffic: Traffic;
  private connection: Connection | null = null;
  /** Chunks with regions that the socket has not sent yet, oldest first. */
  private readonly lent: Chunk[] = [];
  private lentAt = 0;
  private ending = false;
  /** The descriptor for direct sends, or -1 if only the socket may write. */
  private direct = -1;

  constructor(socket: Socket, names: SocketNames, pool: BufferPool, traffic: Traffic) {
    this.socket = socket;
    this.address = names.address;
    this.localAddress = names.localAddress;
    this.unix = names.unix;
    this.pool = pool;
    this.traffic = traffic;
  }

  /**
   * Routes the socket's events to the connection.
   * @param plain - True without TLS, so that replies can be sent directly to the descriptor.
   */
  attach(connection: Connection, plain: boolean): void {
    this.connection = connection;
    const { socket } = this;
    if (plain && native !== null) this.direct = this.fd;
    // After a TLS error, such as a corrupted record, Node would leave the socket open.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.direct = -1;
      connection.gone();
    });
    if (plain) socket.on("end", () => this.ended());
    else readTls(socket, this);
  }

  ended(): void {
    this.connection?.inputEnded();
  }

  get fd(): number {
    return descriptorOf(this.socket);
  }

  get encrypted(): boolean {
    return "encrypted" in this.socket;
  }

  get receivedAgoMs(): number {
    return receivedAgoMs(this.fd);
  }

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  /**
   * `unsentBytes` changes only when a long write ends, whereas the handle's queue shrinks during
   * it.
   */
  get sentMark(): number {
    const { _handle: handle } = this.socket as { _handle?: Queue | null };
    const below = handle?._parent?.writeQueueSize ?? 0;
    return this.unsentBytes + (handle?.writeQueueSize ?? 0) + below;
  }

  received(chunk: Buffer, bytes: number): void {
    this.traffic.inputBytes += bytes;
    this.traffic.reads++;
    this.connection?.receive(chunk, 0, bytes);
  }

  flush(): void {
    outputGate.assertOpen();
    const { connection, socket } = this;
    if (connection === null || this.ending || socket.destroyed) return;
    const { writer } = connection;
    const single = writer.pending <= writer.currentBytes;
    if (!single) socket.cork();
    writer.drain(this.write);
    if (!single) socket.uncork();
  }

  private readonly write = (chunk: Chunk, from: number, to: number): void => {
    this.traffic.outputBytes += to - from;
    this.traffic.writes++;
    const sent = this.sendNow(chunk.buffer, from, to - from);
    if (sent === to - from) {
      this.pool.give(chunk);
      return;
    }
    this.lent.push(chunk);
    this.socket.write(chunk.buffer.subarray(from + sent, to), this.written);
  };

  /** Sends directly to the kernel while the socket's queue is empty. Returns the bytes sent. */
  private sendNow(buffer: Buffer, at: number, length: number): number {
    if (this.direct < 0 || this.socket.writableLength > 0) return 0;
    const sent = native?.send(this.direct, buffer, at, length) ?? 0;
    // The socket's own write will hit the same error and handle it.
    return Math.max(sent, 0);
  }

  private readonly written = (error?: Error | null): void => {
    this.pool.give(this.lent[this.lentAt++]);
    if (this.lentAt === this.lent.length) {
      this.lent.length = 0;
      this.lentAt = 0;
    }
    // A failed write also empties the queue, but the client's remaining commands must not run.
    const hasFailed = Boolean(error) || this.socket.destroyed;
    if (!hasFailed && this.socket.writableLength === 0) this.connection?.drained();
  };

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    if (!this.ending) this.socket.resume();
  }

  cork(isOn: boolean): void {
    cork(this.fd, isOn);
  }

  halfClose(): void {
    this.socket.end();
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.direct = -1;
    this.socket.end(() => this.socket.destroy());
  }

  destroy(): void {
    this.direct = -1;
    this.socket.destroy();
  }
}
