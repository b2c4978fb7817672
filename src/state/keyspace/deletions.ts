/**
 * Remembers approximately when keys were deleted. WATCH needs this for a key that is absent: the
 * key may have been created, read and deleted since, and it is absent before and after.
 *
 * Keys hash into 1024 buckets. Each bucket holds the index of the last log entry that deleted one
 * of its keys or gave one an expiry, because an expired key disappears without a log entry. Two
 * keys may share a bucket, so a transaction may be skipped unnecessarily, and its node then
 * proposes it again. The buckets are replicated state: every replica skips the same transactions.
 * @module
 */

export const deletionBuckets = 1024;

export class DeletionFilter {
  /** For each bucket, the log index of the last such entry, or 0 if there is none. */
  readonly buckets = new Float64Array(deletionBuckets);
  /** Set by `note`, and cleared by the code that persists the buckets. */
  changed = false;

  note(keyspace: number, buffer: Uint8Array, start: number, end: number, index: number): void {
    this.buckets[bucketOf(keyspace, buffer, start, end)] = index;
    this.changed = true;
  }

  /** Marks every key as possibly deleted, after whole databases were flushed or swapped. */
  noteAll(index: number): void {
    this.buckets.fill(index);
    this.changed = true;
  }

  last(keyspace: number, key: Uint8Array): number {
    return this.buckets[bucketOf(keyspace, key, 0, key.length)];
  }
}

/** A 32-bit FNV-1a hash of the keyspace id and the key. Every replica computes the same bucket. */
function bucketOf(keyspace: number, buffer: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let shift = 24; shift >= 0; shift -= 8)
    hash = Math.imul(hash ^ ((keyspace >>> shift) & 0xff), 0x01000193);
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ buffer[at], 0x01000193);
  return (hash ^ (hash >>> 16)) & (deletionBuckets - 1);
}
