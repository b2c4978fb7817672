/**
 * The connection to one other node. It is opened on the first request, and reopened after it is
 * lost.
 * @module
 */

import { connect, type TLSSocket } from "node:tls";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { Caller } from "../../replica/peers/peer-network.ts";
import { frameTypes } from "./frames.ts";
import { encodeGreeting } from "./greeting.ts";
import { PeerLink } from "./link.ts";
import { LinkSocket } from "./link-socket.ts";
import { handshakeMsMax, type PeerTls } from "./tls.ts";

/** The address on which another node listens. */
interface RemoteAddress {
  readonly nodeId: string;
  readonly host: string;
  readonly port: number;
}

export class RemoteNode {
  private link: PeerLink | null = null;
  /** The key for new connections. */
  private tls: PeerTls;
  /** All current keys of the other node's group. */
  private keys: readonly PeerTls[];
  /** See `PeerLink.isExcused`. */
  isExcused = (): boolean => false;
  private readonly self: Caller;
  private readonly address: RemoteAddress;
  private opening: Promise<PeerLink> | null = null;
  private closedBy: StrongroomError | null = null;

  constructor(tls: PeerTls, self: Caller, address: RemoteAddress, keys = [tls]) {
    this.tls = tls;
    this.keys = keys;
    this.self = self;
    this.address = address;
  }

  /** @throws PEER_UNREACHABLE. */
  connected(): Promise<PeerLink> {
    if (this.link?.lost === false) return Promise.resolve(this.link);
    this.opening ??= this.connect().finally(() => {
      this.opening = null;
    });
    return this.opening;
  }

  /** @throws PEER_UNREACHABLE. */
  private async dial(): Promise<LinkSocket> {
    const { host, port } = this.address;
    const { client, identity } = this.tls;
    const socket = connect({ ...client, host, port });
    await secured(socket, `${host}:${port}`);
    return new LinkSocket(socket, identity, false);
  }

  /** After a failure, the link keeps its connection and asks again. */
  private async renew(link: PeerLink): Promise<void> {
    const socket = await this.dial().catch((error) => {
      if (!isStrongroomError(error, "PEER_UNREACHABLE")) throw error;
    });
    if (socket === undefined) return;
    // Without the other node's proofs, a rotation in progress could close the link.
    const proven = new Promise<boolean>((resolve) => {
      socket.onProofs = () => resolve(true);
    });
    const isProven = await withTimeout(keepAliveScheduler, handshakeMsMax, proven, () => false);
    if (isProven && !link.lost && socket.hasShown(this.tls)) link.resume(socket);
    else socket.close();
  }

  private async connect(): Promise<PeerLink> {
    const link = new PeerLink(await this.dial(), null, () => {});
    link.onDue = () => void this.renew(link);
    link.isExcused = () => this.isExcused();
    if (this.closedBy !== null) link.end(this.closedBy);
    const { nodeId, group } = this.self;
    link.send(frameTypes.greeting, 0, encodeGreeting(nodeId, this.address.nodeId, group));
    link.prove(this.keys);
    this.link = link;
    return link;
  }

  /** @returns false if the connection must be closed, because its key has been replaced. */
  useKeys(active: PeerTls, keys: readonly PeerTls[]): boolean {
    if (active.identity !== this.tls.identity && this.link?.hasShown([active]) !== true)
      return false;
    this.tls = active;
    this.keys = keys;
    this.link?.prove(keys);
    return true;
  }

  /** @param reason - The error for all current and future requests. */
  close(reason: StrongroomError): void {
    this.closedBy = reason;
    this.link?.end(reason);
  }
}

/** Waits for the end of the handshake. */
async function secured(socket: TLSSocket, address: string): Promise<void> {
  const handshake = new Promise<void>((resolve, reject) => {
    socket.once("secureConnect", resolve);
    socket.once("error", reject);
    socket.once("close", () => reject(new Error("closed")));
  });
  try {
    await withTimeout(keepAliveScheduler, handshakeMsMax, handshake, () => {
      socket.destroy();
      throw new Error("timeout");
    });
    if (socket.destroyed) throw new Error("closed");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const systemCode = code ?? message;
    const options = { cause: error, facts: { systemCode } };
    throw new StrongroomError("PEER_UNREACHABLE", `${address}: ${systemCode}`, options);
  }
}
