/**
 * Accepts TLS clients, with the addon's sockets or with `node:tls`. If there are too many clients,
 * the socket is closed without a message, as in Redis, because a message would have to be
 * encrypted. See docs/decisions/0320-tls-in-the-addon.md.
 * @module
 */

import { readFileSync } from "node:fs";
import type { Server, Socket } from "node:net";
import nodeTls, {
  createServer as createTlsServer,
  type TLSSocket,
  type TlsOptions,
} from "node:tls";
import { StrongroomError } from "../../base/errors.ts";
import { parseCertificates } from "../../platform/net/expiry.ts";
import { checkServerFiles, sessionOptions } from "../../platform/net/server-files.ts";
import type { NativeSockets } from "../../platform/net/sockets.ts";
import { NativeTlsContext, type ServerTls } from "../../platform/net/tls-context.ts";
import type { RedisServer } from "../redis/server/server.ts";
import type { AcceptOptions, Acceptor } from "./accept.ts";
import { Handshake, handshakeEvents } from "./handshake.ts";

export const handshakeMsDefault = 10_000;
/** The usual size of a handshake's buffers in `node:tls`, which does not report them. */
const nodeHandshakeBytes = 64 * 1024;
/** Node would otherwise answer all waiting handshakes before it serves any other client. */
const startsPerTickMax = 4;

export type TlsSettings = Omit<TlsOptions, keyof ServerTls> &
  ServerTls & { readonly handshakeTimeout: number };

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
 * Reads the files and checks that they match each other. The caller zeroes `key` after use.
 * @throws SERVER_TLS_INVALID.
 */
export function tlsOptions(options: TlsFiles): TlsSettings {
  let key: Buffer | undefined;
  try {
    if (options.tlsCert === undefined || options.tlsKey === undefined)
      throw new TypeError("set both --tls-cert and --tls-key");
    key = readFileSync(options.tlsKey);
    const files = {
      cert: readFileSync(options.tlsCert),
      key,
      ...(options.tlsCa === undefined ? {} : { ca: readFileSync(options.tlsCa) }),
    };
    checkServerFiles(files);
    if (files.ca !== undefined) parseCertificates(files.ca);
    return {
      ...files,
      ...sessionOptions(files),
      requestCert: options.tlsCa !== undefined,
      rejectUnauthorized: options.tlsCa !== undefined,
      minVersion: nodeTls.DEFAULT_MIN_VERSION === "TLSv1.3" ? "TLSv1.3" : "TLSv1.2",
      allowHalfOpen: true,
      handshakeTimeout: options.handshakeMsMax ?? handshakeMsDefault,
    };
  } catch (error) {
    key?.fill(0);
    throw new StrongroomError("SERVER_TLS_INVALID", (error as Error).message, { cause: error });
  }
}

/** Performs the handshakes for all addresses of a TLS port. */
export class TlsListener {
  private readonly redis: RedisServer;
  private readonly acceptor: Acceptor;
  private readonly options: AcceptOptions;
  private readonly handshakeMsMax: number;
  /** Performs the handshakes of Node's sockets. It does not listen. */
  private shaking: Server;
  private context: NativeTlsContext | null;
  /** Its handshakes, by the socket of Node or of the addon. */
  private readonly handshakes = new Map<object, Handshake>();
  /** Handshakes of Node's sockets whose first bytes have arrived, oldest first. */
  private readonly starts: (() => void)[] = [];

  constructor(redis: RedisServer, acceptor: Acceptor, options: AcceptOptions, tls: TlsSettings) {
    this.redis = redis;
    this.acceptor = acceptor;
    this.options = options;
    this.handshakeMsMax = tls.handshakeTimeout;
    this.shaking = this.makeShaking(tls);
    this.context = NativeTlsContext.create(tls);
  }

  /** True if `beginNative` can be used. */
  get isNative(): boolean {
    return this.context !== null;
  }

  /**
   * The returned function switches to different certificates. Sockets that were accepted before
   * keep theirs, but their sessions can no longer be resumed.
   * @throws SERVER_TLS_INVALID.
   */
  prepare(tls: TlsSettings): () => void {
    const shaking = this.makeShaking(tls);
    const context = this.isNative ? NativeTlsContext.create(tls) : null;
    if (this.isNative && context === null)
      throw new StrongroomError("SERVER_TLS_INVALID", "OpenSSL does not accept the files");
    return () => {
      this.context?.dispose();
      this.context = context;
      this.shaking = shaking;
    };
  }

  private makeShaking(tls: TlsSettings): Server {
    const shaking = createTlsServer(tls, (socket) => {
      // Only this private field leads back to the accepted socket.
      const { _parent: accepted } = socket as TLSSocket & { _parent: Socket };
      this.handshakes.get(accepted)?.finish();
      this.handshakes.delete(accepted);
      socket.allowHalfOpen = true;
      socket.disableRenegotiation();
      this.acceptor.accept(socket, this.options);
    });
    // Node leaves the socket open after some errors.
    shaking.on("tlsClientError", (_, socket) => socket.destroy());
    return shaking;
  }

  /** Starts the handshake of a socket that Node has accepted. */
  begin(socket: Socket): void {
    socket.on("error", () => {});
    if (this.redis.isFull) {
      this.redis.refused();
      socket.destroy();
      return;
    }
    const handshake = new Handshake(this.redis.eviction, this.handshakeMsMax, () => {
      this.handshakes.delete(socket);
      socket.destroy();
    });
    this.handshakes.set(socket, handshake);
    socket.once("close", () => handshake.disconnect());
    const { shaking } = this;
    const start = (): void => {
      if (!socket.destroyed) shaking.emit("connection", socket);
    };
    socket.once("readable", () => {
      if (socket.readableLength === 0) return handshake.disconnect();
      handshake.count(nodeHandshakeBytes);
      if (this.starts.push(start) === 1) setImmediate(this.startSome);
    });
  }

  private readonly startSome = (): void => {
    for (const start of this.starts.splice(0, startsPerTickMax)) start();
    if (this.starts.length > 0) setImmediate(this.startSome);
  };

  /** Starts the handshake of a socket that the addon has accepted. */
  readonly beginNative = (sockets: NativeSockets, slot: number): void => {
    if (this.redis.isFull) {
      this.redis.refused();
      sockets.refuse(slot, "");
      return;
    }
    const handshake = new Handshake(this.redis.eviction, this.handshakeMsMax, () => {
      this.handshakes.delete(socket);
      socket.close(false);
    });
    const events = handshakeEvents(handshake, (established) => {
      this.handshakes.delete(established);
      this.acceptor.joinSecure(established);
    });
    const socket = sockets.join(slot, events);
    this.handshakes.set(socket, handshake);
    if (socket.secure(this.context as NativeTlsContext)) socket.watchReading(true);
    else handshake.disconnect();
  };

  /** Closes the sockets whose handshake is not complete. */
  destroy(): void {
    for (const handshake of this.handshakes.values()) handshake.disconnect();
    this.context?.dispose();
  }
}
