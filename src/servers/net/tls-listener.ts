/**
 * Accepts TLS clients. Hazard: a client holds a descriptor from the start, but becomes a connection
 * only after the handshake. Handshakes therefore count as clients and must finish within a few
 * seconds. If there are too many clients, the socket is closed without a message, as in Redis,
 * because a message would have to be encrypted.
 * @module
 */

import { readFileSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import {
  createSecureContext,
  createServer as createTlsServer,
  type TLSSocket,
  type TlsOptions,
} from "node:tls";
import { StrongroomError } from "../../base/errors.ts";
import { parseCertificates } from "../../platform/net/expiry.ts";
import type { RedisServer } from "../redis/server/server.ts";

export const handshakeMsDefault = 10_000;

export interface TlsFiles {
  /** Paths of PEM files. */
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  /** If set, clients need a certificate from this authority. */
  readonly tlsCa?: string;
  /** Maximum duration of a handshake in ms. Default 10 s. */
  readonly handshakeMsMax?: number;
}

/**
 * Reads the files and checks that they match each other.
 * @throws SERVER_TLS_INVALID.
 */
export function tlsOptions(options: TlsFiles): TlsOptions {
  try {
    if (options.tlsCert === undefined || options.tlsKey === undefined)
      throw new TypeError("set both --tls-cert and --tls-key");
    const files = {
      cert: readFileSync(options.tlsCert),
      key: readFileSync(options.tlsKey),
      ...(options.tlsCa === undefined ? {} : { ca: readFileSync(options.tlsCa) }),
    };
    createSecureContext(files);
    if (files.ca !== undefined) parseCertificates(files.ca);
    return {
      ...files,
      requestCert: options.tlsCa !== undefined,
      rejectUnauthorized: options.tlsCa !== undefined,
      minVersion: "TLSv1.2",
      allowHalfOpen: true,
      handshakeTimeout: options.handshakeMsMax ?? handshakeMsDefault,
    };
  } catch (error) {
    throw new StrongroomError("SERVER_TLS_INVALID", (error as Error).message, { cause: error });
  }
}

export class TlsListener {
  /** Accepts TCP connections. A second server, which does not listen, performs the handshakes. */
  readonly server: Server;
  private readonly redis: RedisServer;
  private readonly accept: (socket: TLSSocket) => void;
  private shaking: Server;
  /** All open sockets, during and after the handshake. */
  private readonly sockets = new Set<Socket>();

  /** @param accept - Called after a successful handshake. */
  constructor(redis: RedisServer, tls: TlsOptions, accept: (socket: TLSSocket) => void) {
    this.redis = redis;
    this.accept = accept;
    this.shaking = this.makeShaking(tls);
    this.server = createServer({ allowHalfOpen: true }, (socket) => this.begin(socket));
  }

  /** Switches to different certificates for new connections. */
  renew(tls: TlsOptions): void {
    this.shaking = this.makeShaking(tls);
  }

  private makeShaking(tls: TlsOptions): Server {
    const { redis } = this;
    const shaking = createTlsServer(tls, (socket) => {
      redis.handshakes--;
      socket.once("close", () => {
        redis.handshakes++;
      });
      this.accept(socket);
    });
    // After a timeout Node reports the error but leaves the socket open.
    shaking.on("tlsClientError", (_, socket) => socket.destroy());
    return shaking;
  }

  /** Counts the socket until its "close" event, as a handshake or as a client. */
  private begin(socket: Socket): void {
    socket.on("error", () => {});
    if (this.redis.isFull) {
      this.redis.refused();
      socket.destroy();
      return;
    }
    this.redis.handshakes++;
    this.sockets.add(socket);
    socket.once("close", () => {
      this.redis.handshakes--;
      this.sockets.delete(socket);
    });
    this.shaking.emit("connection", socket);
  }

  /** Closes all remaining sockets. */
  destroy(): void {
    for (const socket of this.sockets) socket.destroy();
  }
}
