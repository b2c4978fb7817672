/**
 * Notices a flush or a write of the keyring file that the disk does not complete, as on a volume
 * that hangs. Such a disk reports no error, and a leader keeps renewing its lease while the clients
 * of its group wait. Hazard: a slow disk looks healthy at the start of each flush, and the leader's
 * role would go round among such nodes. A store therefore stays stalled until a later flush is
 * quick. See docs/decisions/0662-slow-machines.md.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import type { Clock } from "../../base/ports.ts";
import { RunningTime } from "../../base/running-time.ts";
import type { Flusher } from "./flusher.ts";

/** A disk that writes 10 MiB per second finishes even the largest run in about this time. */
const writeMsMax = 30_000;
const quickMsMax = 10_000;
/** An idle node has no further write that could show that its disk has recovered. */
const idleMsMax = 300_000;

export class StallWatch {
  isStalled = false;
  private readonly node: {
    readonly clock: Clock;
    readonly alarm: Alarm;
    readonly keeper: { readonly isWriting: boolean };
  };
  private readonly flusher: Pick<Flusher, "isWriting" | "writes">;
  /** A long request or a paused process says nothing about the disk. */
  private readonly time: RunningTime;
  /** The state at the last tick, and the time at which it changed. */
  private seen = { isWriting: false, writes: 0, sinceMs: 0 };

  constructor(node: StallWatch["node"], flusher: StallWatch["flusher"]) {
    this.node = node;
    this.flusher = flusher;
    this.time = new RunningTime(node.clock);
  }

  /** Call a few times per second. */
  tick(): void {
    const { writes } = this.flusher;
    const isWriting = this.flusher.isWriting || this.node.keeper.isWriting;
    const { seen } = this;
    const nowMs = this.time.read();
    const lastedMs = nowMs - seen.sinceMs;
    if (isWriting !== seen.isWriting || writes !== seen.writes) {
      // A write that began and ended between two ticks was quick too.
      const slowWrites = Number(seen.isWriting && lastedMs > quickMsMax);
      if (writes - seen.writes > slowWrites) this.isStalled = false;
      this.seen = { isWriting, writes, sinceMs: nowMs };
    } else if (!isWriting) {
      if (lastedMs > idleMsMax) this.isStalled = false;
    } else if (lastedMs > writeMsMax && !this.isStalled) {
      this.isStalled = true;
      this.node.alarm("store-stalled", "");
    }
  }
}
