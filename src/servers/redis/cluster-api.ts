/**
 * The cluster, as the servers for clients use it. A node that does not lead sends the commands of
 * its clients to the leader, so a client can connect to any node. `peers` implements the
 * connections.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";
import type { ClusterView } from "../../replica/api/peer-api.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

/** The reads of a client that caches values. See CLIENT TRACKING. */
export interface TrackedReads {
  /** `broadcast`: announces keys with a prefix. `optin`, `optout`: CLIENT CACHING selects reads. */
  readonly mode: "all" | "optin" | "optout" | "broadcast";
  /** Sorted. */
  readonly prefixes: readonly string[];
  /** The client is not told of its own changes. */
  readonly ignoresOwn: boolean;
  /** CLIENT CACHING YES or NO for the next command; null: not given. */
  readonly caching: boolean | null;
}

/** The state of a client that the leader needs to run its commands. */
export interface RelayedSession {
  readonly user: string;
  /** Addresses of the connection between the client and its node. */
  readonly address: string;
  readonly localAddress: string;
  readonly name: string;
  readonly db: number;
  readonly protocol: 2 | 3;
  /** The leader notes the reads of a client that caches values. */
  readonly tracking: TrackedReads | null;
}

/** Receives the events of one relayed client. */
export interface RelayEvents {
  /** The leader takes commands from now on. */
  opened(): void;
  /**
   * @param bytes - Replies in protocol format, or parts of them. Valid during the call.
   * @param isWhole - They end with the end of a reply.
   */
  replies(bytes: Buffer, isWhole: boolean): void;
  /**
   * Every command sent so far has its complete reply.
   * @param db - The database of the session now. A transaction may have changed it.
   */
  answered(db: number): void;
  /** Keys that the client has read have changed; null: all keys. One character per byte. */
  changed(keys: readonly string[] | null): void;
  /** The leader takes more commands, after `congested`. */
  writable(): void;
  /**
   * Not called after `close`.
   * @param error - Null: the leader closed the connection of this client, as after QUIT or a limit.
   *   CLUSTER_NO_LEADER: no leader was found in time. Otherwise: the leader is lost or replaced.
   */
  closed(error: StrongroomError | null): void;
}

/** The connection of one client to the leader. */
export interface Relay {
  /** True while the leader takes no more commands. */
  readonly congested: boolean;
  /** Sends complete commands in protocol format. The buffer must not change any more. */
  send(commands: Buffer): void;
  /** Changes the session for the commands sent after it. */
  update(session: RelayedSession): void;
  /** The client sends nothing more. The leader ends the wait of its blocking command. */
  abandon(): void;
  /** Allows the leader to send as many more bytes of replies. */
  consumed(bytes: number): void;
  close(): void;
}

export type MessageKind = "channels" | "shardChannels";

export interface ClusterAccess {
  readonly view: ClusterView;
  /** Looks for the leader and connects to it. `opened` or `closed` follows. */
  relay(session: RelayedSession, events: RelayEvents): Relay;
  /**
   * Sends a message to the subscribers on all other nodes, or for a shard channel on those of this
   * group. Does not wait for them.
   */
  publish(kind: MessageKind, channel: string, message: Buffer): void;
  /** Sends a message to the subscribers on the nodes of all other groups. */
  publishBeyond(channel: string, message: Buffer): void;
  /** Index of the last entry that another node is known to have applied; 0: not known. */
  appliedBy(member: Member): number;
  /**
   * Waits until `count` other nodes have applied the entry `index`, but not longer than `ms`.
   * @param ms - 0: no limit.
   * @param gone - True once nobody waits for the result any more.
   * @returns the number of nodes that have applied it.
   */
  applied(index: number, count: number, ms: number, gone: () => boolean): Promise<number>;
  /** Lets another node lead. @throws PEER_UNREACHABLE, CLUSTER_NO_LEADER. */
  handOver(): Promise<void>;
}

/** True if a client has connected to the TLS port of this node. */
export function usesTls(settings: { get(name: string): string | null }, localAddress: string) {
  const tlsPort = settings.get("tls-port");
  return tlsPort !== "0" && localAddress.endsWith(`:${tlsPort}`);
}

/** `HOST:PORT` at which a client with or without TLS reaches a node. */
export function addressOf({ clientAddress, tlsPort }: Member, tls: boolean): string {
  return tls && tlsPort !== undefined ? clientAddress.replace(/\d+$/, `${tlsPort}`) : clientAddress;
}

/** Number of nodes that follow the leader. */
export function countFollowers(cluster: ClusterAccess | null): number {
  if (cluster === null) return 0;
  const { members, leader } = cluster.view;
  return members.filter(({ alive, incarnation }) => alive && incarnation !== leader?.incarnation)
    .length;
}
