/**
 * Notices a data disk that hangs. Such a disk reports no error, and its node keeps renewing its
 * lease. Three kinds of threads wait for it: the store's workers, the threads that fetch records,
 * and libuv's pool. The last kind gets a probe, so that an idle member finds out as well.
 *
 * Hazard: all disks of a group may pause together, and a process that waits for a disk cannot exit.
 * So the node keeps running, and only its rank changes. See docs/design/replication.md#who-leads.
 * @module
 */
import type { Job } from "../base/job.ts";
import { RunningTime } from "../base/running-time.ts";
import { withTimeout } from "../base/timeout.ts";
import { keyringFileFolder } from "../control/keeper.ts";
import { isDiskFull } from "../formats/files/batch-file.ts";
import type { ReplicaParts } from "./parts.ts";

/** A disk that writes 10 MiB per second finishes even the largest run in about this time. */
const waitMsMax = 30_000;
/** Disks that pause together are noticed up to 20 seconds apart, because each node probes alone. */
const silentMsMin = 10_000;
/** An ordinary flush may wait for less than this. */
const waitingMsMin = 1000;
const probeEveryMs = 5000;
/**
 * Most probes write no bytes. They still wait for a frozen file system or a device's cache, but
 * not for every device. A block costs 16 KiB with ext4's journal, which makes 71 MB a day.
 */
const probesPerBlock = 4;
const blockBytes = 4096;
const closeMsMax = 1000;

type Watched = Pick<ReplicaParts, "node" | "flusher" | "store" | "jobs">;

/** The oldest operation of one kind that has not returned. */
interface Wait {
  readonly number: number;
  /** The running time at which it was first seen. */
  readonly sinceMs: number;
}

export class StallWatch {
  /** For how long the oldest operation has waited for the disk. */
  waitedMs = 0;
  private readonly replica: Watched;
  private readonly probing: Job;
  /** A long request or a paused process says nothing about the disk. */
  private readonly time: RunningTime;
  private waits = new Map<string, Wait>();
  /** The probes that the disk has answered, and those that have been begun or have failed. */
  private readonly probes = { answered: 0, begun: 0, errorCode: "" };

  constructor(replica: Watched) {
    const { node, jobs } = replica;
    this.replica = replica;
    this.time = new RunningTime(node.clock);
    // A single node has nobody to hand over to.
    const isDue = (): boolean => node.cluster !== null && node.keeper.exists;
    const options = { everyMs: probeEveryMs, isDue };
    this.probing = jobs.whileServing("disk-probe", options, () => this.probe());
  }

  /** True if the disk may have begun to hang. */
  get isWaiting(): boolean {
    return this.waitedMs > waitingMsMin;
  }

  /** True if the node should not be given the role of the leader, although it may keep it. */
  get isSilent(): boolean {
    return this.waitedMs > silentMsMin;
  }

  get isStalled(): boolean {
    return this.waitedMs > waitMsMax;
  }

  /** True if a read on the main thread might never return. A slow flush is no evidence of that. */
  get mayHangReads(): boolean {
    const read = this.waits.get("a read");
    return this.isStalled || (read !== undefined && this.time.read() - read.sinceMs > waitingMsMin);
  }

  /** Call a few times per second. */
  tick(): void {
    const { node, flusher, store } = this.replica;
    const { answered, begun, errorCode } = this.probes;
    const nowMs = this.time.read();
    const pending = Object.entries({
      "a flush": flusher.isWriting ? flusher.writes : null,
      "a read": store.fetcher.oldestRead,
      "a test write": begun > answered ? answered : null,
    });
    const before = this.waits;
    const wasStalled = this.isStalled;
    this.waits = new Map();
    this.waitedMs = 0;
    let longest = "";
    for (const [kind, number] of pending) {
      if (number === null) continue;
      const known = before.get(kind);
      const wait = known?.number === number ? known : { number, sinceMs: nowMs };
      this.waits.set(kind, wait);
      if (nowMs - wait.sinceMs <= this.waitedMs) continue;
      this.waitedMs = nowMs - wait.sinceMs;
      longest = kind;
    }
    if (!this.isStalled || wasStalled) return;
    const detail = errorCode === "" ? `${longest} is waiting` : `test writes get ${errorCode}`;
    node.alarm("store-stalled", detail);
  }

  /** A disk that keeps refusing the write counts as silent. A full one has its own rules. */
  private async probe(): Promise<void> {
    const { probes } = this;
    const { disk, options } = this.replica.node;
    const path = `${options.dataDir}/${keyringFileFolder}/disk-probe`;
    // Only a block shows whether the disk still refuses one.
    const hasBlock = probes.begun++ % probesPerBlock === 0 || probes.errorCode !== "";
    const data = Buffer.alloc(hasBlock ? blockBytes : 0);
    probes.errorCode = await disk.overwriteAsync(path, data).then(
      () => "",
      (error: NodeJS.ErrnoException) => (isDiskFull(error) ? "" : (error.code ?? error.name)),
    );
    if (probes.errorCode === "") probes.answered = probes.begun;
  }

  /** Waits briefly for a probe in flight, so that a stopped node no longer writes. */
  async close(): Promise<void> {
    await withTimeout(this.replica.node.scheduler, closeMsMax, this.probing.idle());
  }
}
