/**
 * The cluster as the layers above the replica see it, and the parts that make a node a member.
 * @module
 */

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
import type { Comparison, Examination } from "./doctor-api.ts";
import type { PeerKeys } from "./peer-network.ts";
import type { Peers } from "./peers.ts";
import type { PositionReport, RecoveryProgress, RecoveryRequest } from "./recovery-api.ts";

/** Knows which records of the shared storage this node can trust (`cluster/trust.ts`). */
export interface NodeTrust extends PeerKeys {
  /** The lowest peer key that this node accepts, by group: its own, and those in its list. */
  readonly floors: Readonly<Record<number, number>>;
  /** For the log of this node's group. */
  readonly livenessKeys: LivenessKeys;
  /** Raises an alarm about a record of the shared storage. May be called often. */
  report(problem: StrongroomError): void;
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
  /** `SharedUsers.change` on the leader. @throws CLUSTER_NO_LEADER, PEER_UNREACHABLE. */
  changeUsers(changes: readonly RowChange[]): Promise<boolean>;
}

/** The cluster as the admin service sees it. */
export interface ClusterMembership extends ClusterView {
  readonly peers: Peers;
  /** @param group - That of the node; default: this one. @throws PEER_UNREACHABLE. */
  statusOf(member: Member, group?: number): Promise<NodeStatus>;
  /** `positionCall` for any node, including this one. @throws PEER_UNREACHABLE. */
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
  readonly peers: Peers;
  /** Absent: the cluster has only this group. */
  readonly groups?: ClusterGroups;
  /** `HOST:PORT` at which other nodes, and clients, reach this one. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** See `Member.tlsPort`. */
  readonly tlsPort?: number | undefined;
}
