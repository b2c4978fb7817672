/**
 * Asks the leaders of the other groups for their timelines. A base backup lists them, so that a
 * cluster restore does not mix timelines from different clusters.
 * @module
 */
import { exponentialBackoff } from "../../base/retry.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { statusCall } from "../../replica/status.ts";

/** The interval between two rounds. It is reset when the number of groups changes. */
const intervalMs = exponentialBackoff(500, 60_000);
/** A round waits this long for a slow leader. Its answer is still used when it arrives. */
const roundMsMax = 500;

export class OtherGroups {
  private readonly node: NodeSystem;
  private readonly timelines = new Map<number, string>();
  private rounds = 0;
  private dueMs = 0;
  private count = 0;

  constructor(node: NodeSystem) {
    this.node = node;
  }

  /**
   * @param listed - The timelines in the newest base, used for groups that have not responded yet.
   */
  list(listed: readonly TimelineName[]): TimelineName[] {
    const { groups } = this.node.cluster ?? {};
    // The node has not read the groups yet.
    if (groups?.all.length === 0) return [...listed];
    const others = groups?.all.filter(({ group }) => group !== groups.own) ?? [];
    return others.flatMap(({ group }) => {
      const before = listed.find((one) => one.group === group)?.timeline;
      const timeline = this.timelines.get(group) ?? before;
      return timeline === undefined ? [] : [{ group, timeline }];
    });
  }

  get isDue(): boolean {
    const { cluster, clock } = this.node;
    if (cluster?.groups === undefined) return false;
    return cluster.groups.all.length !== this.count || clock.monotonicMs() >= this.dueMs;
  }

  /** One run of the job `backup-other-groups`. */
  async ask(): Promise<void> {
    const { cluster, clock, scheduler } = this.node;
    if (cluster?.groups === undefined) return;
    const { groups, peers } = cluster;
    this.rounds = groups.all.length === this.count ? this.rounds + 1 : 1;
    this.count = groups.all.length;
    this.dueMs = clock.monotonicMs() + intervalMs(this.rounds);
    const asked = groups.all.map(async ({ group, leader }) => {
      if (group === groups.own || leader === null) return;
      const timeline =
        (await peers.atNode({ ...leader, group }, statusCall)).backup?.timeline ?? "";
      if (/^[0-9a-f]{32}$/.test(timeline)) this.timelines.set(group, timeline);
    });
    // After a failure, the next round asks again.
    await withTimeout(scheduler, roundMsMax, Promise.allSettled(asked));
  }
}
