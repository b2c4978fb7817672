/**
 * The listening sockets of the SQS port, with and without TLS. Hazard: clients could exhaust memory
 * with requests, or hold connections without using them. Connections, bodies and request times are
 * therefore limited, and a connection handles one request at a time.
 * @module
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { isLoopback, parseBind } from "../../base/address.ts";
import { assert } from "../../base/assert.ts";
import { outputGate } from "../../base/output-gate.ts";
import { withTimeout } from "../../base/timeout.ts";
import { NodeTlsPort } from "../../platform/net/node-tls-port.ts";
import type { PortCertificates } from "../../platform/net/port-certificates.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { Exchange, type SqsReply, type SqsRequest } from "../sqs/protocol/http.ts";
import type { SqsService } from "../sqs/service/service.ts";
import { listenAt } from "./listen.ts";
import { BodyReader, type Head } from "./sqs-body.ts";
import { handshakeMsDefault } from "./tls-listener.ts";

/** The timeout for an idle socket. A receive can wait for up to 20 seconds. */
const idleMsMax = 75_000;
/**
 * A request costs as much as dozens of Redis commands, so only this many start in one event loop
 * iteration. Otherwise every Redis command would wait for the requests of all SQS clients.
 */
const turnRequestsMax = 4;
/** At shutdown, clients have this long to read their replies. */
const drainMsMax = 2000;

const limits = {
  headersTimeout: 10_000,
  requestTimeout: 60_000,
  connectionsCheckingInterval: 2000,
  // Longer than the SDKs' idle timeout, so that idle connections are closed by the client.
  keepAliveTimeout: idleMsMax,
  requireHostHeader: false,
} as const;

interface SqsSockets {
  /** Addresses to listen on, as in redis.conf. */
  readonly bind: readonly string[];
  /** With port 0, the system chooses a port. Without a port, the server does not listen. */
  readonly port?: number;
  readonly tlsPort?: number;
  /** Needed for `tlsPort`. */
  readonly certificates?: PortCertificates | undefined;
  /** `SCHEME://HOST` for queue URLs. By default, it is taken from the request. */
  readonly origin?: string | undefined;
  readonly region: string;
  readonly account: string;
  readonly connectionsMax: number;
  /** True while only clients on this machine may connect without an access key. */
  isProtected(): boolean;
}

export class SqsListener {
  /** The first port, or 0 if there is none. */
  port = 0;
  private readonly service: SqsService;
  private readonly options: SqsSockets;
  private readonly servers: Server[] = [];
  private detach = (): void => {};
  /** All open sockets, oldest first. */
  private readonly sockets = new Set<Socket>();
  /** The last request of each socket. */
  private readonly last = new WeakMap<Socket, { exchange: Exchange; isAnswered: boolean }>();
  /** The connections on which a request has succeeded, so their clients are authenticated. */
  private readonly verified = new WeakSet<Socket>();
  /** Complete requests that are waiting to start. */
  private readonly ready: (() => Promise<void>)[] = [];
  /** Each reader has its own memory, so unauthenticated uploads cannot delay known clients. */
  private readonly bodies: Readonly<Record<"verified" | "unverified", BodyReader>>;

  private constructor(service: SqsService, options: SqsSockets) {
    this.service = service;
    this.options = options;
    this.bodies = { verified: new BodyReader(service), unverified: new BodyReader(service) };
  }

  /** @throws SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. In that case no socket is left open. */
  static async open(service: SqsService, options: SqsSockets): Promise<SqsListener> {
    const { port, tlsPort } = options;
    const listener = new SqsListener(service, options);
    try {
      const tls = tlsPort === undefined ? null : await listener.openTls();
      for (const address of options.bind) {
        if (port !== undefined) await listener.listen(address, port, null);
        if (tlsPort !== undefined) await listener.listen(address, tlsPort, tls);
      }
    } catch (error) {
      await listener.close();
      throw error;
    }
    return listener;
  }

  get connections(): number {
    return this.sockets.size;
  }

  private async listen(address: string, port: number, tls: NodeTlsPort | null): Promise<void> {
    const scheme = tls === null ? "http" : "https";
    const begin = (request: IncomingMessage, response: ServerResponse): void =>
      this.begin(scheme, request, response);
    const server = createServer(limits, begin);
    tls?.secure(server);
    server.timeout = idleMsMax;
    server.on("connection", (socket: Socket) => {
      if (this.sockets.size >= this.options.connectionsMax) return void socket.destroy();
      this.sockets.add(socket);
      socket.once("close", () => this.sockets.delete(socket));
    });
    const bound = await listenAt(server, parseBind(address), port);
    if (bound === null) return;
    this.port ||= bound.port;
    this.servers.push(server);
  }

  private async openTls(): Promise<NodeTlsPort> {
    const { certificates } = this.options;
    assert(certificates !== undefined);
    const tls = new NodeTlsPort({
      handshakeTimeout: handshakeMsDefault,
      ALPNProtocols: ["http/1.1"],
    });
    this.detach = await certificates.attach("SQS port", tls);
    return tls;
  }

  private headOf(
    scheme: string,
    { method = "", url = "/", headers, socket }: IncomingMessage,
  ): Head {
    const { origin, region, account } = this.options;
    const { remoteAddress: from = "", remotePort: port = 0 } = socket;
    const isHost = /^[\w.:[\]-]{1,261}$/.test(headers.host ?? "");
    // Any client can send this header, so it is trusted only if a proxy is expected to terminate
    // TLS.
    const hasProxy = origin?.startsWith("https:") === true;
    const isProxied = hasProxy && /^https\b/i.test(String(headers["x-forwarded-proto"]));
    return {
      method,
      url,
      headers: headers as SqsRequest["headers"],
      from,
      port,
      origin: origin ?? `${scheme}://${isHost ? headers.host : `localhost:${socket.localPort}`}`,
      region,
      account,
      isSecure: scheme === "https" || isProxied,
      isOpen: this.service.isOpen && (isLoopback(from) || !this.options.isProtected()),
    };
  }

  private begin(scheme: string, request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const last = this.last.get(socket);
    // No SDK sends a request before the previous reply has arrived, but Node would accept any
    // number.
    if (last?.isAnswered === false) return void socket.destroy();
    if (last === undefined) socket.once("close", () => this.last.get(socket)?.exchange.close());
    last?.exchange.close();
    const exchange = new Exchange();
    const present = { exchange, isAnswered: false };
    this.last.set(socket, present);
    response.on("close", exchange.close);
    // The body is no longer needed once there is a reply, even if the client never reads it.
    const reservation = new Exchange();
    exchange.onClose(reservation.close);
    const head = this.headOf(scheme, request);
    const reply = ({ status, headers, body }: SqsReply): void => {
      present.isAnswered = true;
      reservation.close();
      if (status === 200) this.verified.add(socket);
      const bytes = typeof body === "string" ? Buffer.byteLength(body) : body.length;
      outputGate.assertOpen();
      if (this.servers.length === 0) response.setHeader("connection", "close");
      response.writeHead(status, { ...headers, "content-length": bytes }).end(body);
    };
    const reader = this.verified.has(socket) ? this.bodies.verified : this.bodies.unverified;
    reader.read(request, head, reservation, (body) => {
      if (!Buffer.isBuffer(body)) return reply(body);
      const count = this.ready.push(async () => {
        const answer = await this.service.answer({ ...head, body }, exchange);
        if (!exchange.isClosed) reply(answer);
      });
      if (count === 1) setImmediate(this.startSome);
    });
  }

  private readonly startSome = (): void => {
    for (const start of this.ready.splice(0, turnRequestsMax)) void start();
    if (this.ready.length > 0) setImmediate(this.startSome);
  };

  /**
   * Stops listening, and closes each connection after its reply.
   * @param answered - See `SqsService.drain`. The time for slow clients begins only afterwards,
   *   because a receive that is cut off has hidden messages that nobody gets.
   */
  async close(answered?: Promise<void>): Promise<void> {
    this.detach();
    const closed = this.servers
      .splice(0)
      .map((server) => new Promise((done) => server.close(done)));
    await answered;
    await withTimeout(keepAliveScheduler, drainMsMax, Promise.all(closed), () => {
      for (const socket of this.sockets) socket.destroy();
      return Promise.all(closed);
    });
  }
}
