/**
 * Runs on the leader, and deletes entries that are in enough stores. Hazard: after a node restarts
 * or loses its disk, its old liveness record still claims an index. Therefore only a node's newest
 * liveness record counts, and only while it is being renewed and the node is not waiting. The
 * newest entry is always kept, because appends refer to it.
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
  /** Size of all entries that this node has appended. */
  readonly appendedBytes: () => number;
}

const timeoutMs = 2000;
const compactionTimeoutMs = 10_000;
/**
 * etcd does not respond while it compacts a batch of up to 1,000 revisions, which takes seconds for
 * large entries. The leader therefore compacts whenever it has appended this many bytes.
 */
const compactionBytes = 16 << 20;
/** A store that is behind and makes no progress for this long is considered stalled. */
const progressMsMax = 5000;

export class Truncator {
  /** See `ReplicatedLog.keep`. */
  keptFrom = Number.POSITIVE_INFINITY;
  private readonly deps: TruncatorDeps;
  /**
   * Revision at the last compaction. Watches that lag only slightly keep the history that they
   * need.
   */
  private revision = 0;
  /** `appendedBytes` at that time. */
  private compactedBytes = 0;
  private readonly recent: RecentEntries;
  /** The term to which `recent` belongs. */
  private term = 0;
  /**
   * The last entry that is in enough stores, and the time since which later entries have been
   * missing from them.
   */
  private progress = { held: 0, sinceMs: 0 };

  constructor(deps: TruncatorDeps) {
    this.deps = deps;
    this.recent = new RecentEntries(deps.limits.keptMs, deps.limits.keptBytes);
  }

  /** The newest entry that a briefly offline node may still need. */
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

  /** For each node whose store counts, its durable index, in descending order. */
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

  /** Number of nodes in the group, including those that are not running. @throws GrpcError. */
  private async countNodes(): Promise<number> {
    const { channel, keys } = this.deps;
    const get = { kind: "get", ...keys.nodes, limit: 1, keysOnly: true } as const;
    return (await channel.transact({ success: [get] }, timeoutMs)).ranges[0].count;
  }

  /**
   * Deletes the entries that no live node needs.
   * @param pressed - True if etcd is running out of space, in which case lagging nodes are left
   *   behind.
   * @param keepsRecent - If false, briefly offline nodes are also left behind. A group with fewer
   *   nodes than `storesMin` then needs only the stores of all its nodes.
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

  /** Deletes the liveness records of processes that have exited. */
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

  /** True if compacting any later would block etcd for too long. */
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
