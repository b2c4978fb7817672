/**
 * Serves HTTP/1.1 and HTTP/2 on one port, with and without TLS. Without TLS there is no protocol
 * negotiation, so the first bytes of a connection decide: an HTTP/2 client begins with a fixed
 * preface (RFC 9113, section 3.4). Any local user can connect to the port, so an unauthenticated
 * client may hold a connection for only a few seconds and use little memory.
 * @module
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import {
  createServer as createHttp2,
  type Http2Server,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type ServerHttp2Session,
} from "node:http2";
import { type AddressInfo, Socket } from "node:net";
import { StrongroomError } from "../../base/errors.ts";
import { NodeTlsPort } from "../../platform/net/node-tls-port.ts";
import type { PortCertificates } from "../../platform/net/port-certificates.ts";

/** RFC 9113, section 3.4. */
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");

export interface HttpLimits {
  readonly connectionsMax: number;
  /** The time limit for receiving the first request, and for receiving the body of each request. */
  readonly requestMsMax: number;
  readonly headerBytesMax: number;
  /** An idle authenticated connection is closed after this time. */
  readonly idleMsMax: number;
  /** Maximum number of concurrent requests on one HTTP/2 connection. */
  readonly streamsMax: number;
}

export const listenerLimits: HttpLimits = {
  connectionsMax: 64,
  requestMsMax: 10_000,
  // A browser also sends the cookies of all other programs on this host.
  headerBytesMax: 32 * 1024,
  idleMsMax: 600_000,
  streamsMax: 32,
};

/** How much of a request is still read and discarded after the connection's last response. */
const lingerBytesMax = 64 * 1024;

export type AdminRequest = IncomingMessage | Http2ServerRequest;
export type AdminResponse = ServerResponse | Http2ServerResponse;
/**
 * `unauthenticated` has no valid credential. `anonymous` has none either, but the request does not
 * need one. `reader` has the read token or is an ACL user. `operator` may make any call.
 */
export type Access = "unauthenticated" | "anonymous" | "reader" | "operator";
const isKnown = (access: Access): boolean => access === "reader" || access === "operator";
/**
 * @returns the client's access level. An unauthenticated client is disconnected after the response.
 */
type HttpListener = (request: AdminRequest, response: AdminResponse) => Access;

interface HttpAddress {
  /** The address to listen on. `*` means all addresses. */
  readonly host: string;
  /** If 0, the system chooses a free port. */
  readonly port: number;
  readonly tls?: PortCertificates | undefined;
  /** The port's name in error messages. */
  readonly name?: string;
}

export interface HttpServer {
  readonly port: number;
  close(): Promise<void>;
}

/** An HTTP/2 server for sockets that were accepted elsewhere. All its queues are bounded. */
function secondVersion(listener: HttpListener, limits: HttpLimits): Http2Server {
  const server = createHttp2({
    // In MB, including the responses that are waiting to be sent.
    maxSessionMemory: 16,
    maxHeaderListPairs: 256,
    maxOutstandingPings: 2,
    maxSettings: 16,
    maxSessionRejectedStreams: 16,
    maxSessionInvalidFrames: 16,
    streamResetBurst: 100,
    streamResetRate: 20,
    settings: { maxConcurrentStreams: limits.streamsMax, maxHeaderListSize: limits.headerBytesMax },
  });
  const unauthenticated = new WeakMap<object, { leaveSoon(): void; stay(): void }>();
  server.on("session", (session: ServerHttp2Session) => {
    // Only an authenticated request stops the timer. A ping does not.
    const late = setTimeout(() => session.destroy(), limits.requestMsMax);
    let leaving: NodeJS.Timeout | undefined;
    const leaveSoon = (): void => {
      if (leaving !== undefined) return;
      late.refresh();
      leaving = setTimeout(() => session.close(), limits.requestMsMax / 2);
    };
    const stay = (): void => {
      clearTimeout(late);
      clearTimeout(leaving);
    };
    unauthenticated.set(session, { leaveSoon, stay });
    session.once("close", stay);
    session.setTimeout(limits.idleMsMax, () => session.close());
    session.on("error", () => session.destroy());
  });
  server.on("sessionError", () => {});
  server.on("request", (request, response) => {
    const { session } = request.stream;
    const access = bounded(request, limits, () => listener(request, response));
    if (session === undefined) return;
    if (access === "unauthenticated") session.close();
    // A browser loses requests if its new connection is closed immediately.
    else if (access === "anonymous") unauthenticated.get(session)?.leaveSoon();
    else {
      unauthenticated.get(session)?.stay();
      unauthenticated.delete(session);
    }
  });
  return server;
}

/** Aborts a request whose body does not arrive in time. */
function bounded(request: AdminRequest, limits: HttpLimits, work: () => Access): Access {
  const late = setTimeout(() => request.destroy(), limits.requestMsMax);
  const arrived = (): void => clearTimeout(late);
  request.once("end", arrived);
  request.once("close", arrived);
  request.on("error", arrived);
  return work();
}

function firstVersion(listener: HttpListener, limits: HttpLimits): Server {
  const closing = new WeakSet<Socket>();
  const answer = (request: IncomingMessage, response: ServerResponse): Access => {
    // One packet can hold hundreds of pipelined requests, none of which would get its response.
    if (closing.has(request.socket)) {
      request.socket.destroy();
      return "unauthenticated";
    }
    const access = bounded(request, limits, () => listener(request, response));
    lingerUntilReceived(request, limits.requestMsMax / 10);
    if (!isKnown(access)) {
      closing.add(request.socket);
      endAfter(response);
    }
    return access;
  };
  const options = {
    maxHeaderSize: limits.headerBytesMax,
    connectionsCheckingInterval: Math.ceil(limits.requestMsMax / 4),
  };
  const server = createServer(options, answer);
  server.requestTimeout = limits.requestMsMax;
  server.headersTimeout = limits.requestMsMax;
  server.on("checkContinue", (request: IncomingMessage, response: ServerResponse) => {
    if (answer(request, response) !== "unauthenticated") response.writeContinue();
  });
  server.on("connect", (_request, socket) => socket.destroy());
  return server;
}

/**
 * Delays the closing of the connection until the request has arrived, for at most `msMax`. A client
 * that is still sending would otherwise get a reset instead of an early response, such as a refusal
 * (RFC 9112, section 9.6). Node closes the connection by calling `destroySoon`.
 */
function lingerUntilReceived(request: IncomingMessage, msMax: number): void {
  const { socket } = request;
  const close = (): void => Socket.prototype.destroySoon.call(socket);
  socket.destroySoon = () => {
    // A client that expects "100 Continue" sends no body after a refusal.
    if (request.complete || request.headers.expect !== undefined) return close();
    request.once("end", close);
    const bytesMax = socket.bytesRead + lingerBytesMax;
    socket.on("data", () => {
      if (socket.bytesRead > bytesMax) socket.destroy();
    });
    const late = setTimeout(close, msMax);
    socket.once("close", () => clearTimeout(late));
  };
}

/** Closes the connection after the response to a client that is not authenticated. */
function endAfter(response: ServerResponse): void {
  const { socket } = response;
  response.shouldKeepAlive = false;
  response.once("finish", () => socket?.destroySoon());
}

/**
 * Waits for the first bytes to detect the protocol, then hands the socket on together with those
 * bytes.
 */
function sniff(socket: Socket, limits: HttpLimits, take: (second: boolean) => void): void {
  const late = setTimeout(() => socket.destroy(), limits.requestMsMax);
  let seen = Buffer.alloc(0);
  const onError = (): void => {
    socket.destroy();
  };
  const look = (): void => {
    const chunk: Buffer | null = socket.read();
    if (chunk === null) return;
    seen = Buffer.concat([seen, chunk]);
    const compared = Math.min(seen.length, preface.length);
    const second = seen.subarray(0, compared).equals(preface.subarray(0, compared));
    if (second && compared < preface.length) return;
    done();
    socket.unshift(seen);
    take(second);
  };
  const done = (): void => {
    clearTimeout(late);
    socket.off("readable", look);
    socket.off("error", onError);
    socket.off("close", done);
  };
  socket.on("readable", look);
  socket.on("error", onError);
  socket.on("close", done);
}

/**
 * Limits the number of connections. If there are too many, the oldest one without credentials is
 * closed, or else the oldest one with the read token, so that idle connections cannot block a
 * health check or an operator.
 */
class ConnectionLimiter {
  readonly #max: number;
  /**
   * Connections that are not authenticated, by client address, oldest first. (With TLS, a request
   * has a different socket object.)
   */
  readonly #unauthenticated = new Map<string, Socket>();
  readonly #readers = new Map<string, Socket>();
  #count = 0;

  constructor(max: number) {
    this.#max = max;
  }

  readonly take = (socket: Socket): void => {
    const peer = peerOf(socket);
    this.#count++;
    if (this.#count > this.#max) this.#closeOldest(socket);
    if (!socket.destroyed) this.#unauthenticated.set(peer, socket);
    socket.once("close", () => {
      this.#count--;
      for (const sockets of [this.#unauthenticated, this.#readers])
        if (sockets.get(peer) === socket) sockets.delete(peer);
    });
  };

  /** @param newcomer - Closed if all other connections belong to operators. */
  #closeOldest(newcomer: Socket): void {
    for (const sockets of [this.#unauthenticated, this.#readers])
      for (const [peer, oldest] of sockets) {
        sockets.delete(peer);
        oldest.destroy();
        return;
      }
    newcomer.destroy();
  }

  /** Records the access level of a connection after a request. */
  admit(from: Pick<Socket, "remoteAddress" | "remotePort">, access: Access): void {
    const peer = peerOf(from);
    const socket = this.#unauthenticated.get(peer) ?? this.#readers.get(peer);
    if (socket === undefined || !isKnown(access)) return;
    this.#unauthenticated.delete(peer);
    if (access === "reader") this.#readers.set(peer, socket);
    else this.#readers.delete(peer);
  }
}

function peerOf({ remoteAddress, remotePort }: Pick<Socket, "remoteAddress" | "remotePort">) {
  return `${remoteAddress} ${remotePort}`;
}

/** @returns a function to call when the port closes. @throws ADMIN_TLS_INVALID. */
function secure(server: Server, certificates: PortCertificates, limits: HttpLimits) {
  const tls = new NodeTlsPort({
    handshakeTimeout: limits.requestMsMax,
    ALPNProtocols: ["h2", "http/1.1"],
  });
  tls.secure(server);
  return certificates.attach("admin port", tls);
}

/**
 * Starts the server.
 * @throws SERVER_LISTEN_FAILED, ADMIN_TLS_INVALID.
 */
export async function openHttpServer(
  listener: HttpListener,
  address: HttpAddress,
  limits: HttpLimits = listenerLimits,
): Promise<HttpServer> {
  const limiter = new ConnectionLimiter(limits.connectionsMax);
  const limited: HttpListener = (request, response) => {
    const access = listener(request, response);
    limiter.admit(request.socket, access);
    return access;
  };
  const first = firstVersion(limited, limits);
  const second = secondVersion(limited, limits);
  const sockets = new Set<Socket>();
  // The handler for HTTP/1.1 connections. This server is also the listener, because its timeouts do
  // not work otherwise.
  const [takeFirst] = first.listeners("connection") as ((socket: Socket) => void)[];
  first.removeAllListeners("connection");
  first.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    sniff(socket, limits, (isSecond) => {
      if (isSecond) second.emit("connection", socket);
      else takeFirst?.call(first, socket);
    });
  });
  const detach = address.tls && (await secure(first, address.tls, limits));
  first.prependListener("connection", limiter.take);
  await listen(first, address).catch((error) => {
    detach?.();
    throw error;
  });
  return {
    port: (first.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        detach?.();
        first.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
}

function listen(server: Server, { host, port, name = "admin port" }: HttpAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const detail = `${name} ${port}: ${error.code ?? error.name}`;
      reject(new StrongroomError("SERVER_LISTEN_FAILED", detail, { cause: error }));
    });
    server.listen(host === "*" ? { port } : { host, port }, resolve);
  });
}
