/**
 * Runs long vector scans in short slices, oldest first, so that other clients are served between
 * them. The client waits through its `DiskWait`, and its next attempt finds the completed scan.
 * An admitted scan has no deadline, because under overload each one would expire halfway.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import type { VectorScan } from "../../state/search/vectors/vector-scan.ts";
import { type Activity, type CommandIdentity, workKind } from "../api/activity.ts";
import type { DiskWait } from "../api/disk-wait.ts";

/** The work in one slice (about 1 ms). */
const sliceUnits = 200_000;
/** The limits for all waiting scans together: about ten seconds of work, and their memory. */
const queuedUnitsMax = 2_000_000_000;
const queuedBytesMax = 128 << 20;

/** The query to which a crash in a scan is attributed. */
export interface ScanOwner {
  readonly spec: CommandIdentity;
  readonly userName: string | undefined;
}

export class ScanQueue {
  private readonly waiting = new Map<VectorScan, ScanOwner & { readonly wait: DiskWait }>();
  private queuedUnits = 0;
  private queuedBytes = 0;
  private readonly byCommand = new WeakMap<DiskWait, VectorScan[]>();

  get isEmpty(): boolean {
    return this.waiting.size === 0;
  }

  /** The scans of a client's current command. The command adds to this list. */
  scansOf(wait: DiskWait): VectorScan[] {
    return this.byCommand.getOrInsert(wait, []);
  }

  /** Must be called when a client's command has ended. */
  release(wait: DiskWait): void {
    this.byCommand.delete(wait);
  }

  /** Makes a client wait for a scan. @returns false if the queue is full. */
  add(scan: VectorScan, wait: DiskWait, owner: ScanOwner): boolean {
    if (this.queuedUnits > queuedUnitsMax || this.queuedBytes > queuedBytesMax) return false;
    this.waiting.set(scan, { ...owner, wait });
    this.queuedUnits += scan.expectedUnits;
    this.queuedBytes += scan.bytes;
    wait.isWaiting = true;
    return true;
  }

  /** Works until the queue is empty. */
  async run(deps: { scheduler: Scheduler; activity: Activity }, signal: AbortSignal) {
    const { scheduler, activity } = deps;
    // The iterator of a Map also visits the entries that are added later.
    for (const [scan, { wait, spec, userName }] of this.waiting) {
      do {
        await scheduler.yieldNow();
        if (signal.aborted) return this.resumeAll();
        const outer = activity.enterCommand(workKind.read, spec, userName);
        try {
          for (let units = 0; units < sliceUnits && !scan.hasStopped;) units += scan.step();
        } finally {
          activity.leave(outer);
        }
      } while (!scan.hasStopped);
      this.resume(scan, wait);
    }
  }

  /** Lets the waiting clients repeat their commands, when the replica no longer serves them. */
  resumeAll(): void {
    for (const [scan, { wait }] of [...this.waiting]) this.resume(scan, wait);
  }

  private resume(scan: VectorScan, wait: DiskWait): void {
    if (!this.waiting.delete(scan)) return;
    this.queuedUnits -= scan.expectedUnits;
    this.queuedBytes -= scan.bytes;
    wait.isWaiting = false;
    wait.resume();
  }
}
