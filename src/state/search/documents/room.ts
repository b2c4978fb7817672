/**
 * Limits how much of one document is indexed. Hazard: a long field must not use up the room of the
 * fields after it, or the document could not even be found by its tag.
 * @module
 */

/** Counts bytes, elements or words. All fields together get at most twice the limit. */
export class Room {
  /** True once something has not fitted. */
  isExceeded = false;
  private left: number;
  private readonly share: number;

  constructor(limit: number, fieldCount: number) {
    this.left = limit;
    this.share = Math.ceil(limit / fieldCount);
  }

  /** The amount that the next field may take. */
  get forField(): number {
    return Math.max(this.left, this.share);
  }

  /** Call when a field is complete. @param isCut - True if it has more than it could take. */
  took(amount: number, isCut: boolean): void {
    this.left -= amount;
    this.isExceeded ||= isCut;
  }
}
