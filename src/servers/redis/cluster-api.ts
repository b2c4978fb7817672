/**
 * The cluster as seen by the client-facing servers. A follower sends its clients' commands to the
 * leader, so a client can connect to any node. `peers` implements the connections.
 * @module
 */

import type { StrongroomError } from "../../base/errors.ts";
import type { ClusterView } from "../../replica/api/peer-api.ts";
import type { SentScript } from "../../replica/api/sent-scripts.ts";
import type { WatchMark, WatchState } from "../../replica/api/watch-api.ts";
import type { PeerCall } from "../../replica/peers/peer-call.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

/** Describes how the reads of a caching client are tracked. See CLIENT TRACKING. */
export interface TrackedReads {
  /**
   * `broadcast` announces keys that match a prefix. With `optin` and `optout`, CLIENT CACHING
   * selects the reads to track.
   */
  readonly mode: "all" | "optin" | "optout" | "broadcast";
  /** Sorted. */
  readonly prefixes: readonly string[];
  /** If true, the client is not notified of its own changes. */
  readonly ignoresOwn: boolean;
  /** CLIENT CACHING YES or NO for the next command, or null if it was not given. */
  readonly caching: boolean | null;
}

/** The node to which a client is connected, and the id that it has given to the client. */
export interface ClientOrigin {
  readonly nodeId: string;
  readonly id: number;
}

/** The state of a client that the leader needs to run its commands. */
export interface RelayedSession {
  readonly origin: ClientOrigin;
  readonly noTouch: boolean;
  readonly user: string;
  /** See `UserDirectory.generationOf`. */
  readonly generation: string;
  /** As in `Session`, for searches across groups. */
  readonly passwordDigest: string | null;
  readonly usesCertificate: boolean;
  /** Addresses of the connection between the client and its node. */
  readonly address: string;
  readonly localAddress: string;
  readonly name: string;
  readonly db: number;
  readonly protocol: 2 | 3;
  /** The leader tracks the reads of a client that caches values. */
  readonly tracking: TrackedReads | null;
}

/** What the leader is told when a relay opens. */
export interface FirstSession extends RelayedSession {
  readonly scripts: readonly SentScript[];
}

/** What the two ends of a relay tell each other about watches. See `SharedWatches`. */
export type WatchMessage =
  /** The list continues with these keys at position `from`. At position 0 they replace it. */
  | { readonly kind: "keys"; readonly from: number; readonly marks: readonly WatchMark[] }
  /** Asks whether an entry up to `index` has changed one of the keys from position `from` on. */
  | { readonly kind: "question"; readonly from: number; readonly index: number }
  | { readonly kind: "reply"; readonly index: number; readonly state: WatchState };

/** Receives the events of one relayed client. */
export interface RelayEvents {
  /** Called once the leader is ready to accept commands. */
  opened(): void;
  /**
   * Called when the leader hands over, perhaps more than once. It still answers everything that was
   * sent. Send nothing more, and close the relay after `answered`.
   * @param unfinished - The last command, if it is a blocking one that must run again.
   */
  drain(unfinished: readonly Buffer[] | null): void;
  /**
   * @param bytes - Replies in protocol format, or parts of them. Valid during the call.
   * @param isWhole - True if they end at a reply boundary.
   */
  replies(bytes: Buffer, isWhole: boolean): void;
  /**
   * Called when every command sent so far has been answered in full.
   * @param db - The session's current database, which a transaction may have changed.
   */
  answered(db: number): void;
  /**
   * Reports changes to keys that the client has read. Null means all keys. Names have one character
   * per byte.
   */
  changed(keys: readonly string[] | null): void;
  watching(message: WatchMessage): void;
  /** Reports scripts that the client has sent with EVAL_RO, ahead of their replies. */
  sentScripts(scripts: readonly SentScript[]): void;
  /** Called when the leader accepts commands again after `congested`. */
  writable(): void;
  /**
   * Not called after `close`.
   * @param error - Null if the leader closed this client's connection, as after QUIT or a limit.
   *   CLUSTER_NO_LEADER if no leader was found in time. Any other error means that the leader was
   *   lost or replaced.
   */
  closed(error: StrongroomError | null): void;
}

/** One client's connection to the leader. */
export interface Relay {
  /** True while the leader is not accepting more commands. */
  readonly congested: boolean;
  /** True if the leader is far behind with this node's clients. `writable` follows its reply. */
  readonly backlogged: boolean;
  /** The size of the commands that wait for that reason. */
  readonly unsentBytes: number;
  /** Sends complete commands in protocol format. The buffer must not be modified afterwards. */
  send(commands: Buffer): void;
  /** Changes the session for the commands sent after it. */
  update(session: RelayedSession): void;
  sendWatches(message: WatchMessage): void;
  /** Reports that the client will send nothing more, so the leader cancels its blocking command. */
  abandon(): void;
  /** Allows the leader to send this many more bytes of replies. */
  consumed(bytes: number): void;
  close(): void;
}

export type MessageKind = "channels" | "shardChannels";

export interface MessageWaiter {
  resume(from: "messages"): void;
}

/**
 * Puts the Pub/Sub messages of a group into one order. A method that returns false for a client
 * calls `client.resume("messages")` later, and the client must then ask again.
 */
export interface GroupMessaging {
  /** True while this node is the one that publishes. */
  readonly isOpen: boolean;
  /** Sends a message to all subscribers of the group. It has no effect unless `isOpen`. */
  publish(kind: MessageKind, channel: string, message: Buffer): void;
  /** False until a new leader is ready, and while a follower needs time to receive messages. */
  mayPublish(client: MessageWaiter): boolean;
  /**
   * False until this node has delivered all messages that have been published so far, or has given
   * up. A client that has resumed need not ask again.
   */
  catchUp(client: MessageWaiter): boolean;
  /** False if a new subscriber could miss messages. */
  readonly isReceiving: boolean;
  /** Must be called when a client has subscribed. */
  subscribed(): void;
  /** Withholds the messages of an entry that has failed halfway. */
  entryFailed(): void;
}

/** The outcomes of a call, by node id. A node that is still starting is in neither map. */
export interface Answers<Result> {
  readonly results: ReadonlyMap<string, Result>;
  /** The reasons why nodes have no result. The call may still have run there. */
  readonly failures: ReadonlyMap<string, string>;
  /** True if every node that was asked has a result. */
  readonly isComplete: boolean;
}

/** Runs a call on the other live nodes of the group. Neither method rejects. */
export interface OtherNodes {
  /** For a call without effects. It skips a node that has not answered the previous one yet. */
  report<Request, Result>(
    call: PeerCall<never, Request, Result>,
    request: Request,
    waitMs?: number,
  ): Promise<Answers<Result>>;
  /** @param nodeIds - Restricts the call to these nodes. */
  change<Request, Result>(
    call: PeerCall<never, Request, Result>,
    request: Request,
    nodeIds?: readonly string[],
  ): Promise<Answers<Result>>;
}

export interface ClusterAccess {
  readonly view: ClusterView;
  readonly otherNodes: OtherNodes;
  /** Resolves once the responsive nodes of the group send their MONITOR lines to this one. */
  monitorOthers(): Promise<unknown>;
  /** Finds the leader and connects to it, then calls `opened` or `closed`. */
  relay(session: FirstSession, events: RelayEvents): Relay;
  /** Sends a message to the subscribers on the nodes of all other groups. */
  publishBeyond(channel: string, message: Buffer): void;
  /** Resolves once the responsive nodes of the group count the current subscribers of this one. */
  reportSubscriptions(): Promise<unknown>;
  /** The index of the last entry that another node is known to have applied, or 0 if unknown. */
  appliedBy(member: Member): number;
  /**
   * Waits until `count` other nodes have applied the entry `index`, for at most `ms`.
   * @param ms - The timeout, or 0 for none.
   * @param gone - Returns true once the result is no longer needed.
   * @returns the number of nodes that have applied it.
   */
  applied(index: number, count: number, ms: number, gone: () => boolean): Promise<number>;
  /** Makes the leader resign. @throws PEER_UNREACHABLE, CLUSTER_NO_LEADER. */
  handOver(): Promise<void>;
  /** Makes this node the leader. @throws CLUSTER_NO_SUCCESSOR, CLUSTER_HANDOVER_FAILED. */
  takeOver(): Promise<void>;
}

/** True if a client has connected to the TLS port of this node. */
export function usesTls(settings: { get(name: string): string | null }, localAddress: string) {
  const tlsPort = settings.get("tls-port");
  return tlsPort !== "0" && localAddress.endsWith(`:${tlsPort}`);
}

export type ClientAddresses = Pick<Member, "clientAddress" | "tlsPort">;

/** `HOST:PORT` at which a client with or without TLS reaches a node. */
export function addressOf({ clientAddress, tlsPort }: ClientAddresses, tls: boolean): string {
  return tls && tlsPort !== undefined ? clientAddress.replace(/\d+$/, `${tlsPort}`) : clientAddress;
}

/** Number of nodes that follow the leader. */
export function countFollowers(cluster: ClusterAccess | null): number {
  if (cluster === null) return 0;
  const { members, leader } = cluster.view;
  return members.filter(({ alive, incarnation }) => alive && incarnation !== leader?.incarnation)
    .length;
}
