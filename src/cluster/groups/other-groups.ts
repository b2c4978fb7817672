/**
 * What a node does with the other groups of its cluster: it keeps their list current, introduces
 * its own group to them, migrates hash slots, and asks whether its own group has been removed.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { firstGeneration } from "../../control/document.ts";
import type { Replica } from "../../replica/replica.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import type { ClusterRoot } from "../../storage/log/cluster-log.ts";
import { addSetupJob } from "./group-setup.ts";
import { addUsersCheck } from "./group-users.ts";
import { Introductions } from "./introductions.ts";
import { confirmedRemoval } from "./removed-groups.ts";
import { type GroupCalls, groupCallsOf, RemoteSide, slotCalls } from "./slots/group-calls.ts";
import { SlotMigrations } from "./slots/slot-migrations.ts";
import type { ClusterTrust } from "./trust.ts";

/**
 * How long a starting node waits to read the other groups' keys and members from etcd. The same
 * timeout applies when a node asks those groups whether its own group has been removed.
 */
const meetingMsMax = 2000;

export class OtherGroups {
  /** Null if there is only one group. */
  slotMigrations: SlotMigrations | null = null;
  private groupCalls: GroupCalls | null = null;
  private readonly replica: Replica;
  private readonly trust: ClusterTrust;
  /** True once this node has caught up with the log, which records the other groups. */
  private hasList = false;
  private readonly introductions: Introductions;

  constructor(replica: Replica, root: ClusterRoot, trust: ClusterTrust) {
    this.replica = replica;
    this.trust = trust;
    this.introductions = new Introductions({
      jobs: replica.jobs,
      sideOf: (group) => this.slotsOf(group),
      known: () => trust.known,
      mayTell: (group) => this.isListCurrent && trust.accepted.has(group),
      recovered:
        replica.node.keeper.document.generation > firstGeneration ? root.place.group : null,
    });
  }

  /** Starts serving the other groups' calls, and adds the jobs that only several groups need. */
  start(): void {
    const { replica } = this;
    const { peers } = replica.node;
    const groups = replica.node.cluster?.groups;
    if (groups === undefined) return;
    this.groupCalls = groupCallsOf(peers, groups, replica.node.scheduler);
    this.slotMigrations = new SlotMigrations(replica, this.groupCalls);
    peers.serve(this.slotMigrations, slotCalls);
    this.slotMigrations.addJobs(replica.jobs);
    addUsersCheck(replica, groups, (group) => this.slotsOf(group));
    const asking = { everyMs: 1000, isDue: () => groups.directory?.isMarkedRemoved === true };
    replica.jobs.whileServing("group-removal", asking, async () => {
      const removal = await this.removal();
      if (removal !== null) replica.node.revoked(removal);
    });
  }

  /**
   * Reads the other groups' keys and members from etcd, and gives up waiting for them after a
   * timeout. Call this after `join`.
   */
  async meet(): Promise<void> {
    const { cluster, scheduler } = this.replica.node;
    const groups = cluster?.groups;
    if (groups === undefined) return;
    this.hasList = true;
    this.shareList();
    const meet = async (): Promise<void> => {
      await groups.refresh();
      await this.trust.settled("directory");
      // Two refreshes are needed: the first finds the groups that this node has just authenticated,
      // and the second finds the nodes of those groups.
      await groups.refresh();
      await groups.refresh();
    };
    await withTimeout(scheduler, meetingMsMax, meet());
    addSetupJob(this.replica, groups);
  }

  /**
   * Asks the other groups whether this node's group has been removed from the cluster.
   * @returns GROUP_REMOVED if one of them confirms the removal before the timeout, otherwise null.
   */
  async removal(): Promise<StrongroomError | null> {
    const { cluster, scheduler } = this.replica.node;
    if (cluster?.groups === undefined) return null;
    const asking = confirmedRemoval(cluster.groups, (group) => this.slotsOf(group));
    return withTimeout(scheduler, meetingMsMax, asking, () => null);
  }

  /**
   * True if this node has applied enough of the log to have an up-to-date list of the other groups,
   * and is not in the middle of applying an entry.
   */
  get isListCurrent(): boolean {
    const { hasCaughtUp, machine, isBehindKeyring } = this.replica;
    return this.hasList && hasCaughtUp && !machine.midEntry && !isBehindKeyring;
  }

  /**
   * Passes the list of the other groups, as recorded in this group's log, to `ClusterTrust`, which
   * decides whose connections this node accepts.
   */
  shareList(): void {
    if (!this.isListCurrent) return;
    const { engine, node } = this.replica;
    const list = readGroupList(engine.slots.rows);
    // A group's log lists only the other groups. If this is group 0, and it owns all hash slots but
    // finds its own number in that list, its data comes from another cluster. Ignore the outdated
    // list, which the leader is about to replace.
    const isStale = node.cluster?.groups?.own === 0 && list.has(0);
    this.trust.useList(isStale && !engine.slots.table?.includes(0) ? new Map() : list);
    if (!this.replica.state.isRegisteredLeader) return;
    for (const group of this.trust.accepted.keys()) this.introductions.add(group);
  }

  /**
   * Returns a handle for calls to the leader of a group.
   * @throws CLUSTER_NONE.
   */
  slotsOf(group: number): RemoteSide {
    if (this.groupCalls === null)
      throw new StrongroomError("CLUSTER_NONE", "there is only one group");
    return new RemoteSide(this.groupCalls, group);
  }
}
