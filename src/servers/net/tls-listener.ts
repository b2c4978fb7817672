/**
 * Accepts TLS clients, with the addon's sockets or with `node:tls`. If there are too many clients,
 * the socket is closed without a message, as in Redis, because a message would have to be
 * encrypted. See docs/design/encryption.md#tls.
 * @module
 */

import type { Socket } from "node:net";
import { NodeTlsPort } from "../../platform/net/node-tls-port.ts";
import type { TlsPort, TrustCheck } from "../../platform/net/port-certificates.ts";
import type { NativeSockets } from "../../platform/net/sockets.ts";
import { NativeTlsContext } from "../../platform/net/tls-context.ts";
import type { ServerTls } from "../../platform/net/tls-policy.ts";
import type { RedisServer } from "../redis/server/server.ts";
import type { AcceptOptions, Acceptor } from "./accept.ts";
import { Handshake, handshakeEvents } from "./handshake.ts";

export const handshakeMsDefault = 10_000;
/** The usual size of a handshake's buffers in `node:tls`, which does not report them. */
const nodeHandshakeBytes = 64 * 1024;
/** Node would otherwise answer all waiting handshakes before it serves any other client. */
const startsPerTickMax = 4;

/** Performs the handshakes for all addresses of a TLS port. */
export class TlsListener implements TlsPort {
  private readonly redis: RedisServer;
  private readonly acceptor: Acceptor;
  private readonly options: AcceptOptions;
  private readonly handshakeMsMax: number;
  private readonly ofNode: NodeTlsPort;
  private context: NativeTlsContext | null = null;
  /** Its handshakes, by the socket of Node or of the addon. */
  private readonly handshakes = new Map<object, Handshake>();
  /** Handshakes of Node's sockets whose first bytes have arrived, oldest first. */
  private readonly starts: (() => void)[] = [];

  constructor(
    redis: RedisServer,
    acceptor: Acceptor,
    options: AcceptOptions,
    handshakeMsMax = handshakeMsDefault,
  ) {
    this.redis = redis;
    this.acceptor = acceptor;
    this.options = options;
    this.handshakeMsMax = handshakeMsMax;
    this.ofNode = new NodeTlsPort({ handshakeTimeout: handshakeMsMax });
  }

  /** True if `beginNative` can be used. */
  get isNative(): boolean {
    return this.context !== null;
  }

  prepare(tls: ServerTls): () => void {
    const commit = this.ofNode.prepare(tls);
    const context = NativeTlsContext.create(tls);
    if (this.isNative && context === null) throw new TypeError("OpenSSL does not accept the files");
    return () => {
      this.context?.dispose();
      this.context = context;
      commit();
    };
  }

  renewTicketKeys(): void {
    this.ofNode.renewTicketKeys();
    this.context?.renewTicketKeys();
  }

  closeUntrusted(isTrusted: TrustCheck): void {
    for (const handshake of this.handshakes.values()) handshake.disconnect();
    this.acceptor.closeUntrusted(isTrusted);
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
    const start = this.ofNode.accept(socket, (secure) => {
      handshake.finish();
      this.handshakes.delete(socket);
      secure.allowHalfOpen = true;
      this.acceptor.accept(secure, this.options);
    });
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
