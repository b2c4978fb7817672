/**
 * Quarantines segments that a compaction could not read. Their files stay listed and readable as
 * far as possible, so nothing is lost, and other segments are still compacted. Corrupted segments
 * stay in quarantine until the scrubber clears them. After a failed disk read (for example too few
 * descriptors or too little memory) the segment is retried at growing intervals.
 * @module
 */

import type { Alarm } from "../../../../base/alarm.ts";
import type { StrongroomError } from "../../../../base/errors.ts";
import { exponentialBackoff } from "../../../../base/retry.ts";
import type { Segment } from "../state/store-state.ts";

/** Flushes before the first retry. The interval doubles with each failure. */
const flushesToWait = exponentialBackoff(256, 65_536);

interface Unread {
  readonly segment: Segment;
  readonly failures: number;
  left: number;
}

export class Quarantine {
  private readonly unread = new Map<number, Unread>();
  private readonly alarm: Alarm;

  constructor(alarm: Alarm) {
    this.alarm = alarm;
  }

  /** Records a failed read of this segment. */
  add(segment: Segment, error: StrongroomError): void {
    const { number } = segment.header;
    segment.corruption = error.message;
    this.alarm("segment-set-aside", error);
    const before = this.unread.get(number);
    this.unread.delete(number);
    if (error.code !== "STORE_READ_FAILED") return;
    const failures = (before?.failures ?? 0) + 1;
    this.unread.set(number, { segment, failures, left: flushesToWait(failures) });
  }

  /** Called after every flush. */
  tick(): void {
    for (const [number, one] of this.unread) {
      if (one.segment.leaving) this.unread.delete(number);
      else if (--one.left <= 0) one.segment.corruption = null;
    }
  }

  /** Retries all unreadable segments immediately, because a compaction was requested. */
  retry(): void {
    for (const { segment } of this.unread.values()) segment.corruption = null;
  }
}
