/**
 * The listening sockets of the Redis port: TCP, TLS and Unix socket.
 * @module
 */

import { lookup } from "node:dns/promises";
import { chmodSync } from "node:fs";
import {
  type AddressInfo,
  createServer,
  isIP,
  type Server,
  type ListenOptions as SocketAddress,
} from "node:net";
import type { Audit } from "../../audit/event.ts";
import { type BindAddress, parseBind } from "../../base/address.ts";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { PortCertificates } from "../../platform/net/port-certificates.ts";
import { type NativeSocket, nativeSockets } from "../../platform/net/sockets.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { ServerOptions } from "../redis/config/options.ts";
import type { ClusterServices } from "../redis/context.ts";
import { finishClients } from "../redis/server/clean-stop.ts";
import { RedisServer } from "../redis/server/server.ts";
import { type AcceptOptions, Acceptor } from "./accept.ts";
import { nodeHost } from "./host.ts";
import { TlsListener } from "./tls-listener.ts";
import { UnixPath } from "./unix-path.ts";

/** With port 0, the system chooses a port. Without a port, the server does not listen. */
export interface Sockets {
  readonly port?: number;
  /** Addresses to listen on, as in redis.conf. */
  readonly bind?: readonly string[];
  readonly unixSocket?: string;
  readonly tlsPort?: number;
  /** Needed for `tlsPort`. CONFIG SET changes them for all ports that share them. */
  readonly certificates?: PortCertificates | undefined;
  /** Maximum duration of a TLS handshake in ms. Default 10 s. */
  readonly handshakeMsMax?: number;
  /** Use Node's sockets, even if the addon is available. */
  readonly nodeSockets?: boolean;
}

/** Options from the flags of `serve`. */
export interface ListenOptions extends Sockets {
  readonly settings?: Omit<ServerOptions, "port" | "bind" | "unixsocket">;
  /** Called before the first client can connect. */
  readonly configure?: (redis: RedisServer) => void;
  readonly engine: Engine;
  readonly cluster?: ClusterServices | null;
  /** If set, the sockets serve as the sentinel port for this server. */
  readonly dataServer?: RedisServer;
  readonly commands: readonly CommandSpec[];
  /** Receives unexpected errors from commands, which are bugs. */
  readonly report: (error: unknown) => void;
  /** Called when the server closes a connection because of a limit. */
  readonly disconnected?: (address: string, reason: string) => void;
  readonly audit?: Audit | undefined;
  /** If true, successful logins are also recorded. */
  readonly auditLogins?: boolean;
}

export interface Listening {
  readonly redis: RedisServer;
  /** Addresses for clients, such as "127.0.0.1:6380". */
  readonly addresses: readonly string[];
  /** Port of the first TCP listener, or 0 if there is none. */
  readonly port: number;
  /** Stops listening, and closes each connection after its replies. `close` must follow. */
  drain(): Promise<void>;
  /** Stops listening and closes all connections. */
  close(): Promise<void>;
}

const backlog = 511;
const bindDefault = ["127.0.0.1"];

async function listen(server: Server, where: SocketAddress): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    // In a worker of `node:cluster`, Node would share the socket with the other workers.
    server.listen({ ...where, backlog, exclusive: true }, resolve);
  }).catch((error: Error) => {
    throw new StrongroomError("SERVER_LISTEN_FAILED", error.message, { cause: error });
  });
  // A failed accept, for example when descriptors run out, affects only that connection.
  server.on("error", () => {});
}

async function addressOf({ host, family }: BindAddress): Promise<string> {
  if (isIP(host) !== 0) return host;
  if (host === "") throw new StrongroomError("SERVER_LISTEN_FAILED", "an address is empty");
  const found = await lookup(host, { family }).catch((error: Error) => {
    throw new StrongroomError("SERVER_LISTEN_FAILED", error.message, { cause: error });
  });
  return found.address;
}

/** True if Redis would also continue without the address. */
function isSkipped({ optional }: BindAddress, error: unknown): boolean {
  const { code } = (error as Error).cause as NodeJS.ErrnoException;
  return code === "EAFNOSUPPORT" || (optional && code === "EADDRNOTAVAIL");
}

/**
 * @returns null if the address is optional and the machine does not have it.
 * @throws SERVER_LISTEN_FAILED.
 */
export async function listenAt(
  server: Server,
  where: BindAddress,
  port: number,
): Promise<{ host: string; port: number } | null> {
  const host = await addressOf(where);
  try {
    await listen(server, { host, port, ipv6Only: where.family === 6 });
  } catch (error) {
    if (isSkipped(where, error)) return null;
    throw error;
  }
  return { host, port: (server.address() as AddressInfo).port };
}

class Listeners {
  private readonly servers: Server[] = [];
  private readonly closing: Promise<void>[] = [];
  /** The addon's listening sockets. */
  private readonly native: NativeSocket[] = [];
  private secure: TlsListener | null = null;
  private detach = (): void => {};
  private readonly files: UnixPath[] = [];
  readonly addresses: string[] = [];
  port = 0;
  private readonly redis: RedisServer;
  private readonly acceptor: Acceptor;

  constructor(redis: RedisServer, { nodeSockets }: Sockets) {
    this.redis = redis;
    this.acceptor = new Acceptor(redis, nodeSockets === true ? null : nativeSockets());
  }

  /** @param unixPath - The Unix socket path, or "" for TCP. */
  private accepting(unixPath: string): AcceptOptions {
    return { unixPath, keepAliveSeconds: () => Number(this.redis.settings.get("tcp-keepalive")) };
  }

  async tcp(where: BindAddress, port: number): Promise<void> {
    const options = this.accepting("");
    const server = this.plain(options);
    if (await this.listens(server, where, port)) this.takeOver(server, options);
  }

  async tls(where: BindAddress, port: number, secure: TlsListener): Promise<void> {
    const server = createServer({ noDelay: true }, (socket) => secure.begin(socket));
    if ((await this.listens(server, where, port)) && secure.isNative)
      this.takeOver(server, this.accepting(""), secure);
  }

  /** @returns false if the address is optional and the machine does not have it. */
  private async listens(server: Server, where: BindAddress, port: number): Promise<boolean> {
    const bound = await listenAt(server, where, port);
    if (bound !== null) this.add(server, bound.host, bound.port);
    return bound !== null;
  }

  private async openTls({ certificates, handshakeMsMax }: Sockets): Promise<void> {
    assert(certificates !== undefined);
    const name = this.redis.dataServer === null ? "client port" : "sentinel port";
    this.secure = new TlsListener(this.redis, this.acceptor, this.accepting(""), handshakeMsMax);
    this.detach = await certificates.attach(name, this.secure);
  }

  async unix(path: string): Promise<void> {
    const file = new UnixPath(path);
    await file.clear();
    const options = this.accepting(path);
    const server = this.plain(options);
    await listen(server, { path: file.made });
    this.servers.push(server);
    file.settle();
    this.files.push(file);
    chmodSync(path, Number.parseInt(this.redis.settings.get("unixsocketperm") ?? "600", 8));
    this.addresses.push(path);
    this.takeOver(server, options);
  }

  private plain(options: AcceptOptions): Server {
    return createServer({ pauseOnConnect: true, allowHalfOpen: true, noDelay: true }, (socket) =>
      this.acceptor.accept(socket, options),
    );
  }

  private takeOver(server: Server, options: AcceptOptions, secure?: TlsListener): void {
    const native = this.acceptor.takeOver(server, options, secure?.beginNative);
    if (native === null) return;
    this.native.push(native);
    // Closes Node's descriptor. The addon's duplicate keeps listening.
    server.close();
  }

  private add(server: Server, host: string, port: number): void {
    if (this.port === 0) this.port = port;
    this.servers.push(server);
    this.addresses.push(host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`);
  }

  /** Opens the sockets. If one fails, closes the ones that are already open. */
  async open(options: Sockets): Promise<void> {
    try {
      if (options.tlsPort !== undefined) await this.openTls(options);
      for (const address of (options.bind ?? bindDefault).map(parseBind)) {
        if (options.port !== undefined) await this.tcp(address, options.port);
        if (this.secure !== null) await this.tls(address, options.tlsPort as number, this.secure);
      }
      if (options.unixSocket !== undefined) await this.unix(options.unixSocket);
      if (this.addresses.length === 0)
        throw new StrongroomError("SERVER_LISTEN_FAILED", "this machine has none of the addresses");
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  stopListening(): void {
    for (const file of this.files.splice(0)) file.remove();
    for (const socket of this.native.splice(0)) socket.close(false);
    for (const server of this.servers.splice(0))
      this.closing.push(new Promise((resolve) => server.close(() => resolve())));
  }

  async close(): Promise<void> {
    this.stopListening();
    this.acceptor.closeConnections();
    this.detach();
    this.secure?.destroy();
    await Promise.all(this.closing);
  }
}

/**
 * Opens the listeners. If one fails, closes the ones that are already open.
 * @throws StrongroomError SERVER_LISTEN_FAILED, SERVER_TLS_INVALID.
 */
export async function serveRedis(options: ListenOptions): Promise<Listening> {
  const bind = options.bind ?? bindDefault;
  const redis = new RedisServer({
    engine: options.engine,
    cluster: options.cluster ?? null,
    dataServer: options.dataServer,
    host: nodeHost(options.report, options.disconnected),
    commands: options.commands,
    audit: options.audit,
    auditLogins: options.auditLogins,
    settings: {
      ...options.settings,
      certificates: options.certificates,
      hasTlsPort: options.tlsPort !== undefined,
      port: options.port ?? 0,
      bind: bind.join(" "),
      unixsocket: options.unixSocket ?? "",
      "tls-port": options.tlsPort ?? 0,
    },
  });
  const listeners = new Listeners(redis, options);
  try {
    options.configure?.(redis);
    await listeners.open(options);
  } catch (error) {
    redis.close();
    throw error;
  }
  const close = (): Promise<void> => {
    const closed = listeners.close();
    redis.close();
    return closed;
  };
  const drain = (): Promise<void> => {
    listeners.stopListening();
    return finishClients(redis, keepAliveTime);
  };
  const { addresses, port } = listeners;
  return { redis, addresses, port, drain, close };
}

/**
 * Opens more sockets for a running server. `close` closes only their connections.
 * @throws StrongroomError SERVER_LISTEN_FAILED, SERVER_TLS_INVALID.
 */
export async function listenOn(
  redis: RedisServer,
  options: Sockets,
): Promise<Pick<Listening, "addresses" | "port" | "close">> {
  const listeners = new Listeners(redis, options);
  await listeners.open(options);
  return { addresses: listeners.addresses, port: listeners.port, close: () => listeners.close() };
}
