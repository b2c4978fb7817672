/**
 * Decides when a leader with a slow link lets another node lead. Its small renewals may still pass,
 * so nobody would replace it. Hazard: all links may be slow. The leader therefore waits twice as
 * long before each further handover, until some leader has enough time.
 * @module
 */

/** The first patience, in periods for which a renewal is valid. */
const periodsFirst = 5;
const periodsMax = 160;

export class StallWatch {
  private readonly validMs: number;
  private periods = periodsFirst;
  private stalled: { readonly index: number; readonly sinceMs: number } | null = null;

  constructor(validMs: number) {
    this.validMs = validMs;
  }

  /**
   * Call it regularly.
   * @param index - The oldest entry without an outcome; 0 if there is none, or no other node runs.
   * @returns true if the leader should hand over now.
   */
  isDue(index: number, nowMs: number): boolean {
    if (index !== this.stalled?.index) this.stalled = { index, sinceMs: nowMs };
    if (index === 0 || nowMs - this.stalled.sinceMs < this.periods * this.validMs) return false;
    this.stalled = null;
    this.periods = Math.min(periodsMax, this.periods * 2);
    return true;
  }
}
