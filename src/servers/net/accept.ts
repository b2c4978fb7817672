/**
 * Accepts connections. With the addon, connections use its sockets, and it accepts many
 * connections per tick. Node accepts a single one per tick, which delays a large number of new
 * clients.
 *
 * Without the addon, Node accepts the connections. Plain sockets then read into one
 * shared buffer: received bytes need no allocation, because a connection processes them before the
 * next read. Node offers this (`onread`) only for client sockets, so the handle of the accepted
 * socket is moved into a new socket. If that is not possible, the accepted socket is used
 * unchanged.
 * @module
 */
import type { X509Certificate } from "node:crypto";
import { type Server, Socket } from "node:net";
import { namesIn } from "../../platform/net/certificate-names.ts";
import type { TrustCheck } from "../../platform/net/port-certificates.ts";
import type { NativeSocket, NativeSockets } from "../../platform/net/sockets.ts";
import { verifiedCertificate } from "../../platform/net/tls-policy.ts";
import type { Transport } from "../redis/connection-api.ts";
import type { RedisServer } from "../redis/server/server.ts";
import { NativeTransport, type Shared } from "./native-socket.ts";
import { Outbox } from "./outbox.ts";
import { descriptorOf, namesOf, namesOnPath, type SocketNames, SocketTransport } from "./socket.ts";

/** Maximum size of one read in bytes. */
const readBytes = 64 * 1024;
const input = Buffer.allocUnsafeSlow(readBytes);

interface Handled {
  _handle: object | null;
  _server: unknown;
  server: unknown;
}

/** Moves the connection into a new socket that reads into the shared buffer. */
function rewrap(accepted: Socket, read: (bytes: number, buffer: Buffer) => void): Socket | null {
  const from = accepted as unknown as Handled;
  if (from._handle === null || typeof from._handle !== "object") return null;
  const handle = from._handle;
  const callback = (bytes: number, buffer: Uint8Array): boolean => {
    read(bytes, buffer as Buffer);
    return true;
  };
  const options = { handle, allowHalfOpen: true, onread: { buffer: input, callback } };
  // The constructor's public types do not include `handle`.
  const socket = new Socket({ ...options, manualStart: true } as ConstructorParameters<
    typeof Socket
  >[0]);
  const to = socket as unknown as Handled;
  // The listener uses these fields to count its connections.
  to._server = from._server;
  to.server = from.server;
  from._handle = null;
  from._server = null;
  return socket;
}

export interface AcceptOptions {
  /** Path of the Unix socket, or "" for TCP. */
  readonly unixPath: string;
  readonly keepAliveSeconds: () => number;
}

function prepare(socket: Socket, options: AcceptOptions): void {
  if (options.unixPath !== "") return;
  socket.setNoDelay(true);
  const seconds = options.keepAliveSeconds();
  if (seconds > 0) socket.setKeepAlive(true, seconds * 1000);
}

function refuse(socket: Socket, text: string): void {
  socket.on("error", () => socket.destroy());
  socket.end(text, () => socket.destroy());
}

function namesAt(sockets: NativeSockets, slot: number, unixPath: string): SocketNames {
  if (unixPath !== "") return namesOnPath(unixPath);
  const [address, localAddress] = sockets.names(slot);
  return { address, localAddress, unix: false };
}

export class Acceptor {
  private readonly server: RedisServer;
  private readonly shared: Shared | null;
  private readonly own = new WeakSet<Transport>();
  /** The certificates of TLS clients, which are parsed on demand because that is costly. */
  private readonly certificates = new WeakMap<Transport, () => X509Certificate | null>();

  /** @param sockets - If null, all connections use Node's sockets. */
  constructor(server: RedisServer, sockets: NativeSockets | null) {
    this.server = server;
    const { buffers: pool, stats: traffic } = server;
    this.shared =
      sockets === null ? null : { sockets, outbox: new Outbox(sockets, pool), pool, traffic };
  }

  /**
   * Lets the addon accept the connections of this listener, whose own handle can then be closed.
   * Returns null if that is not possible.
   * @param begin - If set, it receives each new socket, which is not yet a connection.
   */
  takeOver(
    listener: Server,
    options: AcceptOptions,
    begin?: (sockets: NativeSockets, slot: number) => void,
  ): NativeSocket | null {
    const { shared } = this;
    const fd = descriptorOf(listener);
    if (shared === null || fd < 0) return null;
    return shared.sockets.listen(fd, {
      isSecure: begin !== undefined,
      keepAliveSeconds: options.keepAliveSeconds,
      accepted: (slot) =>
        begin !== undefined
          ? begin(shared.sockets, slot)
          : this.join(shared, slot, options.unixPath),
    });
  }

  /** Closes the connections that this object has accepted. */
  closeConnections(): void {
    for (const client of [...this.server.clients.values()])
      if (this.own.has(client.transport)) client.kill();
  }

  closeUntrusted(isTrusted: TrustCheck): void {
    for (const client of [...this.server.clients.values()]) {
      const certificate = this.certificates.get(client.transport)?.();
      if (certificate && !isTrusted(certificate)) client.revoke();
    }
  }

  /** Like `RedisServer.connect`, for a TLS socket. */
  private connectSecure(transport: Transport, read: () => X509Certificate | null) {
    this.certificates.set(transport, read);
    return this.server.connect(transport, () => {
      const found = read();
      return found && { serialNumber: found.serialNumber, names: (field) => namesIn(found, field) };
    });
  }

  private join(shared: Shared, slot: number, unixPath: string): void {
    const { sockets } = shared;
    const transport = new NativeTransport(shared, namesAt(sockets, slot, unixPath));
    this.own.add(transport);
    const connection = this.server.connect(transport);
    if (typeof connection === "string") sockets.refuse(slot, connection);
    else transport.attach(connection, sockets.join(slot, transport));
  }

  /** Creates a connection for a socket whose TLS handshake is complete, or refuses it. */
  joinSecure(socket: NativeSocket): void {
    const shared = this.shared as Shared;
    const transport = new NativeTransport(shared, namesAt(shared.sockets, socket.place, ""), true);
    this.own.add(transport);
    // ACL LOG describes the socket of a refused certificate.
    transport.socket = socket;
    const connection = this.connectSecure(transport, () => socket.certificate());
    if (typeof connection === "string") {
      socket.send(Buffer.from(connection, "latin1"), 0, connection.length);
      socket.close(true);
      return;
    }
    transport.attach(connection, socket);
  }

  /** Creates a connection for `accepted`, or refuses it. */
  accept(accepted: Socket, options: AcceptOptions): void {
    const { server } = this;
    const plain = !("encrypted" in accepted);
    let transport: SocketTransport | null = null;
    const read = (bytes: number, buffer: Buffer): void => transport?.received(buffer, bytes);
    const names = namesOf(accepted, options.unixPath);
    const rewrapped = plain ? rewrap(accepted, read) : null;
    const socket = rewrapped ?? accepted;
    transport = new SocketTransport(socket, names, server.buffers, server.stats);
    this.own.add(transport);
    const connection = plain
      ? server.connect(transport)
      : this.connectSecure(transport, () => verifiedCertificate(socket));
    if (typeof connection === "string") {
      refuse(socket, connection);
      return;
    }
    prepare(socket, options);
    transport.attach(connection, plain);
    if (rewrapped !== null) socket.resume();
    else if (plain) socket.on("data", (chunk: Buffer) => read(chunk.length, chunk));
  }
}
