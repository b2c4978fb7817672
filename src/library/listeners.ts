/**
 * The sockets on which an embedded node serves Redis clients. All of them belong to one server.
 * @module
 */

import { resolve } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import { readOptions } from "../base/options.ts";
import { TurnQueue } from "../base/turn-queue.ts";
import { PortCertificates } from "../platform/net/port-certificates.ts";
import { givenPath } from "../platform/process/given-path.ts";
import { keepAliveTime } from "../platform/process/scheduler.ts";
import { listenOn, type Sockets } from "../servers/net/listen.ts";
import { finishClients } from "../servers/redis/server/clean-stop.ts";
import type { EmbeddedServer } from "./server.ts";

/** Specify either `path` or `port`. */
export interface ListenOptions {
  /** A Unix socket with mode 0600. It replaces the socket of a dead process. */
  readonly path?: string | undefined;
  /** A TCP port, or 0 to let the system choose a free one. */
  readonly port?: number | undefined;
  /** Default: 127.0.0.1. Clients on other machines are refused unless a password is set. */
  readonly host?: string | undefined;
  /**
   * The password of the `default` user, for all listeners. It is stored with the data, and has no
   * effect if a command has replaced it and it has not changed since it was last given.
   */
  readonly password?: string | undefined;
  /**
   * Paths of the PEM files for `port`. If `ca` is set, clients need a certificate issued by that
   * CA.
   */
  readonly tls?: { readonly cert: string; readonly key: string; readonly ca?: string } | undefined;
}

export interface Listener {
  /** Closes the socket and the connections of its clients. The database stays open. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface UnixListener extends Listener {
  /** Absolute. */
  readonly path: string;
}

export interface TcpListener extends Listener {
  readonly host: string;
  readonly port: number;
  /** `redis://HOST:PORT`, or `rediss://…` with TLS. It does not contain the password. */
  readonly url: string;
}

/** Maximum length of a Unix socket path on Linux and macOS. Node may truncate a longer one. */
const pathBytesMax = process.platform === "linux" ? 107 : 103;

const absolute = (path: string, name: string): string => resolve(givenPath(path, name));

const isText = (value: unknown): boolean => typeof value === "string" && value !== "";

function problemOf({ path, port, host, password, tls }: ListenOptions): string | null {
  if ((path === undefined) === (port === undefined)) return "listen needs either path or port";
  for (const [name, value] of Object.entries({ path, host, password }))
    if (value !== undefined && !isText(value)) return `${name} must be a non-empty string`;
  if (path !== undefined) {
    if (host !== undefined || tls !== undefined) return "host and tls need port instead of path";
    const fits = Buffer.byteLength(absolute(path, "path")) <= pathBytesMax;
    return fits ? null : `the absolute path of a socket must be at most ${pathBytesMax} bytes long`;
  }
  if (!Number.isInteger(port) || Number(port) < 0 || Number(port) > 65535)
    return "port must be an integer from 0 to 65535";
  if (tls === undefined) return null;
  const { cert, key, ca } = tls;
  const files = [cert, key, ...(ca === undefined ? [] : [ca])];
  // File errors include the path, so key material must not be passed in place of a path.
  const isPath = (file: string): boolean => isText(file) && !file.includes("\n");
  return files.every(isPath)
    ? null
    : "tls takes the paths of PEM files as cert, key and optionally ca";
}

function socketsOf({ path, port = 0, host = "127.0.0.1", tls }: ListenOptions): Sockets {
  if (path !== undefined) return { unixSocket: path };
  if (tls === undefined) return { bind: [host], port };
  return { bind: [host], tlsPort: port, certificates: new PortCertificates(tls) };
}

/** Validates the options, and resolves their paths. @throws CONFIG_INVALID. */
export function checkedListenOptions(given: ListenOptions): ListenOptions {
  const read = readOptions("listen", given, ["path", "port", "host", "password", "tls"]);
  if (read.tls !== undefined) read.tls = readOptions("tls", read.tls, ["cert", "key", "ca"]);
  const options: ListenOptions = read;
  const problem = problemOf(options);
  if (problem !== null) throw new StrongroomError("CONFIG_INVALID", problem);
  const { path, tls } = options;
  if (path !== undefined) return { ...options, path: absolute(path, "path") };
  if (tls === undefined) return options;
  const authority = tls.ca === undefined ? {} : { ca: absolute(tls.ca, "tls.ca") };
  return {
    ...options,
    tls: { cert: absolute(tls.cert, "tls.cert"), key: absolute(tls.key, "tls.key"), ...authority },
  };
}

export class Listeners {
  private readonly server: EmbeddedServer;
  private readonly open = new Set<UnixListener | TcpListener>();
  private readonly turns = new TurnQueue();
  private passwordDigest: Buffer | null = null;
  private isClosed = false;

  constructor(server: EmbeddedServer) {
    this.server = server;
  }

  /**
   * @param options - A result of `checkedListenOptions`.
   * @throws CONFIG_INVALID, NODE_STOPPING, SERVER_LISTEN_FAILED, SERVER_TLS_INVALID.
   */
  async listen(options: ListenOptions): Promise<UnixListener | TcpListener> {
    if (this.isClosed) throw new StrongroomError("NODE_STOPPING");
    return this.turns.run(async () => {
      if (options.password !== undefined) await this.require(options.password);
      const {
        addresses,
        port,
        close: stop,
      } = await listenOn(this.server.redis, socketsOf(options));
      let closing: Promise<void> | null = null;
      const close = (): Promise<void> => {
        closing ??= stop().then(() => {
          this.open.delete(listener);
          this.show();
        });
        return closing;
      };
      const [address] = addresses;
      const url = `${options.tls === undefined ? "redis" : "rediss"}://${address}`;
      const host = address.replace(/:\d+$|[[\]]/g, "");
      const place = options.path === undefined ? { host, port, url } : { path: address };
      const listener = { ...place, close, [Symbol.asyncDispose]: close };
      this.open.add(listener);
      this.show();
      return listener;
    });
  }

  /** CONFIG GET and INFO report the oldest open listener of each kind. */
  private show(): void {
    const { settings } = this.server.redis;
    const tcp = [...this.open].filter((one) => "url" in one);
    const portOf = (scheme: string) => tcp.find(({ url }) => url.startsWith(scheme))?.port ?? 0;
    settings.showSocket("port", String(portOf("redis:")));
    settings.showSocket("tls-port", String(portOf("rediss:")));
    settings.showSocket("bind", [...new Set(tcp.map(({ host }) => host))].join(" "));
    settings.showSocket("unixsocket", [...this.open].find((one) => "path" in one)?.path ?? "");
  }

  private async require(password: string): Promise<void> {
    const digest = this.server.redis.host.sha256(Buffer.from(password));
    if (this.open.size > 0 && this.passwordDigest?.equals(digest) !== true)
      throw new StrongroomError(
        "CONFIG_INVALID",
        "all listeners share one password: give it to the first one, or use setUser",
      );
    if (this.open.size === 0) await this.server.settle({ password: digest.toString("hex") });
    this.passwordDigest = digest;
  }

  /** Also closes the listeners that are being opened. */
  close(): Promise<void> {
    this.isClosed = true;
    return this.turns.run(async () => {
      if (this.open.size > 0) await finishClients(this.server.redis, keepAliveTime);
      await Promise.all([...this.open].map((listener) => listener.close()));
    });
  }
}
