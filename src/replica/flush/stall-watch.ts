/**
 * Notices a flush that does not end, as on a volume that hangs. Hazard: such a disk reports no
 * error, and a leader keeps renewing its lease while all writers of its group wait for the flush.
 * See docs/decisions/0662-slow-machines.md.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import type { Clock } from "../../base/ports.ts";
import { RunningTime } from "../../base/running-time.ts";
import type { Flusher } from "./flusher.ts";

/** A disk that writes 10 MiB per second finishes even the largest run in about this time. */
const flushMsMax = 30_000;

export class StallWatch {
  isStalled = false;
  private readonly node: { readonly clock: Clock; readonly alarm: Alarm };
  private readonly flusher: Pick<Flusher, "currentRun">;
  /** A long request or a paused process says nothing about the disk. */
  private readonly time: RunningTime;
  private watched: { readonly run: object | null; readonly sinceMs: number } | null = null;

  constructor(node: StallWatch["node"], flusher: StallWatch["flusher"]) {
    this.node = node;
    this.flusher = flusher;
    this.time = new RunningTime(node.clock);
  }

  /** Call a few times per second. */
  tick(): void {
    const nowMs = this.time.read();
    const run = this.flusher.currentRun;
    if (this.watched?.run !== run) this.watched = { run, sinceMs: nowMs };
    const wasStalled = this.isStalled;
    this.isStalled = run !== null && nowMs - this.watched.sinceMs > flushMsMax;
    if (this.isStalled && !wasStalled) this.node.alarm("store-stalled", "");
  }
}
