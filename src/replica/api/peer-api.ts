/**
 * The connections between the nodes of a cluster, as a node sees them. `src/servers/peers`
 * implements them over the network, and `testing/local-peers.ts` in one process. A call fails with
 * the StrongroomError that the other node threw, with the same code and detail, or with
 * PEER_UNREACHABLE.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import type { StrongroomError } from "../../base/errors.ts";
import type { Position } from "../../control/positions.ts";
import type { SlotState, SlotTable } from "../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import type {
  ClusterLog,
  ClusterRoot,
  KnownNode,
  LivenessKeys,
  Member,
} from "../../storage/log/cluster-log.ts";
import type { NodeStatus } from "./api.ts";
import type { Comparison, DigestReport, Examination } from "./doctor-api.ts";
import type {
  AdoptionOrder,
  PositionReport,
  RecoveryProgress,
  RecoveryRequest,
} from "./recovery-api.ts";

/** Complete files from an interrupted snapshot: their digests as hex digits, by name. */
export type HeldFiles = ReadonlyMap<string, string>;

/** The state that a node needs from another one. */
export interface SnapshotNeed {
  /** The first entry of the log. */
  readonly from: LogIndex;
  /** The position of the store that the snapshot replaces. */
  readonly position: Position;
}

/** The calls that a node answers for other nodes of its cluster. */
export interface PeerCalls {
  /**
   * Asks the leader to propose a control entry for the caller.
   * @param request - Opaque for the network. At most 64 KiB.
   * @returns the index at which the entry was applied.
   * @throws NODE_NOT_LEADER if the node does not lead (any more); and the reason of a refusal.
   */
  propose(request: Uint8Array): Promise<LogIndex>;
  status(): Promise<NodeStatus>;
  /** The node's position, and which of the `others` it contains. Also while the node waits. */
  position(others: readonly Position[]): Promise<PositionReport>;
  /**
   * The digest of the node's data right after an entry that it has not passed. The first call
   * begins the work, which ends some seconds after the last one.
   * @param index - 0 asks only for the progress.
   */
  digest(index: number): Promise<DigestReport>;
  /**
   * Lets a waiting node continue the closed log with its data.
   * @throws RECOVERY_INTERRUPTED if the closure or the node's position is another one by now.
   */
  adopt(order: AdoptionOrder): Promise<void>;
  /**
   * The index up to which the node's store is durable, after a flush that this call may start.
   * @throws the reason why the node waits.
   */
  durable(): Promise<LogIndex>;
  /**
   * Streams the whole state of the node at one index, in encrypted chunks.
   * The node reads on only when the caller takes the next chunk. To end early, the caller
   * calls `return`. Each chunk has at most 1 MiB + 64 bytes.
   * @param held - The node leaves out the content of these files if its own are equal.
   * @throws PEER_BEHIND unless the state contains the caller's position, and the entry before
   *   `from`.
   */
  snapshot(need: SnapshotNeed, held?: HeldFiles): AsyncIterable<Buffer>;
  /**
   * Asks the leader of another group for a step of a slot migration (`cluster/slots/wire.ts`).
   * @throws NODE_NOT_LEADER.
   */
  slots(request: Buffer): Promise<Buffer>;
  /** Runs a call of the admin service for a node of another group (`admin/groups.ts`). */
  admin(request: Buffer): Promise<Buffer>;
  /** Asks the leader to write rows of ACL users. See `SharedUsers.change`. */
  changeUsers(changes: readonly RowChange[]): Promise<boolean>;
  /** Stops the node, as SIGTERM does. Resolves once it has begun to stop. */
  leave(): Promise<void>;
  /**
   * Runs one of `KeyOperations`, whose arguments and result fit into JSON. `key-forwarding.ts`
   * lists the possible ones. Takes up to 10 minutes.
   */
  keys(operation: string, args: readonly unknown[]): Promise<unknown>;
}

/** The peer keys of one group. Their bytes are valid only until the next change. */
export interface GroupKeys {
  /** Id of the key for new connections. */
  readonly active: number;
  /** 32 bytes by key id: the active key, and later ones that a rotation has added. */
  readonly secrets: ReadonlyMap<number, Buffer>;
}

export interface PeerKeys {
  /**
   * @param group - Default: that of this node.
   * @returns null if this node has accepted no keyring document of the group.
   */
  keysOf(group?: number): GroupKeys | null;
  /** Reads the keyring document of a group again soon, because its keys may have changed. */
  reread(group?: number): void;
  /** Calls `run` after keys may have changed. Connections under dropped keys must end then. */
  onChange(run: () => void): void;
}

/** Knows which records of the shared storage this node can trust (`cluster/trust.ts`). */
export interface NodeTrust extends PeerKeys {
  /** The lowest peer key that this node accepts, by group: its own, and those in its list. */
  readonly floors: Readonly<Record<number, number>>;
  /** For the log of this node's group. */
  readonly livenessKeys: LivenessKeys;
  /** Raises an alarm about a record of the shared storage. May be called often. */
  report(problem: StrongroomError): void;
}

/** This node, for the connections. */
export interface LocalPeer {
  /** Others connect to this id, and are refused if the address belongs to another node by now. */
  readonly nodeId: string;
  /** Both sides of a connection must prove that they know a key of the called node's group. */
  readonly keys: PeerKeys;
  /** Answers the calls of other nodes. */
  readonly calls: PeerCalls;
}

export interface PeerNetwork {
  /** Begins to accept calls. The node calls it once, as soon as it has unwrapped its keys. */
  open(local: LocalPeer): Promise<void>;
  /**
   * The calls to another node. Connects at the first call, and again after a lost connection.
   * @param group - Default: that of this node.
   */
  to(member: Member, group?: number): PeerCalls;
  /** Ends all calls, in both directions. */
  close(): Promise<void>;
}

/** The cluster as the servers for clients see it: they relay, and they report roles. */
export interface ClusterView
  extends Pick<ClusterLog, "self" | "members" | "leader" | "leads" | "onChange" | "resign"> {
  /** All groups of the cluster. Null: there is only this one. */
  readonly groups: ClusterGroups | null;
  /** As `leads`, but also false without a valid renewal: another node may lead by then. */
  readonly isMaster: boolean;
  /**
   * True while this node is the leader as far as it knows, but etcd does not confirm that. A write
   * that it proposed now would have an unknown outcome. `leads` is true until a write is overdue.
   */
  readonly isStalled: boolean;
  /** False if this node has not been such a leader, or reached one, for 5 s. */
  readonly reachesLeader: boolean;
  /**
   * False while this node waits or takes the state of another one, and after a halt. The leader
   * must then run all commands, also those of READONLY clients.
   */
  readonly mayReadLocally: boolean;
  /** `PeerCalls.changeUsers` of the leader. @throws CLUSTER_NO_LEADER, PEER_UNREACHABLE. */
  changeUsers(changes: readonly RowChange[]): Promise<boolean>;
}

/** The cluster as the admin service sees it. */
export interface ClusterMembership extends ClusterView {
  /** @param group - That of the node; default: this one. @throws PEER_UNREACHABLE. */
  statusOf(member: Member, group?: number): Promise<NodeStatus>;
  /** As `PeerCalls.position`, for any node, also this one. @throws PEER_UNREACHABLE. */
  positionOf(member: Member, others: readonly Position[], group?: number): Promise<PositionReport>;
  /** Asks etcd, and the nodes of this group. Takes a few seconds if some do not answer. */
  examine(storageOnly?: boolean): Promise<Examination>;
  /** Takes the next step of a comparison of this group's nodes. Call it until it is done. */
  compare(): Promise<Comparison>;
  /**
   * Takes the next step of `cluster recover` in this node's group. Call it until the phase is
   * final.
   * @throws CLUSTER_NODE_UNKNOWN, RECOVERY_*, LOG_UNREACHABLE.
   */
  recover(request: RecoveryRequest): Promise<RecoveryProgress>;
  /** The first step of a stop: a leader completes the backup, and lets another node lead. */
  stepAside(): Promise<void>;
  /**
   * Sends a call of the admin service to a node of another group, whose `onAdmin` answers it.
   * @param nodeId - Default: the leader. With it, the group may be that of this node.
   * @throws SLOTS_GROUP_UNKNOWN, CLUSTER_NO_LEADER, PEER_UNREACHABLE, and the error of that node.
   */
  administer(group: number, request: Buffer, nodeId?: string): Promise<Buffer>;
  onAdmin: (request: Buffer) => Promise<Buffer>;
  /** The nodes that do not run, but may still have data on their disks. */
  stopped(): Promise<readonly KnownNode[]>;
  /**
   * Forgets a node of this group, whose data will be deleted or is gone. Stops it first if it is
   * another one that runs. @throws PEER_UNREACHABLE, CLUSTER_NODE_UNKNOWN.
   */
  remove(nodeId: string): Promise<void>;
  /** The slots of a group. @throws CLUSTER_NONE: there is only one group. */
  slotsOf(group: number): SlotCalls;
  /**
   * The kinds of state, such as "ACL users", in which two groups differ. @throws as `SlotCalls`.
   */
  compareGroups(one: number, other: number): Promise<string[]>;
  /**
   * Removes a group without slots from the lists of all other groups.
   * @param force - Do not ask the group itself.
   * @param heir - The group that takes the slots of a lost one, without their keys.
   * @throws GROUP_REMOVAL_REFUSED, and as `SlotCalls`.
   */
  removeGroup(group: number, force: boolean, heir?: number): Promise<void>;
}

/** The calls to the leader of any group. They throw CLUSTER_NO_LEADER, SLOTS_GROUP_UNKNOWN. */
export interface SlotCalls {
  state(): Promise<SlotState>;
  /**
   * Begins to move slots to another group.
   * @returns the number of the move. `state` has the result.
   * @throws SLOTS_MOVE_RUNNING, SLOTS_NOT_OWNED.
   */
  begin(target: number, slots: SlotTable): Promise<number>;
}

/** A node gets these to be a member of a cluster. It closes them, also if its start fails. */
export interface ClusterParts {
  readonly root: ClusterRoot;
  readonly peers: PeerNetwork;
  /** Absent: the cluster has only this group. */
  readonly groups?: ClusterGroups;
  /** `HOST:PORT` at which other nodes, and clients, reach this one. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** See `Member.tlsPort`. */
  readonly tlsPort?: number | undefined;
}
