/**
 * Calls the leaders of the groups of a cluster.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { difference } from "../../base/slots.ts";
import type { PeerNetwork } from "../../replica/api/peer-api.ts";
import type { OutgoingMove } from "../../state/keyspace/slots/state.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

const pollMs = 5;

export class GroupCalls implements GroupCalls {
  private readonly groups: ClusterGroups;
  private readonly peers: PeerNetwork;
  private readonly scheduler: Scheduler;

  constructor(groups: ClusterGroups, peers: PeerNetwork, scheduler: Scheduler) {
    this.groups = groups;
    this.peers = peers;
    this.scheduler = scheduler;
  }

  get own(): number {
    return this.groups.own;
  }

  /** @throws SLOTS_GROUP_UNKNOWN, CLUSTER_NO_LEADER, and the error of the leader. */
  async call(group: number, request: Buffer): Promise<Buffer> {
    const leader = this.leaderOf(group);
    const calls = this.peers.to(leader, group === this.own ? undefined : group);
    try {
      return await calls.slots(request);
    } catch (error) {
      // Another node may lead by now.
      await this.groups.refresh();
      throw error;
    }
  }

  private leaderOf(group: number): Member {
    const found = this.groups.all.find((one) => one.group === group);
    if (found === undefined) throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${group}`);
    if (found.leader === null) {
      void this.groups.refresh();
      throw new StrongroomError("CLUSTER_NO_LEADER", `group ${group}`);
    }
    return found.leader;
  }

  async isKnown({ target, slots }: OutgoingMove): Promise<void> {
    for (;;) {
      const found = this.groups.all.find(({ group }) => group === target);
      if (found !== undefined && !difference(slots, found.slots).includes(1)) return;
      await this.groups.refresh();
      await this.scheduler.delay(pollMs);
    }
  }
}
