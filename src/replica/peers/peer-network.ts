/**
 * The transport between the nodes of a cluster. It authenticates both sides and carries opaque
 * messages; `peers.ts` builds calls on top of it. `servers/peers` implements it over TLS, and
 * `node/testing/local-peers.ts` within one process.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import type { Position } from "../../control/positions.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

/** Identifies a node of any group. If `group` is omitted, this node's group is assumed. */
export interface PeerAddress extends Pick<Member, "nodeId" | "peerAddress"> {
  readonly group?: number | undefined;
}

/** The complete files from earlier snapshots: their fingerprints, by name. */
export type HeldFiles = ReadonlyMap<string, string>;

/** The state that a node needs from another one. */
export interface SnapshotNeed {
  /** The first entry of the log. */
  readonly from: LogIndex;
  /** The position of the store that the snapshot replaces. */
  readonly position: Position;
  /** Asks for the files as they are, because no node has an intact store. */
  readonly acceptsCorruption?: boolean;
}

export interface SnapshotSource {
  /**
   * Streams the node's whole state at one index, in encrypted chunks of at most 1 MiB + 64 bytes.
   * The node reads ahead only as fast as the caller consumes the chunks. To stop early, the caller
   * calls `return`.
   * @param held - The node omits the contents of these files if its own are identical.
   * @throws PEER_BEHIND unless the state contains the caller's position and the entry before
   *   `from`; STORE_DAMAGED if the store is corrupted.
   */
  snapshot(need: SnapshotNeed, held: HeldFiles): AsyncIterable<Buffer>;
}

/** The peer keys of one group. Their bytes are valid only until the next change. */
export interface GroupKeys {
  /** The id of the key for new connections. */
  readonly active: number;
  /**
   * The 32-byte keys by id, including the active key and any later ones that a rotation has added.
   */
  readonly secrets: ReadonlyMap<number, Buffer>;
}

export interface PeerKeys {
  /**
   * @param group - Defaults to this node's group.
   * @returns null if this node has not accepted a keyring document of the group.
   */
  keysOf(group?: number): GroupKeys | null;
  /** Schedules another read of a group's keyring document, because its keys may have changed. */
  reread(group?: number): void;
  /**
   * Calls `run` after keys may have changed. Connections that use dropped keys must then be closed.
   */
  onChange(run: () => void): void;
}

/** The node that has opened a connection, according to its greeting. */
export interface Caller {
  readonly nodeId: string;
  readonly group: number;
}

/** What the transport needs to know about this node. */
export interface LocalPeer {
  /** Other nodes connect to this id, and are refused if another node has taken over the address. */
  readonly nodeId: string;
  /** Named in the greeting of each connection that this node opens. */
  readonly group: number;
  /**
   * The reason to refuse a node although it knows the key, or null. Open connections are checked
   * again whenever `keys` reports a change.
   */
  refusalOf?(caller: Caller): Error | null;
  /** Both sides of a connection must prove that they know a key of the called node's group. */
  readonly keys: PeerKeys;
  readonly snapshots: SnapshotSource;
  /** Returns the reply to a request. @param signal - Aborted when the caller closes the call. */
  answer(request: Buffer, signal: AbortSignal): Promise<Buffer>;
}

/** A request that has been sent. The caller must close it, even after the reply. */
export interface SentRequest {
  /** Rejects with the error of `LocalPeer.answer`, or with PEER_UNREACHABLE. */
  readonly reply: Promise<Buffer>;
  /** Rejects `reply` if it has not arrived yet. */
  close(): void;
}

export interface PeerNetwork {
  /** Starts accepting connections. The node calls it once, after it has unwrapped its keys. */
  open(local: LocalPeer): Promise<void>;
  /**
   * Connects to a node, unless there is already a connection.
   * @returns the function that sends a request over the connection.
   * @throws PEER_UNREACHABLE, in which case nothing has been sent.
   */
  connect(to: PeerAddress): Promise<(request: Buffer) => SentRequest>;
  /** Calls `SnapshotSource.snapshot` on another node. @throws PEER_UNREACHABLE. */
  snapshot(from: PeerAddress, need: SnapshotNeed, held: HeldFiles): AsyncIterable<Buffer>;
  /** Closes all connections, in both directions. */
  close(): Promise<void>;
}
