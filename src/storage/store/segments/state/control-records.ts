/**
 * The control records in memory: the newest version of each row, its location on disk, and the
 * number of older copies on disk. The rules are the same as for the record index: the highest
 * sequence wins, and the tombstone of a deleted row outlives all older copies.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { ControlRecord } from "../../../../formats/codec/record.ts";

/** Identifies a row of a table. */
export interface ControlName {
  readonly table: number;
  readonly key: Uint8Array;
}

interface ControlSlot {
  record: ControlRecord;
  segment: number;
  offset: number;
  length: number;
  /** Number of older versions on disk. */
  copies: number;
  /** Number of versions per segment, including the newest. */
  readonly frames: Map<number, number>;
}

export class Controls {
  private readonly slots = new Map<string, ControlSlot>();

  private static key({ table, key }: ControlName): string {
    return `${table}:${Buffer.from(key).toString("latin1")}`;
  }

  /**
   * Records that a version is durable at this location.
   * @returns The version that became dead, or null.
   */
  place(
    record: ControlRecord,
    segment: number,
    offset: number,
    length: number,
  ): { segment: number; length: number } | null {
    const key = Controls.key(record);
    const slot = this.slots.get(key);
    if (slot === undefined) {
      const frames = new Map([[segment, 1]]);
      this.slots.set(key, { record, segment, offset, length, copies: 0, frames });
      return null;
    }
    slot.copies++;
    slot.frames.set(segment, (slot.frames.get(segment) ?? 0) + 1);
    if (slot.record.sequence > record.sequence) return { segment, length };
    const dead = { segment: slot.segment, length: slot.length };
    Object.assign(slot, { record, segment, offset, length });
    return dead;
  }

  find(record: ControlName): ControlSlot | undefined {
    return this.slots.get(Controls.key(record));
  }

  /** Returns the numbers of segments that hold an older version of this row. */
  holdersOfOlder(row: ControlName): number[] {
    const slot = this.find(row);
    if (slot === undefined) return [];
    const holders = [...slot.frames].filter(
      ([segment, frames]) => frames > (segment === slot.segment ? 1 : 0),
    );
    return holders.map(([segment]) => segment);
  }

  /**
   * Updates the counts when a segment is removed.
   * @param output - The segment that holds the copy, or 0 if it was not copied.
   */
  left(slot: ControlSlot, segment: number, output: number): void {
    slot.frames.delete(segment);
    if (output !== 0) slot.frames.set(output, (slot.frames.get(output) ?? 0) + 1);
  }

  /** Forgets a deleted row once its segment is gone and no older version is left on disk. */
  forget(record: ControlRecord): void {
    assert(this.find(record)?.copies === 0, "an older control record would reappear");
    this.slots.delete(Controls.key(record));
  }

  *live(): Iterable<ControlRecord> {
    for (const slot of this.slots.values()) if (!slot.record.deleted) yield slot.record;
  }
}
