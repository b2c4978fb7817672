/**
 * This node's connections to and from all other nodes of its cluster. They open once the node has
 * its keys, and other components add the services that they offer. Hazard: an old peer key may have
 * leaked, so each connection is closed when the node drops the key used in its handshake,
 * unless the other node has proven that it has the new one. A removed group still knows the keys,
 * so its nodes are refused by name.
 * @module
 */
import { createServer, type Server, type TLSSocket } from "node:tls";
import { splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import type {
  Caller,
  HeldFiles,
  LocalPeer,
  PeerAddress,
  PeerNetwork,
  SentRequest,
  SnapshotNeed,
} from "../../replica/peers/peer-network.ts";
import { callService, sendRequest } from "./call-stream.ts";
import { checkGreeting } from "./greeting.ts";
import { type LinkServer, PeerLink } from "./link.ts";
import { LinkSocket } from "./link-socket.ts";
import { RemoteNode } from "./remote.ts";
import { type Service, serviceNumbers } from "./services.ts";
import { receiveChunks, snapshotService } from "./snapshot-stream.ts";
import type { PeerStream, StreamEvents } from "./stream.ts";
import { PeerTls, serverOptions } from "./tls.ts";

interface PeerOptions {
  /** The address on which other nodes connect, or null for all addresses. */
  readonly host: string | null;
  readonly port: number;
  /** Limits the incoming connections, including unauthenticated ones in their handshake. */
  readonly connectionsMax?: number;
}

const noKeys = (): StrongroomError =>
  new StrongroomError("PEER_UNREACHABLE", "this node has no keys yet");
const keyReplaced = (): StrongroomError =>
  new StrongroomError("PEER_UNREACHABLE", "the peer key was replaced");

export class PeerConnections implements PeerNetwork {
  private readonly options: PeerOptions;
  private readonly services = new Map<number, Service>();
  /** By group, node id and address. */
  private readonly remotes = new Map<string, { group: number | undefined; node: RemoteNode }>();
  private readonly accepted = new Set<PeerLink>();
  private readonly callers = new WeakMap<PeerLink, Caller>();
  private readonly handshakes = new WeakMap<TLSSocket, string>();
  private local: LocalPeer | null = null;
  private readonly derived = new WeakMap<Buffer, PeerTls>();
  private listener: Server | null = null;
  /** True while the node with this id is too busy to respond. */
  isBusy = (_nodeId: string): boolean => false;

  constructor(options: PeerOptions) {
    this.options = options;
  }

  /** Offers a service. Requests before this call are refused. */
  serve(number: number, service: Service): void {
    this.services.set(number, service);
  }

  /** @throws SERVER_LISTEN_FAILED. */
  async open(peer: LocalPeer): Promise<void> {
    const { nodeId, keys } = peer;
    const { host, port } = this.options;
    this.local = peer;
    keys.onChange(() => this.dropOldLinks());
    this.serve(serviceNumbers.call, callService(peer));
    this.serve(serviceNumbers.snapshot, snapshotService(peer.snapshots));
    const options = serverOptions((socket, identity) => {
      const tls = this.ownKey(identity);
      if (tls !== null) this.handshakes.set(socket, identity);
      return tls;
    });
    const listener = createServer(options, (socket) => this.accept(socket, nodeId));
    listener.maxConnections = this.options.connectionsMax ?? Number.POSITIVE_INFINITY;
    listener.on("tlsClientError", (_, socket) => socket.destroy());
    await new Promise<void>((resolve, reject) => {
      listener.once("error", reject);
      listener.listen({ port, ...(host === null ? {} : { host }) }, resolve);
    }).catch((error: Error) => {
      throw new StrongroomError("SERVER_LISTEN_FAILED", error.message, { cause: error });
    });
    // A failed accept, for example when descriptors run out, affects only that connection.
    listener.on("error", () => {});
    this.listener = listener;
  }

  private tlsOf(secret: Buffer): PeerTls {
    return this.derived.getOrInsertComputed(secret, () => new PeerTls(secret));
  }

  /** This group's key with the given name, or null if other nodes may not use it. */
  private ownKey(identity: string): PeerTls | null {
    return this.keysOf().find((tls) => tls.identity === identity) ?? null;
  }

  /** The active key of a group, by default this one, and those that a rotation has added. */
  private keysOf(group?: number): PeerTls[] {
    const secrets = this.local?.keys.keysOf(group)?.secrets.values() ?? [];
    return [...secrets].map((secret) => this.tlsOf(secret));
  }

  /** The key for new connections to the nodes of a group; null if this node has none. */
  private activeKey(group: number | undefined): PeerTls | null {
    const keys = this.local?.keys.keysOf(group);
    const secret = keys?.secrets.get(keys.active);
    return secret === undefined ? null : this.tlsOf(secret);
  }

  private dropOldLinks(): void {
    for (const link of this.accepted) {
      const caller = this.callers.get(link);
      const refusal = caller && this.local?.refusalOf?.(caller);
      if (refusal) link.refuse(refusal);
      else this.checkKey(link);
    }
    for (const [name, { group, node }] of this.remotes) {
      const active = this.activeKey(group);
      if (active !== null && node.useKeys(active, this.keysOf(group))) continue;
      this.remotes.delete(name);
      node.close(keyReplaced());
    }
  }

  private checkKey(link: PeerLink): void {
    const keys = this.keysOf();
    if (link.hasShown(keys)) link.prove(keys);
    else link.end(keyReplaced());
  }

  private accept(socket: TLSSocket, self: string): void {
    const server: LinkServer = {
      greet: (greeting) => {
        const caller = checkGreeting(greeting, self);
        const refusal = this.local?.refusalOf?.(caller);
        if (refusal) throw refusal;
        this.callers.set(link, caller);
        link.isExcused = () => this.isBusy(caller.nodeId);
      },
      find: (name) => [...this.accepted].find((one) => one.isResumedBy(name)),
      open: (number, request, stream) => this.begin(number, request, stream),
    };
    const accepted = new LinkSocket(socket, this.handshakes.get(socket) ?? "", true);
    const link = new PeerLink(accepted, server, () => this.accepted.delete(link));
    this.accepted.add(link);
    this.checkKey(link);
    // A handshake can finish after `close`, which waits for all connections.
    if (this.listener === null) link.end(new StrongroomError("NODE_STOPPING"));
  }

  private begin(number: number, request: Buffer, stream: PeerStream): StreamEvents {
    const service = this.services.get(number);
    if (service !== undefined) return service(request, stream);
    stream.close(new StrongroomError("PEER_UNREACHABLE", "the node is still starting"));
    return { message: () => {}, closed: () => {} };
  }

  async connect(to: PeerAddress): Promise<(request: Buffer) => SentRequest> {
    const link = await this.linkTo(to);
    return (request) => sendRequest(link, request);
  }

  async *snapshot(from: PeerAddress, need: SnapshotNeed, held: HeldFiles): AsyncGenerator<Buffer> {
    yield* receiveChunks(await this.linkTo(from), need, held);
  }

  /** Connects to another node, unless there is already a connection. @throws PEER_UNREACHABLE. */
  async linkTo({ group, nodeId, peerAddress }: PeerAddress): Promise<PeerLink> {
    const tls = this.activeKey(group);
    if (tls === null || this.local === null) throw noKeys();
    const name = `${group} ${nodeId} ${peerAddress}`;
    const node =
      this.remotes.get(name)?.node ??
      new RemoteNode(tls, this.local, { nodeId, ...splitAddress(peerAddress) }, this.keysOf(group));
    node.isExcused = () => this.isBusy(nodeId);
    this.remotes.set(name, { group, node });
    try {
      return await node.connected();
    } catch (error) {
      // The other node may have replaced the key.
      this.local.keys.reread(group);
      throw error;
    }
  }

  async close(): Promise<void> {
    const { listener } = this;
    this.listener = null;
    const closed = new Promise<void>((resolve) => {
      if (listener === null) resolve();
      else listener.close(() => resolve());
    });
    for (const { node } of this.remotes.values()) node.close(new StrongroomError("NODE_STOPPING"));
    for (const link of this.accepted) link.end(new StrongroomError("NODE_STOPPING"));
    await closed;
  }
}
