/**
 * The cluster as seen by the layers above the replica, and the parts that a cluster member needs.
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
import type { PeerKeys } from "../peers/peer-network.ts";
import type { Peers } from "../peers/peers.ts";
import type { NodeStatus } from "./api.ts";
import type { Comparison, Examination } from "./doctor-api.ts";
import type { LocalMachine, Machines } from "./machine-api.ts";
import type { PositionReport, RecoveryProgress, RecoveryRequest } from "./recovery-api.ts";

/** The records in the shared storage that this node can trust. See `cluster/groups/trust.ts`. */
export interface NodeTrust extends PeerKeys {
  /** The lowest peer key that this node accepts, by group: its own, and those in its list. */
  readonly floors: Readonly<Record<number, number>>;
  /** Used for the log of this node's group. */
  readonly livenessKeys: LivenessKeys;
  /** Raises an alarm about a record of the shared storage. May be called often. */
  report(problem: StrongroomError): void;
}

/** One period in which this node has been the registered leader. */
export interface Term {
  /** The last log entry before the term. */
  readonly after: number;
  readonly hasEnded: boolean;
  /** Its last entry. Null until it has ended, or if this node may not have applied that entry. */
  readonly last: number | null;
}

/** The cluster as seen by the client-facing servers, which relay commands and report roles. */
export interface ClusterView
  extends Pick<ClusterLog, "self" | "members" | "leader" | "onChange" | "resign"> {
  /** All groups of the cluster, or null if this is the only group. */
  readonly groups: ClusterGroups | null;
  /** True while clients' commands run here. `cluster/leadership/term.ts` compares these three. */
  readonly leads: boolean;
  /** Like `leads`, but false until the node has registered. A long request does not affect it. */
  readonly isRegisteredLeader: boolean;
  /** Also false if the leader lease has expired, because another node may have taken over. */
  readonly isConfirmedLeader: boolean;
  /**
   * True while this node believes that it is the leader, but etcd does not confirm it. A write
   * proposed now would have an unknown outcome. `leads` stays true until a write is overdue.
   */
  readonly isStalled: boolean;
  /** True while this node accepts no new writes, but can still complete the pending ones. */
  readonly isHandingOver: boolean;
  /** False if this node has gone 5 s without being such a leader or reaching one. */
  readonly reachesLeader: boolean;
  /**
   * True once `reachesLeader` has been false for a second, unless etcd is merely full. Clients that
   * wait for events would then miss them, so the node closes them and accepts no new ones.
   */
  readonly isCutOff: boolean;
  /** This node's current or last term. Null if its replica has not been the leader. */
  readonly term: Term | null;
  /**
   * False while this node is waiting or loading a snapshot, and after a halt. The leader must then
   * run all commands, including those of READONLY clients.
   */
  readonly mayReadLocally: boolean;
  /** Runs `SharedUsers.change` on the leader. @throws CLUSTER_NO_LEADER, PEER_UNREACHABLE. */
  changeUsers(changes: readonly RowChange[]): Promise<boolean>;
}

/** The cluster as the admin service sees it. */
export interface ClusterMembership extends ClusterView {
  readonly peers: Peers;
  /** Null with an external etcd. */
  readonly machines: Machines | null;
  /** @param group - The node's group, by default this one. @throws PEER_UNREACHABLE. */
  statusOf(member: Member, group?: number): Promise<NodeStatus>;
  /** Runs `positionCall` on any node, including this one. @throws PEER_UNREACHABLE. */
  positionOf(member: Member, others: readonly Position[], group?: number): Promise<PositionReport>;
  /** Queries etcd and the nodes of this group. Takes a few seconds if some do not respond. */
  examine(storageOnly?: boolean): Promise<Examination>;
  /**
   * Takes the next step of a comparison of this group's nodes. Call repeatedly until it is done.
   */
  compare(): Promise<Comparison>;
  /**
   * Takes the next step of `cluster recover` in this node's group. Call repeatedly until the phase
   * is final.
   * @throws CLUSTER_NODE_UNKNOWN, RECOVERY_*, LOG_UNREACHABLE.
   */
  recover(request: RecoveryRequest): Promise<RecoveryProgress>;
  /** The first step of a shutdown: a leader completes the backup and hands over to another node. */
  stepAside(): Promise<void>;
  /** The nodes that are not running, but may still have data on their disks. */
  stopped(): Promise<readonly KnownNode[]>;
  /**
   * Deregisters a node of this group whose data is gone or will be deleted. If it is another node
   * that is still running, it is stopped first.
   * @throws PEER_UNREACHABLE, CLUSTER_NODE_UNKNOWN, CLUSTER_LAST_NODE, MACHINE_IS_VOTER.
   */
  remove(nodeId: string): Promise<void>;
  /** The slots of a group. @throws CLUSTER_NONE if there is only one group. */
  slotsOf(group: number): SlotCalls;
  /**
   * The kinds of state, such as "ACL users", in which two groups differ. @throws the same errors as
   * `SlotCalls`.
   */
  compareGroups(one: number, other: number): Promise<string[]>;
  /** Explains USERS_DIFFER if this group and an earlier one have different users; otherwise "". */
  usersProblem(): Promise<string>;
  /**
   * Gives all groups the ACL users of one.
   * @throws ADMIN_REQUEST_INVALID, USERS_*, and the errors of `SlotCalls`.
   */
  syncUsers(source: number, isDryRun: boolean): Promise<UserDifference[]>;
  /**
   * Gives the slots that no group owns to the first group, without keys.
   * @throws SLOTS_NOT_ASSIGNED, and the errors of `SlotCalls`.
   */
  assignSlots(): Promise<{ group: number; slots: string }>;
  /**
   * Removes a group without slots from the lists of all other groups.
   * @throws GROUP_REMOVAL_REFUSED, GROUP_HOME_UNKNOWN, HOME_IN_USE, and the errors of `SlotCalls`.
   */
  removeGroup(group: number, how: GroupRemoval): Promise<void>;
  /**
   * Checks that a keyring document comes from the etcd that holds a group's latest log.
   * @param replacesGroup - True if this node's data is about to replace that of its group.
   * @throws HOME_MISMATCH, DIRECTORY_UNREACHABLE.
   */
  checkHome(group: number, document: Buffer, replacesGroup?: boolean): Promise<void>;
}

/** What `syncUsers` does to one user of one group. */
export interface UserDifference {
  readonly group: number;
  readonly user: string;
  readonly change: "added" | "changed" | "deleted";
}

export interface GroupRemoval {
  /** Do not contact the group itself. */
  readonly force: boolean;
  /** The group that takes over the slots of a lost group, without their keys. */
  readonly heir?: number | undefined;
  /** Further lost groups, which are not contacted either. */
  readonly alsoLost?: readonly number[];
  /**
   * `closed`: the operator has closed the group's log in its own etcd, or that etcd is gone.
   * `named`: the operator will do so once all other checks have passed. `shared`: the log must be
   * in this node's etcd.
   */
  readonly home: "shared" | "named" | "closed";
}

/** Calls to the leader of any group. They can throw CLUSTER_NO_LEADER and SLOTS_GROUP_UNKNOWN. */
interface SlotCalls {
  state(): Promise<SlotState>;
  /**
   * Starts a slot migration to another group.
   * @param compares - Hand them over only if the groups have equal users, functions and settings.
   * @returns the number of the migration, whose result `state` reports.
   * @throws SLOTS_MOVE_RUNNING, SLOTS_NOT_OWNED, SLOTS_OTHER_DATABASE, SLOTS_REDIS_REPLICAS,
   *   SLOTS_TARGET_UNENCRYPTED.
   */
  begin(target: number, slots: SlotTable, compares?: boolean): Promise<number>;
}

/**
 * The components that a node needs in order to be a cluster member. The node closes them, even if
 * its startup fails.
 */
export interface ClusterParts {
  /** For each etcd, by the name of its setting, a function that throws what that etcd refuses. */
  readonly accessChecks?: Readonly<Record<string, () => Promise<void>>>;
  /** False until the program has applied the users and settings from its configuration. */
  readonly isConfigured?: () => boolean;
  readonly root: ClusterRoot;
  /** Absent with an external etcd. */
  readonly machine?: LocalMachine | undefined;
  readonly peers: Peers;
  /** Absent if the cluster has only this group. */
  readonly groups?: ClusterGroups;
  /** The `HOST:PORT` at which other nodes and clients reach this node. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** See `Member.tlsPort`. */
  readonly tlsPort?: number | undefined;
  readonly sentinelPort?: number | undefined;
}
