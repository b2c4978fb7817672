/**
 * Deletes entries that enough stores hold, as the leader. Hazard: a node restarts or loses its
 * disk, and its old liveness record still names an index. So only the newest liveness record of a
 * node counts, and only while it is renewed, and its node does not wait. The newest entry always
 * stays: appends name it.
 * @module
 */
import type { Clock } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { writtenAt } from "../client/requests.ts";
import type { GroupKeys } from "../format/keys.ts";
import type { EtcdLogLimits } from "../format/limits.ts";
import type { Heartbeat } from "../group/heartbeat.ts";
import type { LogTail } from "../group/tail.ts";
import type { GroupView } from "../group/view.ts";
import type { EtcdLeader } from "./lead.ts";
import { RecentEntries } from "./recent-entries.ts";

export interface TruncatorDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly tail: LogTail;
  readonly heartbeat: Heartbeat;
  readonly leadership: EtcdLeader;
  readonly self: { readonly nodeId: string };
  readonly clock: Clock;
  readonly limits: EtcdLogLimits;
  /** Size of all entries that this node has appended. */
  readonly appendedBytes: () => number;
}

const timeoutMs = 2000;
const compactionTimeoutMs = 10_000;
/**
 * etcd answers nothing while it compacts up to 1,000 revisions, which takes seconds if they are
 * large entries. So the leader compacts whenever it has appended this much.
 */
const compactionBytes = 16 << 20;
/** Stores that lack entries and take none for this long do not count as working. */
const progressMsMax = 5000;

export class Truncator {
  /** See `ReplicatedLog.keep`. */
  keptFrom = Number.POSITIVE_INFINITY;
  private readonly deps: TruncatorDeps;
  /** Revision at the last compaction. Watches that are not much slower keep what they need. */
  private revision = 0;
  /** `appendedBytes` at that time. */
  private compactedBytes = 0;
  private readonly recent: RecentEntries;
  /** The term to which `recent` belongs. */
  private term = 0;
  /** The entry that enough stores hold, and since when they lack later ones. */
  private progress = { held: 0, sinceMs: 0 };

  constructor(deps: TruncatorDeps) {
    this.deps = deps;
    this.recent = new RecentEntries(deps.limits.keptMs, deps.limits.keptBytes);
  }

  /** The newest entry that a node may still need which was away for a short time. */
  private notRecent(): number {
    const { leadership, tail, clock, appendedBytes } = this.deps;
    if (this.term !== leadership.term) this.recent.reset();
    this.term = leadership.term;
    return this.recent.note({
      index: tail.last,
      bytes: appendedBytes(),
      atMs: clock.monotonicMs(),
    });
  }

  /** For each node whose store counts, the index up to which it is durable. Descending. */
  private durable(): number[] {
    const { view, heartbeat, self } = this.deps;
    const newest = new Map<string, { createRevision: number; synced: number }>();
    for (const [incarnation, liveness] of view.livenessRecords) {
      if (!liveness.isMember) continue;
      const other = newest.get(liveness.nodeId);
      if (other !== undefined && other.createRevision > liveness.createRevision) continue;
      const synced = view.isAlive(liveness) ? (view.synced.get(incarnation) ?? 0) : -1;
      newest.set(liveness.nodeId, { createRevision: liveness.createRevision, synced });
    }
    newest.set(self.nodeId, { createRevision: 0, synced: heartbeat.synced });
    const held = [...newest.values()].map(({ synced }) => synced).filter((synced) => synced >= 0);
    return held.sort((one, other) => other - one);
  }

  /** The reason why no entries can be deleted; null if there is none. Call it once a second. */
  obstacle(): string | null {
    const { tail, clock, limits } = this.deps;
    const { storesMin } = limits;
    const durable = this.durable();
    if (durable.length < storesMin)
      return `only ${durable.length} of the ${storesMin} nodes that must hold an entry run`;
    const held = durable[storesMin - 1];
    const nowMs = clock.monotonicMs();
    if (held !== this.progress.held || held >= tail.last) this.progress = { held, sinceMs: nowMs };
    if (nowMs - this.progress.sinceMs < progressMsMax) return null;
    return `fewer than ${storesMin} nodes have the entries after ${held} in their stores`;
  }

  /** Number of the group's nodes, also those that do not run. @throws GrpcError. */
  private async countNodes(): Promise<number> {
    const { channel, keys } = this.deps;
    const get = { kind: "get", ...keys.nodes, limit: 1, keysOnly: true } as const;
    return (await channel.transact({ success: [get] }, timeoutMs)).ranges[0].count;
  }

  /**
   * Deletes what no live node needs.
   * @param pressed - etcd runs out of space: nodes that lag are left behind.
   * @param keepsRecent - False: nodes that are away for a short time are left behind, too. A
   *   group with fewer nodes than `storesMin` then needs only the stores of all its nodes.
   */
  async run(pressed: boolean, keepsRecent = true): Promise<void> {
    const { channel, keys, tail, leadership, limits } = this.deps;
    let { storesMin } = limits;
    if (!keepsRecent && this.durable().length < storesMin)
      storesMin = Math.min(storesMin, (await this.countNodes().catch(() => 0)) || storesMin);
    if (!leadership.leads) return;
    const durable = this.durable();
    const notRecent = this.notRecent();
    if (durable.length < storesMin) return;
    const held = pressed
      ? durable[storesMin - 1]
      : Math.min(durable.at(-1) as number, keepsRecent ? notRecent : Number.POSITIVE_INFINITY);
    const { last, lastRevision } = tail;
    const before = Math.min(held + 1, last, pressed ? last : this.keptFrom);
    if (before <= tail.first) return;
    try {
      const { succeeded } = await channel.transact(
        {
          compare: [
            leadership.mine,
            writtenAt(keys.lost, 0),
            writtenAt(keys.entry(last), lastRevision),
          ],
          success: keys.entryDeletion(before),
        },
        timeoutMs,
      );
      if (succeeded) tail.first = Math.max(tail.first, before);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
    }
  }

  /** Deletes the liveness records of processes that have ended. */
  async removeSilent(): Promise<void> {
    const { channel, keys, view, heartbeat, leadership } = this.deps;
    for (const [incarnation, liveness] of view.livenessRecords) {
      if (!leadership.leads || heartbeat.graceMs > 0) return;
      if (incarnation === heartbeat.incarnation || view.isAlive(liveness)) continue;
      const compare = [
        leadership.mine,
        writtenAt(keys.liveness(incarnation), liveness.modRevision),
      ];
      await channel.transact({ compare, success: keys.livenessDeletion(incarnation) }, timeoutMs);
    }
  }

  /** True if a later compaction would stop etcd for too long. */
  get hasMuchGarbage(): boolean {
    return this.deps.appendedBytes() - this.compactedBytes >= compactionBytes;
  }

  /** Frees the space of deleted and replaced values, up to the revision of the previous call. */
  async compact(): Promise<void> {
    const { channel, heartbeat } = this.deps;
    const { revision } = this;
    this.revision = heartbeat.revision;
    this.compactedBytes = this.deps.appendedBytes();
    if (revision === 0) return;
    await channel.compact(revision, compactionTimeoutMs);
  }
}
