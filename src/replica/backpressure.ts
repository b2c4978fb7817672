/**
 * Makes writers wait while the log, the flusher or the memory limit cannot keep up with them. They
 * wait before they are submitted, because an entry that is already in the log must be applied.
 * Hazard: a writer that nobody wakes hangs, so every way to wait here ends in `lift`.
 * @module
 */

import { proposedBytesFor } from "../base/memory-budget.ts";
import type { Observers } from "./api/observers.ts";
import type { MemoryLimit } from "./eviction/memory-limit.ts";
import type { DiskSpace } from "./flush/disk-space.ts";
import type { Flusher } from "./flush/flusher.ts";
import type { SharedSpace } from "./prepare/shared-space.ts";
import type { Proposer } from "./propose/proposer.ts";

/** A million short writes, which fit into memory, would delay a handover for many seconds. */
const proposedWritesMax = 100_000;

interface BackpressureDeps {
  readonly proposer: Proposer;
  readonly flusher: Flusher;
  readonly space: DiskSpace;
  readonly sharedSpace: SharedSpace;
  readonly memory: MemoryLimit;
  readonly observers: Observers;
  readonly settings: { readonly memoryBytes: number };
}

export class Backpressure {
  private readonly deps: BackpressureDeps;
  /** Writes wait when more than this many proposed bytes are not yet durable. */
  private readonly proposedBytesMax: number;
  /** True if a front end is waiting for `ready`. */
  private isReadyRequested = false;

  constructor(deps: BackpressureDeps) {
    this.deps = deps;
    this.proposedBytesMax = proposedBytesFor(deps.settings.memoryBytes);
  }

  /** See `Engine.busy`. */
  get isOn(): boolean {
    const { proposer, flusher, space, sharedSpace, memory } = this.deps;
    if (sharedSpace.holdsWrites || proposer.bytes > this.proposedBytesMax) return true;
    if (proposer.writes > proposedWritesMax) return true;
    if (proposer.refusing !== null) return false;
    if (space.isShort) return space.backpressure;
    return flusher.full || space.backpressure || memory.holdsWriters;
  }

  /** See `Engine.requestReady`. */
  requestReady(): void {
    this.deps.sharedSpace.pauseIfShort();
    this.isReadyRequested = true;
  }

  /** See `Engine.deferIfBusy`. A write that will be refused anyway does not wait. */
  deferIfOn(resume: () => void, ignoresHolds: boolean): boolean {
    const { proposer, observers } = this.deps;
    if (proposer.refusing !== null) return false;
    const mustWait = this.update() || (!ignoresHolds && observers.isHeld);
    if (mustWait) observers.deferred.push(resume);
    return mustWait;
  }

  /** Wakes the waiting writers, unless they must continue to wait. */
  lift(): void {
    const { proposer, observers } = this.deps;
    if (observers.deferred.length > 0 && (proposer.refusing !== null || !this.update()))
      observers.resumeDeferred();
    if (!this.isReadyRequested || this.update()) return;
    this.isReadyRequested = false;
    for (const observer of observers.all) observer.ready?.();
  }

  /** Pauses the writes of all clients if the shared storage is short of space. @returns `isOn`. */
  private update(): boolean {
    this.deps.sharedSpace.pauseIfShort();
    return this.isOn;
  }
}
