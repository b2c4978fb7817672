/**
 * Settings of the compactor.
 * @module
 */

import type { Alarm } from "../../../../base/alarm.ts";
import { hintBytesFor } from "../../../../base/memory-budget.ts";

export interface CompactorOptions {
  /** If false, compactions run only on request: `rewrite`, `order`, `compact`, `clearControls`. */
  readonly automatic: boolean;
  /** Bytes copied per second; up to 8 times as many while more than half of the store is dead. */
  readonly bytesPerSecond: number;
  /** Bytes copied per second when re-encrypting segments of inactive keys in the background. */
  readonly backgroundBytesPerSecond: number;
  /** A segment is due for compaction when this fraction of its records is dead. */
  readonly deadShareMin: number;
  /**
   * Below this store size in bytes, only segments that are at least 95% dead are compacted. A small
   * store wastes little disk, and this saves most of the copying. 0 disables the rule.
   */
  readonly idleBytes: number;
  /** Bytes copied per step. Other work runs between steps. */
  readonly stepBytes: number;
  /** Maximum live bytes copied by one compaction, unless a single segment holds more. */
  readonly outputBytes: number;
  /** Memory for the hints of one compaction's segments, unless a single segment needs more. */
  readonly hintBytes: number;
  /** Reports a problem that needs an operator. */
  readonly alarm: Alarm;
}

/** Compaction limits while disk space is scarce. */
export interface DiskShortage {
  /** Replaces `CompactorOptions.deadShareMin` if it is lower. */
  readonly deadShareMin: number;
  /** Bytes that one compaction may write. */
  readonly roomBytes: number;
  /**
   * True while writers are waiting for space or failing. Compaction then copies at the highest
   * rate.
   */
  readonly urgent: boolean;
}

export const noShortage: DiskShortage = {
  deadShareMin: 1,
  roomBytes: Number.POSITIVE_INFINITY,
  urgent: false,
};

export const compactorDefaults: CompactorOptions = {
  automatic: true,
  bytesPerSecond: 32 * 1024 * 1024,
  backgroundBytesPerSecond: 8 * 1024 * 1024,
  deadShareMin: 0.5,
  idleBytes: 0,
  stepBytes: 1024 * 1024,
  outputBytes: 56 * 1024 * 1024,
  hintBytes: hintBytesFor(Number.POSITIVE_INFINITY),
  alarm: () => {},
};
