/**
 * Asks the leaders of the other groups for their timelines. A base lists them, so that a restore
 * of the cluster does not mix timelines of different clusters.
 * @module
 */

import type { TimelineName } from "../../formats/backup/names.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { statusCall } from "../../replica/status.ts";

/** The pause between two rounds. It doubles while nothing changes. */
const pauseMs = { first: 500, max: 60_000 } as const;

export class OtherGroups {
  private readonly node: NodeSystem;
  private readonly timelines = new Map<number, string>();
  private pauseMs: number = pauseMs.first;
  private dueMs = 0;
  private count = 0;

  constructor(node: NodeSystem) {
    this.node = node;
  }

  /** @param listed - Those of the newest base, for groups that have not answered yet. */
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

  /** Call it a few times per second. */
  tick(): void {
    const { cluster, clock } = this.node;
    if (cluster?.groups === undefined) return;
    const { groups, peers } = cluster;
    const nowMs = clock.monotonicMs();
    if (groups.all.length !== this.count) this.pauseMs = pauseMs.first;
    else if (nowMs < this.dueMs) return;
    this.count = groups.all.length;
    this.dueMs = nowMs + this.pauseMs;
    this.pauseMs = Math.min(2 * this.pauseMs, pauseMs.max);
    for (const { group, leader } of groups.all) {
      if (group === groups.own || leader === null) continue;
      const note = (timeline = ""): void => {
        if (/^[0-9a-f]{32}$/.test(timeline)) this.timelines.set(group, timeline);
      };
      const status = peers.atNode({ ...leader, group }, statusCall);
      // The next round asks again.
      status.then(({ backup }) => note(backup?.timeline)).catch(() => {});
    }
  }
}
