/**
 * Mutual authentication and encryption between nodes: TLS 1.3 with an external pre-shared key and
 * an ephemeral key exchange (RFC 8446, `psk_dhe_ke`). Only members of the cluster know the key, so
 * there are no certificates. Someone who learns it later cannot decrypt recorded traffic. Without
 * it, a handshake fails before any data is sent.
 *
 * The key's name is derived from the key but does not reveal it. An unauthenticated client that has
 * never seen such a name cannot tell that it has reached a Strongroom node. RFC 9257 warns that a
 * connection with such a key can be reflected to its sender; the greeting prevents it (see
 * `greeting.ts`).
 * @module
 */
import { createHmac } from "node:crypto";
import type { ConnectionOptions, TLSSocket, TlsOptions } from "node:tls";
import { labels } from "../../base/labels.ts";
import { presharedOptions } from "../../platform/net/tls-policy.ts";

export const handshakeMsMax = 3000;

export const proofBytes = 32;

/** A secret of the connection's two ends (RFC 8446, section 7.5). */
export function bindingOf(socket: TLSSocket, use: "client" | "server" | "renewal"): Buffer {
  return socket.exportKeyingMaterial(proofBytes, "EXPERIMENTAL strongroom peer", Buffer.from(use));
}

export class PeerTls {
  private readonly proofKey: Buffer;
  readonly psk: Buffer;
  readonly identity: string;

  /** @param sharedKey - 32 bytes that all members know. The object keeps only derived keys. */
  constructor(sharedKey: Buffer) {
    const derive = (use: string): Buffer =>
      createHmac("sha256", sharedKey).update(`${labels.peerLink}${use}`).digest();
    this.psk = derive("tls");
    this.proofKey = derive("proof");
    this.identity = derive("name").toString("hex", 0, 16);
  }

  /**
   * Proves knowledge of this key on a connection that was opened with an earlier one. It is bound
   * to the connection and to its sender, so it cannot be replayed.
   */
  proof(socket: TLSSocket, isServer: boolean): Buffer {
    const binding = bindingOf(socket, isServer ? "server" : "client");
    return createHmac("sha256", this.proofKey).update(binding).digest();
  }

  get client(): ConnectionOptions {
    const { psk, identity } = this;
    // Node calls it only if the other side has not used the key. It may have a valid certificate.
    const checkServerIdentity = (): Error => new Error("it does not know the cluster's key");
    return { ...presharedOptions, pskCallback: () => ({ psk, identity }), checkServerIdentity };
  }
}

/**
 * The options for a listener.
 * @param find - Returns the current key with this name; null if there is none.
 */
export function serverOptions(
  find: (socket: TLSSocket, identity: string) => PeerTls | null,
): TlsOptions {
  return {
    ...presharedOptions,
    pskCallback: (socket, identity) => find(socket, identity)?.psk ?? null,
    handshakeTimeout: handshakeMsMax,
  };
}
