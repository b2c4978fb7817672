/**
 * Remembers which times the verifications on this node have found to be lost, because a listing of
 * the backup cannot see that. Hazard: a quick verification reads no data, so it must not erase what
 * a full one has found.
 * @module
 */

/** For each timeline, the times from which no state can be restored until the next base. */
type Findings = ReadonlyMap<string, readonly number[]>;

export class BrokenTimes {
  private quick: Findings = new Map();
  private full: Findings = new Map();

  record(findings: Findings, isFull: boolean): void {
    this.quick = findings;
    if (isFull) this.full = findings;
  }

  /** @param baseMs - The times of the timeline's bases, oldest first. */
  periodsOf(timeline: string, baseMs: readonly bigint[]) {
    const starts = new Set([this.quick, this.full].flatMap((one) => one.get(timeline) ?? []));
    return [...starts].map((fromMs) => {
      const next = baseMs.find((ms) => ms > fromMs);
      return { fromMs: BigInt(fromMs), toMs: next === undefined ? 0n : next - 1n };
    });
  }
}
