/**
 * The listening sockets of the SQS port, with and without TLS. Hazard: clients could exhaust memory
 * with requests, or hold connections without using them. Connections, bodies and request times are
 * therefore limited, and a connection handles one request at a time.
 * @module
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import type { TlsOptions } from "node:tls";
import { isLoopback, parseBind } from "../../base/address.ts";
import { outputGate } from "../../base/output-gate.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { SqsError } from "../sqs/errors.ts";
import { freeBytesMax, MemoryLimiter } from "../sqs/memory-limiter.ts";
import { Exchange, type SqsReply, type SqsRequest } from "../sqs/protocol/http.ts";
import type { SqsService } from "../sqs/service/service.ts";
import { listenAt } from "./listen.ts";
import { type TlsFiles, tlsOptions } from "./tls-listener.ts";

/** A message can be up to 1 MiB, and JSON may encode a byte as six characters. */
const bodyBytesMax = 7 << 20;
/** The memory limit for large request bodies from one address with one access key. */
const requestBytesMax = 16 << 20;
/**
 * A rejected body is read up to this length, because most clients read no reply until they have
 * sent it all.
 */
const skippedBytesMax = 64 << 20;
/** The timeout for an idle socket. A receive can wait for up to 20 seconds. */
const idleMsMax = 75_000;
/**
 * A request costs as much as dozens of Redis commands, so only this many start in one event loop
 * iteration. Otherwise every Redis command would wait for the requests of all SQS clients.
 */
const turnRequestsMax = 4;
/** At shutdown, requests in flight have this long to complete. */
const drainMsMax = 1000;

const limits = {
  headersTimeout: 10_000,
  requestTimeout: 60_000,
  connectionsCheckingInterval: 2000,
  // Longer than the SDKs' idle timeout, so that the client is the one to close a connection.
  keepAliveTimeout: idleMsMax,
  requireHostHeader: false,
} as const;

interface SqsSockets extends TlsFiles {
  /** Addresses to listen on, as in redis.conf. */
  readonly bind: readonly string[];
  /** With port 0, the system chooses a port. Without a port, the server does not listen. */
  readonly port?: number;
  readonly tlsPort?: number;
  /** `SCHEME://HOST` for queue URLs. By default, it is taken from the request. */
  readonly origin?: string | undefined;
  readonly region: string;
  readonly connectionsMax: number;
  /** True while only clients on this machine may connect without an access key. */
  isProtected(): boolean;
}

type Head = Omit<SqsRequest, "body">;

const tooLarge = (): SqsError =>
  new SqsError("RequestEntityTooLarge", `The request is longer than ${bodyBytesMax} bytes.`);

export class SqsListener {
  /** The first port; 0 if there is none. */
  port = 0;
  private readonly service: SqsService;
  private readonly options: SqsSockets;
  private readonly servers: Server[] = [];
  private readonly secure: TlsServer[] = [];
  /** All open sockets, oldest first. */
  private readonly sockets = new Set<Socket>();
  /** The last request of each socket. */
  private readonly last = new WeakMap<Socket, { exchange: Exchange; isAnswered: boolean }>();
  /** Complete requests that are waiting to start. */
  private readonly ready: (() => Promise<void>)[] = [];
  private readonly limiter = new MemoryLimiter(requestBytesMax);

  private constructor(service: SqsService, options: SqsSockets) {
    this.service = service;
    this.options = options;
  }

  /** @throws SERVER_LISTEN_FAILED, SERVER_TLS_INVALID. No socket stays open then. */
  static async open(service: SqsService, options: SqsSockets): Promise<SqsListener> {
    const { port, tlsPort } = options;
    const listener = new SqsListener(service, options);
    try {
      const tls = tlsPort === undefined ? null : tlsOptions(options);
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

  private async listen(address: string, port: number, tls: TlsOptions | null): Promise<void> {
    const scheme = tls === null ? "http" : "https";
    const begin = (request: IncomingMessage, response: ServerResponse): void =>
      this.begin(scheme, request, response);
    const secure = tls && createTlsServer({ ...tls, ...limits }, begin);
    const server = secure ?? createServer(limits, begin);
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
    if (secure !== null) this.secure.push(secure);
  }

  /**
   * Reads the TLS files again. The returned function applies them to new connections.
   * @throws SERVER_TLS_INVALID.
   */
  prepareTls(files: TlsFiles): () => void {
    const tls = this.secure.length === 0 ? {} : tlsOptions(files);
    return () => {
      for (const server of this.secure) server.setSecureContext(tls);
    };
  }

  private headOf(
    scheme: string,
    { method = "", url = "/", headers, socket }: IncomingMessage,
  ): Head {
    const { origin, region } = this.options;
    const { remoteAddress: from = "", remotePort: port = 0 } = socket;
    const isHost = /^[\w.:[\]-]{1,261}$/.test(headers.host ?? "");
    return {
      method,
      url,
      headers: headers as SqsRequest["headers"],
      from,
      port,
      origin: origin ?? `${scheme}://${isHost ? headers.host : `localhost:${socket.localPort}`}`,
      region,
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
    const head = this.headOf(scheme, request);
    const reply = ({ status, headers, body }: SqsReply): void => {
      present.isAnswered = true;
      const bytes = typeof body === "string" ? Buffer.byteLength(body) : body.length;
      outputGate.assertOpen();
      response.writeHead(status, { ...headers, "content-length": bytes }).end(body);
    };
    this.readBody(request, head, exchange, (body) => {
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
   * Reads a request to its end. A long request first needs an access key, and then free memory.
   * @param done - Receives the body, or the reply that rejects it.
   */
  private readBody(
    request: IncomingMessage,
    head: Head,
    exchange: Exchange,
    done: (body: Buffer | SqsReply) => void,
  ): void {
    const stated = Number(head.headers["content-length"] ?? bodyBytesMax);
    const chunks: Buffer[] = [];
    let bytes = 0;
    let refusal: SqsReply | null = null;
    /** Resolves when a long request may continue. The rest of it may arrive before then. */
    let admitted: Promise<void> | null = null;
    const admit = async (): Promise<void> => {
      request.pause();
      const key = refusal ?? (await this.service.screen(head));
      if (typeof key !== "string") refusal = key;
      else
        await new Promise<void>((go) =>
          this.limiter.take(`${head.from} ${key}`, stated, exchange, go),
        );
      request.resume();
    };
    const cut = (): void => {
      request.removeAllListeners("data").removeAllListeners("end");
      const reply = this.service.refuse(head.headers, tooLarge());
      done({ ...reply, headers: { ...reply.headers, connection: "close" } });
    };
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > skippedBytesMax) return cut();
      if (Math.max(bytes, stated) > bodyBytesMax)
        refusal ??= this.service.refuse(head.headers, tooLarge());
      if (refusal === null) chunks.push(chunk);
      if (bytes > freeBytesMax) admitted ??= admit();
    });
    const end = (): void =>
      done(refusal ?? (chunks.length === 1 ? chunks[0] : Buffer.concat(chunks)));
    request.on("end", () => (admitted === null ? end() : void admitted.then(end)));
    if (stated > skippedBytesMax) cut();
  }

  /** Stops listening, lets waiting receives return, and closes all connections. */
  async close(): Promise<void> {
    const closed = this.servers
      .splice(0)
      .map((server) => new Promise((done) => server.close(done)));
    this.service.endWaits();
    await withTimeout(keepAliveScheduler, drainMsMax, Promise.all(closed), () => {
      for (const socket of this.sockets) socket.destroy();
      return Promise.all(closed);
    });
  }
}
