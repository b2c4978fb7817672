/**
 * Admission to a full cache: a key is admitted at its second recent miss. A scan, or reads spread
 * over very many keys, therefore evict nothing. Admission changes residency, never a result. (This
 * is the "doorkeeper" of Einziger, Friedman and Manes, TinyLFU, ACM Transactions on Storage 13,
 * 2017.)
 * @module
 */

/** The number of 2 KiB entries that fit in a 256 MiB cache. */
export const rememberedMisses = 1 << 17;

/** A table of key hashes in which new misses overwrite old ones. */
export class RecentMisses {
  /** Pairs of marks, the newer one first. Two keys that share a pair do not displace each other. */
  private readonly marks = new Uint16Array(rememberedMisses);

  /**
   * Records a miss. @param hash - An int32. @returns whether the key had already been missed
   * recently.
   */
  again(hash: number): boolean {
    const { marks } = this;
    const at = hash & (rememberedMisses - 2);
    const mark = hash >>> 16;
    const newer = marks[at];
    if (newer === mark || marks[at + 1] === mark) return true;
    marks[at + 1] = newer;
    marks[at] = mark;
    return false;
  }

  /** Reverts the first miss that `again` has just recorded. */
  forget(hash: number): void {
    const at = hash & (rememberedMisses - 2);
    this.marks[at] = this.marks[at + 1];
  }
}
