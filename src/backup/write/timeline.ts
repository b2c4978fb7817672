/**
 * The leader's view of its timeline, which is kept across outages of the destination.
 * @module
 */
import type { Base, BasePlace, BaseSegment, Gap, Progress } from "../../formats/backup/content.ts";
import type { TimelinePlace } from "../../formats/backup/place.ts";
import { noRecordDigest } from "../../formats/backup/record.ts";
import type { Silence } from "./replacement.ts";

/** Identifies a segment by its content, because different nodes reuse the same segment numbers. */
export function segmentName(headerMac: Uint8Array, bytes: number): string {
  return `${headerMac.toHex()}:${bytes}`;
}

export class Timeline {
  readonly place: TimelinePlace;
  /** The number and digest of the head. The number is 0 if there are no records. */
  number = 0;
  digest: Uint8Array = noRecordDigest;
  /** Null before the first record. */
  progress: Progress | null = null;
  /** The record of the newest base backup. */
  base: Base | null = null;
  /** The segments at the destination, from that base backup and from later attempts. */
  readonly segments = new Map<string, BaseSegment>();
  /** The size of the entries after that base backup. After a restart, this is an estimate. */
  bytesSinceBase = 0;
  /**
   * Writer epochs before this one have been deleted, although the newest base may still list them.
   */
  floor = 0;
  /** A period without records that has not been searched for a replacement yet. */
  silence: Silence | null = null;

  constructor(place: TimelinePlace) {
    this.place = place;
  }

  /** Records the new head, without keeping any of the record's entries or keys. */
  useRecord(number: number, digest: Uint8Array, content: Progress): void {
    const { timeMs, lastIndex, logDigest, base, usedWriterEpoch, gapFrom, sessions } = content;
    this.number = number;
    this.digest = digest;
    this.progress = { timeMs, lastIndex, logDigest, base, usedWriterEpoch, gapFrom, sessions };
  }

  useBase(base: Base): void {
    this.base = base;
    this.segments.clear();
    for (const segment of base.segments) {
      const bytes = segment.parts.reduce((sum, part) => sum + part.bytes, 0);
      this.segments.set(segmentName(segment.headerMac, bytes), segment);
    }
  }

  /** The bases that can be restored, oldest first. */
  get bases(): BasePlace[] {
    return this.base?.bases.filter(({ writerEpoch }) => writerEpoch >= this.floor) ?? [];
  }

  get gaps(): readonly Gap[] {
    return this.base?.gaps ?? [];
  }

  /** True if the newest entries cannot be restored until the next base backup. */
  get needsBase(): boolean {
    return this.base === null || this.progress?.gapFrom !== null;
  }

  /** For the audit log and the status. */
  get head(): string {
    return this.number === 0 ? "" : `${this.number}:${this.digest.toHex()}`;
  }
}
