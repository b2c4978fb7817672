/**
 * The store's state on the main thread: segments, index, control records, and the number of dead
 * bytes in each segment.
 * @module
 */

import { assert } from "../../../../base/assert.ts";
import { readSafe64 } from "../../../../base/bytes.ts";
import type { Scheduler } from "../../../../base/ports.ts";
import {
  expireAtAt,
  keyspaceAt,
  kindControl,
  physicalAt,
  readControl,
  roleAt,
  sequenceAt,
} from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import type { SegmentHeader } from "../format/header.ts";
import type { DecodedHint } from "../format/hint.ts";
import { IndexCursor } from "../index/cursor.ts";
import { expirySeconds, flagsOf, RecordIndex } from "../index/record-index.ts";
import { shardCount } from "../index/shard.ts";
import { Controls } from "./control-records.ts";
import { loadRecords, SegmentRecords } from "./load-hints.ts";

const shrinkStepBytes = 1 << 20;

export interface Segment {
  readonly header: SegmentHeader;
  readonly headerMac: Buffer;
  readonly path: string;
  closed: boolean;
  /** File size in bytes, including header and padding. */
  length: number;
  lastMac: Buffer;
  /** Number of puts, tombstones and control records. */
  records: number;
  /** Bytes of all frames, and of those that are no longer needed. */
  recordBytes: number;
  deadBytes: number;
  deadRecords: number;
  /**
   * The reason why the segment is quarantined, or null. A quarantined segment is not compacted, so
   * that nothing is lost.
   */
  corruption: string | null;
  /**
   * True once its replacement is durable. The manifest no longer lists it, but reads may still use
   * it.
   */
  leaving: boolean;
}

export interface LoadedSegment {
  readonly segment: Segment;
  readonly hint: DecodedHint;
}

export class StoreState {
  readonly segments = new Map<number, Segment>();
  readonly index: RecordIndex;
  readonly controls = new Controls();
  /** The numbers of the segments in which a read has failed, until they are verified. */
  readonly suspects = new Set<number>();
  /** Sequence number of the next record; higher than any on disk. */
  nextSequence = 1;
  private readonly dropSweep: IndexCursor;

  constructor(loading: boolean) {
    this.index = new RecordIndex(loading);
    this.dropSweep = new IndexCursor(this.index);
  }

  /** Size of all segment files in bytes. */
  get bytes(): number {
    let sum = 0;
    for (const { length } of this.segments.values()) sum += length;
    return sum;
  }

  /** The slots that the index would have after a restart, which also loads dropped keyspaces. */
  get indexSlots(): number {
    return this.index.shards.total + this.index.keyspaceCounts.sweptOnDisk;
  }

  /** Frees the memory of removed slots. */
  async shrinkIndex(scheduler: Scheduler): Promise<void> {
    const { shards } = this.index;
    for (let shard = 0, freed = 0; shard < shardCount; shard++) {
      const before = shards.bytes;
      shards.shrink(shard);
      freed += before - shards.bytes;
      if (freed < shrinkStepBytes) continue;
      freed = 0;
      await scheduler.yieldNow();
    }
  }

  segment(number: number): Segment {
    const segment = this.segments.get(number);
    assert(segment !== undefined, "a location refers to a segment that does not exist");
    return segment;
  }

  /** Marks a record with a body of `length` bytes as dead. */
  markDead(segment: number, length: number): void {
    const holder = this.segment(segment);
    holder.deadBytes += frameHeaderBytes + length;
    holder.deadRecords++;
  }

  /** Marks the record that the last index change replaced as dead. */
  markReplacedDead(): void {
    const { dead } = this.index;
    if (dead.segment !== 0) this.markDead(dead.segment, dead.length);
  }

  private count(segment: Segment, length: number): void {
    segment.records++;
    segment.recordBytes += frameHeaderBytes + length;
  }

  /** Adds the records of loaded segments, and yields their number after each step. */
  *load(all: readonly LoadedSegment[]): Generator<number> {
    const read = all.map(({ segment, hint }) => {
      return new SegmentRecords(hint.entries, segment.header.number);
    });
    yield* loadRecords(this.index, read, (segment, length) => this.markDead(segment, length));
    for (const [at, { segment, hint }] of all.entries()) {
      const { bytes, sequence } = read[at];
      segment.records += hint.records;
      segment.recordBytes += bytes;
      this.nextSequence = Math.max(this.nextSequence, sequence + 1);
      for (const { offset, length, body } of hint.controls)
        this.placeControl(segment, body, 0, length, offset);
    }
  }

  /** Ends loading. From now on tombstones without older copies count as dead. */
  finishLoading(): Generator<number> {
    return this.index.finishLoading((segment, length) => this.markDead(segment, length));
  }

  /** Indexes a record of a run. Its body is at `bodyAt` in the run's memory. */
  placeRecord(segment: Segment, buffer: Buffer, bodyAt: number, offset: number, length: number) {
    if (buffer[bodyAt] === kindControl) {
      const end = bodyAt + length;
      this.placeControl(segment, buffer.subarray(bodyAt, end), 0, length, offset);
      return;
    }
    this.count(segment, length);
    this.index.place(
      buffer,
      bodyAt + physicalAt,
      segment.header.number,
      offset,
      length,
      buffer.readUInt32BE(bodyAt + keyspaceAt),
      flagsOf(buffer[bodyAt], buffer[bodyAt + roleAt]),
      expirySeconds(readSafe64(buffer, bodyAt + expireAtAt)),
      readSafe64(buffer, bodyAt + sequenceAt),
    );
    this.markReplacedDead();
  }

  /**
   * Accounts for a record that the addon has indexed. @param deadSegment - 0 if it did not replace
   * a record.
   */
  indexed(segment: Segment, length: number, deadSegment: number, deadLength: number): void {
    this.count(segment, length);
    if (deadSegment !== 0) this.markDead(deadSegment, deadLength);
  }

  private placeControl(
    segment: Segment,
    body: Buffer,
    at: number,
    length: number,
    offset: number,
  ): void {
    const record = readControl(body, at, length);
    if (record.sequence >= this.nextSequence) this.nextSequence = record.sequence + 1;
    this.count(segment, length);
    const dead = this.controls.place(record, segment.header.number, offset, length);
    if (dead !== null) this.markDead(dead.segment, dead.length);
  }

  dropKeyspace(keyspace: number): void {
    const { keyspaceCounts } = this.index;
    if (keyspaceCounts.dropped.has(keyspace)) return;
    keyspaceCounts.dropped.add(keyspace);
    keyspaceCounts.sweeping = true;
    // Start over, so that the walk visits every slot after this drop.
    this.dropSweep.restart();
  }

  /** Forgets dropped keyspaces whose last record on disk was deleted. */
  forgetDropped(): void {
    const { keyspaceCounts } = this.index;
    for (const keyspace of keyspaceCounts.dropped) keyspaceCounts.forget(keyspace);
  }

  /** Removes slots of dropped keyspaces from the index. @returns True once none is left. */
  sweepDropped(slotsMax: number): boolean {
    const { index } = this;
    if (!index.keyspaceCounts.sweeping) return true;
    const finished = this.dropSweep.walk(slotsMax, (_words, at, shard) => {
      index.use(shard, at);
      if (!index.keyspaceCounts.dropped.has(index.keyspace)) return false;
      if (index.placed && !index.droppable) this.markDead(index.segment, index.length);
      index.evict();
      return true;
    });
    if (!finished) return false;
    index.keyspaceCounts.sweeping = false;
    this.forgetDropped();
    return true;
  }
}
