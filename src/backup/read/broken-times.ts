/**
 * Works out which times of a timeline a verification has found to be lost. A restore reads the last
 * base backup before its target, and all records from that base's writer epoch up to the target.
 * Corruption therefore lasts until the next base backup that does not depend on the same object.
 * @module
 */
import type { BasePlace } from "../../formats/backup/content.ts";

export interface BrokenRecord {
  readonly number: number;
  /**
   * `record`: it cannot be read, or breaks the chain. `entries`: its log entries cannot be read.
   * `data`: the store of its base backup cannot be read.
   */
  readonly lacks: "record" | "entries" | "data";
  /** The records before it contain every entry up to this time. */
  readonly intactMs: number;
  /** Its last entry, if it can be read. */
  readonly lastIndex: number;
}

function affects(base: BasePlace, { number, lacks, lastIndex }: BrokenRecord): boolean {
  if (lacks === "data") return number === base.record;
  return number >= base.writerEpoch && (lacks === "record" || lastIndex > base.index);
}

/** @returns the times from which no state can be restored until the next base backup. */
export function brokenTimes(bases: readonly BasePlace[], all: readonly BrokenRecord[]): number[] {
  return bases.flatMap((base, nth) => {
    const startOf = ({ number, intactMs }: BrokenRecord): number =>
      number <= base.record ? base.timeMs : Math.max(base.timeMs, intactMs) + 1;
    const fromMs = all
      .filter((one) => affects(base, one))
      .reduce((least, one) => Math.min(least, startOf(one)), Infinity);
    return fromMs < (bases[nth + 1]?.timeMs ?? Infinity) ? [fromMs] : [];
  });
}
