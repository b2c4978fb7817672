/**
 * Runs on the leader, and deletes the entries that every enrolled node has in its store. A node
 * that is down or lagging is left behind only if etcd is short of space. See
 * docs/design/replication.md#log-retention.
 *
 * Hazard: after a node restarts or loses its disk, its old liveness record still claims an index.
 * Therefore only a node's newest liveness record counts, and only while it is being renewed and the
 * node is not waiting. The newest entry is always kept, because appends refer to it.
 * @module
 */
import type { Clock } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import type { KnownNode } from "../../cluster-log.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { writtenAt } from "../client/requests.ts";
import type { GroupKeys } from "../format/keys.ts";
import type { EtcdLogLimits } from "../format/limits.ts";
import type { Heartbeat } from "../group/heartbeat.ts";
import type { LogTail } from "../group/tail.ts";
import type { GroupView } from "../group/view.ts";
import type { EtcdLeader } from "./lead.ts";

interface TruncatorDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly tail: LogTail;
  readonly heartbeat: Heartbeat;
  readonly leadership: EtcdLeader;
  readonly self: { readonly nodeId: string };
  readonly clock: Clock;
  readonly limits: EtcdLogLimits;
}

const timeoutMs = 2000;
/** etcd handles no other write while it deletes a range, and reports each key to the followers. */
export const stepEntriesMax = 2000;
/** A larger backlog is left to the next runs. */
const stepsMax = 10;
/** Far more than any group has. It bounds the response of an untrusted etcd. */
const nodesMax = 1000;
/** A store that is behind and makes no progress for this long is considered stalled. */
const progressMsMax = 5000;

export class Truncator {
  /** See `ReplicatedLog.keep`. */
  keptFrom = Number.POSITIVE_INFINITY;
  private readonly deps: TruncatorDeps;
  /**
   * The entries before `before` are no longer kept for any node. A shortage ends after the first
   * deletions, but stopping there would leave etcd nearly short of space, and help no node.
   */
  private released = { term: 0, before: 0 };
  /**
   * The last entry that is in enough stores, and the time since which later entries have been
   * missing from them.
   */
  private progress = { held: 0, sinceMs: 0 };

  constructor(deps: TruncatorDeps) {
    this.deps = deps;
  }

  /** The durable index of each node whose store counts. */
  private stores(): Map<string, number> {
    const { view, heartbeat, self } = this.deps;
    const newest = new Map<string, { createRevision: number; synced: number }>();
    for (const [incarnation, liveness] of view.livenessRecords) {
      if (!liveness.isMember || liveness.isIncompatible) continue;
      const other = newest.get(liveness.nodeId);
      if (other !== undefined && other.createRevision > liveness.createRevision) continue;
      const synced = view.isAlive(liveness) ? (view.synced.get(incarnation) ?? 0) : -1;
      newest.set(liveness.nodeId, { createRevision: liveness.createRevision, synced });
    }
    newest.set(self.nodeId, { createRevision: 0, synced: heartbeat.synced });
    const counted = [...newest].filter(([, { synced }]) => synced >= 0);
    return new Map(counted.map(([nodeId, { synced }]) => [nodeId, synced]));
  }

  /** The same indexes, in descending order. */
  private durable(): number[] {
    return [...this.stores().values()].sort((one, other) => other - one);
  }

  /** The reason why no entries can be deleted; null if there is none. Call once a second. */
  obstacle(): string | null {
    const { tail, clock, limits } = this.deps;
    const { storesMin } = limits;
    const durable = this.durable();
    if (durable.length < storesMin)
      return `only ${durable.length} of the ${storesMin} nodes that must hold an entry are running`;
    const held = durable[storesMin - 1];
    const nowMs = clock.monotonicMs();
    if (held !== this.progress.held || held >= tail.last) this.progress = { held, sinceMs: nowMs };
    if (nowMs - this.progress.sinceMs < progressMsMax) return null;
    return `fewer than ${storesMin} nodes have the entries after ${held} in their stores`;
  }

  /** The group's nodes, including those that are not running. @throws GrpcError. */
  private async enrolled(): Promise<KnownNode[]> {
    const { channel, keys } = this.deps;
    const get = { kind: "get", ...keys.nodes, limit: nodesMax } as const;
    const { ranges } = await channel.transact({ success: [get] }, timeoutMs);
    return ranges[0].found.map(({ key, value }) => ({
      nodeId: key.toString("utf8", keys.nodes.key.length),
      clientAddress: value.toString(),
    }));
  }

  /** The first entry that must stay. */
  private firstNeeded(enrolled: readonly KnownNode[], pressed: boolean, purges: boolean): number {
    const { tail, view, leadership, limits } = this.deps;
    const { term } = leadership;
    const stores = this.stores();
    const durable = this.durable();
    const storesMin = Math.min(limits.storesMin, (purges && enrolled.length) || Infinity);
    if (durable.length < storesMin) return 0;
    const firstUnsafe = Math.min(durable[storesMin - 1] + 1, tail.last);
    if (pressed || tail.last - tail.first >= limits.keptEntriesMax)
      this.released = { term, before: firstUnsafe };
    // A node that has lost its data directory returns at the same address with a new id.
    const present = enrolled.filter(({ nodeId }) => stores.has(nodeId));
    const isAway = ({ nodeId, clientAddress }: KnownNode): boolean =>
      !stores.has(nodeId) &&
      (view.members.some((one) => one.nodeId === nodeId && one.alive) ||
        present.filter((one) => one.clientAddress === clientAddress).length !== 1);
    const awaitsNode = !purges && enrolled.some(isAway);
    const firstWanted = Math.max(
      awaitsNode ? 0 : (durable.at(-1) as number) + 1,
      this.released.term === term ? this.released.before : 0,
    );
    return Math.min(firstUnsafe, firstWanted, pressed ? Infinity : this.keptFrom);
  }

  /**
   * Deletes entries that no node needs. If etcd does not respond, the next run tries again.
   * @param pressed - True if etcd is running out of space.
   * @param purges - If true, only running nodes are waited for. A group with fewer nodes than
   *   `storesMin` then needs only the stores of all its nodes.
   */
  async run(pressed: boolean, purges = false): Promise<void> {
    const { channel, keys, tail, leadership } = this.deps;
    if (tail.first >= tail.last) return;
    try {
      const enrolled = await this.enrolled();
      for (let step = 0; step < stepsMax && leadership.mayAppend; step++) {
        const { first, last, lastRevision } = tail;
        const needed = this.firstNeeded(enrolled, pressed, purges);
        const before = Math.min(needed, first + stepEntriesMax);
        if (before <= first) return;
        const compare = [
          leadership.mine,
          writtenAt(keys.lost, 0),
          writtenAt(keys.entry(last), lastRevision),
        ];
        const success = keys.entryDeletion(before);
        if (!(await channel.transact({ compare, success }, timeoutMs)).succeeded) return;
        tail.first = Math.max(tail.first, before);
      }
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    }
  }

  /** Deletes the liveness records of processes that have exited. */
  async removeSilent(): Promise<void> {
    const { channel, keys, view, heartbeat, leadership } = this.deps;
    for (const [incarnation, liveness] of view.livenessRecords) {
      if (!leadership.mayAppend || heartbeat.graceMs > 0) return;
      if (incarnation === heartbeat.incarnation || view.isAlive(liveness)) continue;
      const compare = [
        leadership.mine,
        writtenAt(keys.liveness(incarnation), liveness.modRevision),
      ];
      await channel.transact({ compare, success: keys.livenessDeletion(incarnation) }, timeoutMs);
    }
  }
}
