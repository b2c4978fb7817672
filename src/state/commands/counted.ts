/**
 * Defines the lookups that count for keyspace_hits and keyspace_misses of INFO: all lookups of
 * read commands, and those of writes that read a value for their reply or result
 * (https://redis.io/docs/latest/commands/info/, Redis's lookupKeyRead).
 * @module
 */
import type { Keyspace } from "../keyspace/api.ts";

/** Counts the lookups of `read` within a write command. */
export function countingHits<Result>(keyspace: Keyspace, read: () => Result): Result {
  keyspace.execution.countHits(true);
  const result = read();
  keyspace.execution.countHits(false);
  return result;
}

/** Does not count the lookups of `read`, for a key that has already been counted. */
export function withoutHits<Result>(keyspace: Keyspace, read: () => Result): Result {
  const { countsHits } = keyspace.execution;
  keyspace.execution.countHits(false);
  const result = read();
  keyspace.execution.countHits(countsHits);
  return result;
}
