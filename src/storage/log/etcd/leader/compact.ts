/**
 * Runs on the leader, and lets etcd free the space of deleted and replaced values. Hazard: each
 * compaction visits all keys, which takes minutes for a long log. etcd queues further requests in
 * the meantime, so frequent ones would delay the compaction that frees space for hours.
 * @module
 */
import type { Clock } from "../../../../base/ports.ts";
import type { EtcdChannel } from "../client/channel.ts";

interface CompactionDeps {
  readonly channel: Pick<EtcdChannel, "compact">;
  readonly tail: { readonly first: number };
  readonly heartbeat: { readonly revision: number };
  readonly clock: Clock;
  /** Size of all entries that this node has appended. */
  readonly appendedBytes: () => number;
}

const timeoutMsMin = 10_000;
const pauseMsMin = 30_000;
/** The timeout and the usual pause are at least this multiple of the last compaction's duration. */
const durationFactor = 4;
/** A longer duration means that this process or etcd was paused. */
const durationMsMax = 600_000;
/**
 * etcd does not respond while it compacts a batch of up to 1,000 revisions, which takes seconds for
 * large entries. While the leader deletes entries, it therefore compacts after this many new bytes.
 */
const garbageBytesMax = 16 << 20;

export class Compaction {
  private readonly deps: CompactionDeps;
  private isRunning = false;
  /** The state when the last compaction began. */
  private last = { revision: 0, first: 0, appendedBytes: 0, atMs: Number.NEGATIVE_INFINITY };
  private tookMs = 0;

  constructor(deps: CompactionDeps) {
    this.deps = deps;
  }

  private get isDue(): boolean {
    const { tail, clock, appendedBytes } = this.deps;
    const { last } = this;
    if (tail.first > last.first && appendedBytes() - last.appendedBytes >= garbageBytesMax)
      return true;
    return clock.monotonicMs() - last.atMs >= Math.max(pauseMsMin, durationFactor * this.tookMs);
  }

  /**
   * Compacts if it is time to. It stops at the revision at which the last compaction began, so that
   * watches that lag only slightly keep the history that they need.
   * @param pressed - True if etcd is running out of space.
   * @throws GrpcError.
   */
  async run(pressed: boolean): Promise<void> {
    if (this.isRunning || !(pressed || this.isDue)) return;
    const { channel, tail, heartbeat, clock } = this.deps;
    const { revision } = this.last;
    const atMs = clock.monotonicMs();
    const appendedBytes = this.deps.appendedBytes();
    this.last = { revision: heartbeat.revision, first: tail.first, appendedBytes, atMs };
    if (revision === 0) return;
    this.isRunning = true;
    try {
      await channel.compact(revision, Math.max(timeoutMsMin, durationFactor * this.tookMs));
    } finally {
      this.isRunning = false;
      this.tookMs = Math.min(clock.monotonicMs() - atMs, durationMsMax);
    }
  }
}
