/**
 * Keeps the entries in the log that the backup still needs. Hazard: a destination that is down
 * would fill the disk or etcd, and stop the writes. So log retention ends at its limit, and when
 * space runs short. The backup has a gap only if the log then deletes an entry that the shipper
 * lacks.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Capture } from "./capture.ts";

const retentionBytesDefault = 2 ** 30;
/** A backup that is not farther behind works: the copies in memory have what it needs. */
const workingLagMsMax = 2000;
/** From a quarter on, etcd's leader leaves slow nodes behind. */
const etcdShareMax = 0.2;
/** Multiples of the disk's reserve, which ordinary writes must not use. */
const freeReservesMin = 2;

/** A moment of the log. */
export interface Mark {
  readonly atMs: number;
  readonly loggedBytes: number;
}

export class LogRetention {
  readonly bytesMax: number;
  private readonly replica: Replica;
  private readonly capture: Capture;
  /** Everything before this moment is at the destination. */
  private shippedTo: Mark;
  /** The reason why log retention has ended; null while it lasts. */
  private dropped: string | null = null;
  private isReported = false;
  /** The log may delete the entries up to this one, whatever the backup needs. */
  private releasedTo = 0;
  private keptFrom = 0;

  constructor(replica: Replica, capture: Capture) {
    const { node, cluster, log } = replica;
    this.replica = replica;
    this.capture = capture;
    this.bytesMax = node.options.backupHold ?? retentionBytesDefault;
    const { atMs, loggedBytes } = this.mark();
    // The whole log may be from the time when the destination was down.
    this.shippedTo = { atMs, loggedBytes: loggedBytes - (cluster === null ? log.bytes : 0) };
  }

  mark(): Mark {
    return { atMs: this.replica.node.clock.monotonicMs(), loggedBytes: this.capture.loggedBytes };
  }

  /** The backup needs no entry from before this moment. */
  caughtUp({ atMs, loggedBytes }: Mark): void {
    this.shippedTo = { atMs, loggedBytes };
    this.dropped = null;
    this.isReported = false;
  }

  /** Some of the entries that the backup lacked are at the destination. */
  shipped(bytes: number, count: number): void {
    const { capture, shippedTo } = this;
    const loggedBytes = shippedTo.loggedBytes + bytes + count * capture.costOf(0);
    this.shippedTo = { ...shippedTo, loggedBytes: Math.min(loggedBytes, capture.loggedBytes) };
  }

  /** Age of the oldest entry that is not at the destination, in milliseconds. */
  get lagMs(): number {
    return this.mark().atMs - this.shippedTo.atMs;
  }

  /** An upper bound of the space that these entries take in the log. */
  get bytes(): number {
    const { cluster, log } = this.replica;
    const bytes = this.capture.loggedBytes - this.shippedTo.loggedBytes;
    return this.dropped !== null ? 0 : Math.min(bytes, cluster === null ? log.bytes : bytes);
  }

  /** True if the data's volume has no room for files that only the backup needs. */
  get isDiskShort(): boolean {
    const { usage, isShort, backpressure } = this.replica.space;
    return isShort || backpressure || usage.freeBytes < freeReservesMin * usage.reserveBytes;
  }

  private get works(): boolean {
    return this.lagMs <= workingLagMsMax;
  }

  /** The reason to end log retention; null if there is none. */
  private excess(): string | null {
    const { cluster } = this.replica;
    if (this.bytes > this.bytesMax && !this.works) return "the log has outgrown --backup-hold";
    if (cluster === null) return this.isDiskShort ? "the disk runs short" : null;
    return cluster.space.usedShare >= etcdShareMax ? "etcd runs short" : null;
  }

  /**
   * Call it a few times per second while the node leads.
   * @param shippedIndex - The last entry at the destination; null if that is not known.
   * @returns true if the log may delete entries that the backup needs.
   */
  tick(shippedIndex: number | null): boolean {
    const { machine, node } = this.replica;
    if (shippedIndex === machine.appliedIndex) this.caughtUp(this.mark());
    this.dropped ??= this.excess();
    if (this.dropped !== null && !this.works && !this.isReported) {
      const error = new StrongroomError("BACKUP_HOLD_ENDED", this.dropped);
      node.alarm("backup-hold-ended", error, error.explain());
      this.isReported = true;
    }
    const needed = (shippedIndex ?? 0) + 1;
    const from =
      this.dropped !== null ? Number.POSITIVE_INFINITY : Math.max(needed, this.releasedTo + 1);
    this.keep(from);
    return from > needed;
  }

  /** Lets the log delete all present entries, from the next `tick` on. */
  release(): void {
    this.releasedTo = this.replica.log.last;
  }

  private keep(from: number): void {
    const { log, store, cluster, node } = this.replica;
    const flushed = store.durable.appliedIndex;
    const wasHeld = from > this.keptFrom && this.keptFrom <= flushed;
    this.keptFrom = from;
    log.keep(from);
    // The next flush may be far away. The leader of a shared log truncates each second.
    if (!wasHeld || cluster !== null) return;
    log.truncate((flushed + 1) as LogIndex).catch((error) => node.alarm("log-truncate", error));
  }
}
