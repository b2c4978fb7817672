/**
 * The connections of this node to all other nodes of its cluster, in both directions. They open
 * once the node has its keys. Parts of the process add the services that they offer.
 * @module
 */
import { createServer, type Server, type TLSSocket } from "node:tls";
import { splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { LocalPeer, PeerCalls, PeerNetwork } from "../../replica/api/peer-api.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import { callServices, RemoteCalls } from "./calls.ts";
import { checkGreeting } from "./greeting.ts";
import { type LinkServer, PeerLink } from "./link.ts";
import { RemoteNode } from "./remote.ts";
import type { Service } from "./services.ts";
import type { PeerStream, StreamEvents } from "./stream.ts";
import { PeerTls } from "./tls.ts";

/** Connections from other nodes, including those of strangers before their handshake fails. */
const connectionsMax = 1024;

export interface PeerOptions {
  /** Address on which other nodes connect; null: all addresses. */
  readonly host: string | null;
  readonly port: number;
}

const noKeys = (): StrongroomError => new StrongroomError("PEER_UNREACHABLE", "no keys yet");

export class PeerConnections implements PeerNetwork {
  private readonly options: PeerOptions;
  private readonly services = new Map<number, Service>();
  /** By node id and address. */
  private readonly remotes = new Map<string, RemoteNode>();
  private readonly accepted = new Set<PeerLink>();
  private local: { readonly tls: PeerTls; readonly peer: LocalPeer } | null = null;
  /** For the nodes of other groups. */
  private readonly groupTls = new Map<number, Promise<PeerTls>>();
  private listener: Server | null = null;

  constructor(options: PeerOptions) {
    this.options = options;
  }

  /** Offers a service. Requests before this call are refused. */
  serve(number: number, service: Service): void {
    this.services.set(number, service);
  }

  /** @throws SERVER_LISTEN_FAILED. */
  async open(peer: LocalPeer): Promise<void> {
    const { nodeId, sharedKey, calls } = peer;
    const { host, port } = this.options;
    const tls = new PeerTls(sharedKey);
    this.local = { tls, peer };
    for (const [number, service] of callServices(calls)) this.serve(number, service);
    const listener = createServer(tls.server, (socket) => this.accept(socket, nodeId));
    listener.maxConnections = connectionsMax;
    listener.on("tlsClientError", (_, socket) => socket.destroy());
    await new Promise<void>((resolve, reject) => {
      listener.once("error", reject);
      listener.listen({ port, ...(host === null ? {} : { host }) }, resolve);
    }).catch((error: Error) => {
      throw new StrongroomError("SERVER_LISTEN_FAILED", error.message, { cause: error });
    });
    // A failed accept, for example without free descriptors, affects only that connection.
    listener.on("error", () => {});
    this.listener = listener;
  }

  private accept(socket: TLSSocket, self: string): void {
    socket.setNoDelay(true);
    const server: LinkServer = {
      greet: (greeting) => checkGreeting(greeting, self),
      open: (number, request, stream) => this.begin(number, request, stream),
    };
    const link = new PeerLink(socket, server, () => this.accepted.delete(link));
    this.accepted.add(link);
    // A handshake can end after `close`, which waits for all connections.
    if (this.listener === null) link.end(new StrongroomError("NODE_STOPPING"));
  }

  private begin(number: number, request: Buffer, stream: PeerStream): StreamEvents {
    const service = this.services.get(number);
    if (service !== undefined) return service(request, stream);
    stream.close(new StrongroomError("PEER_UNREACHABLE", "the node is still starting"));
    return { message: () => {}, closed: () => {} };
  }

  to(member: Member, group?: number): PeerCalls {
    return new RemoteCalls(() =>
      group === undefined ? this.remote(member).connected() : this.linkTo(group, member),
    );
  }

  /** The connection to another node of this group, which may not be open yet. */
  remote(member: Member): RemoteNode {
    if (this.local === null) throw noKeys();
    return this.remoteWith(this.local.tls, member);
  }

  private remoteWith(tls: PeerTls, { nodeId, peerAddress }: Member): RemoteNode {
    const name = `${nodeId} ${peerAddress}`;
    const known = this.remotes.get(name);
    if (known !== undefined) return known;
    const self = this.local?.peer.nodeId ?? "";
    const remote = new RemoteNode(tls, self, { nodeId, ...splitAddress(peerAddress) });
    this.remotes.set(name, remote);
    return remote;
  }

  /**
   * Connects to a node of another group.
   * @throws PEER_UNREACHABLE; KEK_*, LOG_UNREACHABLE if this node cannot open the group's key.
   */
  async linkTo(group: number, member: Member): Promise<PeerLink> {
    if (this.local === null) throw noKeys();
    const { peer } = this.local;
    const opening = this.groupTls.get(group) ?? peer.keyOf(group).then((key) => new PeerTls(key));
    this.groupTls.set(group, opening);
    // The next call tries again.
    opening.catch(() => this.groupTls.delete(group));
    return this.remoteWith(await opening, member).connected();
  }

  async close(): Promise<void> {
    const { listener } = this;
    this.listener = null;
    const closed = new Promise<void>((resolve) => {
      if (listener === null) resolve();
      else listener.close(() => resolve());
    });
    for (const remote of this.remotes.values()) remote.close();
    for (const link of this.accepted) link.end(new StrongroomError("NODE_STOPPING"));
    await closed;
  }
}
