/**
 * Performs the handshakes of a port with `node:tls`. The port's own server accepts the TCP
 * connections, so that all ports share this code whatever their protocol.
 * @module
 */
import type { Server as Listener, Socket } from "node:net";
import { createServer, type Server, type TLSSocket, type TlsOptions } from "node:tls";
import { assert } from "../../base/assert.ts";
import { systemRandom } from "../crypto/random.ts";
import type { TlsPort, TrustCheck } from "./port-certificates.ts";
import { portOptions, type ServerTls, verifiedCertificate } from "./tls-policy.ts";

type Options = Pick<TlsOptions, "handshakeTimeout" | "ALPNProtocols">;
type Established = (socket: TLSSocket) => void;

const ticketKeysBytes = 48;

export class NodeTlsPort implements TlsPort {
  private readonly options: Options;
  /** It does not listen. */
  private server: Server | null = null;
  /** By their TCP sockets. */
  private readonly handshakes = new Map<Socket, Established>();
  /** The connections whose clients have a valid certificate. */
  private readonly verified = new Set<TLSSocket>();

  constructor(options: Options) {
    this.options = options;
  }

  prepare(tls: ServerTls): () => void {
    const server = createServer({ ...this.options, ...portOptions(tls) }, (socket) => {
      const isInvalid = !socket.authorized && socket.getPeerX509Certificate() !== undefined;
      if (isInvalid && tls.clients !== "lenient") socket.destroy();
      else this.finish(socket);
    });
    // Node leaves the socket open after some errors.
    server.on("tlsClientError", (_, socket) => socket.destroy());
    return () => {
      this.server = server;
    };
  }

  /** @returns a function that starts the handshake, with the files that are in use now. */
  accept(socket: Socket, established: Established): () => void {
    const { server } = this;
    assert(server !== null);
    // A client that ends its stream during the handshake is closed at once.
    socket.allowHalfOpen = false;
    this.handshakes.set(socket, established);
    socket.once("close", () => this.handshakes.delete(socket));
    return () => {
      if (!socket.destroyed) server.emit("connection", socket);
    };
  }

  /** Makes the server's current `connection` listeners receive TLS sockets instead. */
  secure(listener: Listener): void {
    const takers = listener.listeners("connection") as Established[];
    const established: Established = (socket) => {
      for (const take of takers) take.call(listener, socket);
    };
    listener.removeAllListeners("connection");
    listener.on("connection", (socket) => this.accept(socket, established)());
  }

  private finish(socket: TLSSocket): void {
    // Only this private field leads back to the accepted socket.
    const { _parent: accepted } = socket as TLSSocket & { _parent: Socket };
    const established = this.handshakes.get(accepted);
    if (!this.handshakes.delete(accepted)) return void socket.destroy();
    // OpenSSL declines a renegotiation with a mere warning, however often the client asks.
    socket.disableRenegotiation();
    socket.on("error", () => socket.destroy());
    if (socket.authorized) {
      this.verified.add(socket);
      socket.once("close", () => this.verified.delete(socket));
    }
    established?.(socket);
  }

  renewTicketKeys(): void {
    const keys = systemRandom.secret(ticketKeysBytes, "ticket-key");
    this.server?.setTicketKeys(keys);
    keys.fill(0);
  }

  closeUntrusted(isTrusted: TrustCheck): void {
    for (const socket of this.handshakes.keys()) socket.destroy();
    this.handshakes.clear();
    for (const socket of this.verified) {
      const certificate = verifiedCertificate(socket);
      if (certificate === null || !isTrusted(certificate)) socket.destroy();
    }
  }
}
