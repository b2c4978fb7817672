/**
 * Deletes keys whose record cannot be opened. Their values are lost, but the in-memory index of the
 * store still knows whether a key exists and when it expires.
 * See docs/design/data-path.md#dry-runs.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { expirySecondsMax } from "./resident/ports.ts";
import { type ResidentSet, typeString } from "./resident/resident.ts";

/** Errors for a record that exists but cannot be read. */
export const unreadable = ["STORE_RECORD_DAMAGED", "STORE_READ_FAILED"] as const;

/**
 * Deletes a key. If its record cannot be decrypted, the store's index determines whether the key
 * exists.
 * @returns whether the key existed at `nowMs`.
 * @throws the error of the lookup if the index cannot decide.
 */
export function deleteKey(
  resident: ResidentSet,
  keyspace: number,
  buffer: Buffer,
  start: number,
  end: number,
  nowMs: number,
): boolean {
  let id: number;
  try {
    id = resident.lookup(keyspace, buffer, start, end, nowMs);
  } catch (error) {
    const there = knownAfter(error, resident, keyspace, buffer, start, end, nowMs);
    id = there ? resident.replace(keyspace, buffer, start, end, typeString, 0) : 0;
  }
  if (id !== 0) resident.markDeleted(id);
  return id !== 0;
}

/**
 * Deletes a key if its expiry is at or before `nowMs`. Some replicas may already have removed the
 * record, so an absent key is recorded as deleted, too. If the record cannot be opened, the store's
 * index decides, except within the second in which the key expires.
 * @returns whether an expired key was deleted here.
 * @throws the error of the lookup if the index cannot decide.
 */
export function expireKey(
  resident: ResidentSet,
  keyspace: number,
  buffer: Buffer,
  start: number,
  end: number,
  nowMs: number,
): boolean {
  let id: number;
  try {
    id = resident.lookup(keyspace, buffer, start, end, 0);
  } catch (error) {
    if (knownAfter(error, resident, keyspace, buffer, start, end, nowMs)) return false;
    resident.markDeleted(resident.replace(keyspace, buffer, start, end, typeString, 0));
    return true;
  }
  if (id === 0) {
    resident.deletions.note(keyspace, buffer, start, end, resident.index);
    return false;
  }
  const expireAt = resident.entries.expireAt(id);
  if (expireAt === 0 || expireAt > nowMs) return false;
  resident.markDeleted(id);
  return true;
}

/**
 * Decides after a failed lookup whether the key exists at `nowMs`. The value is lost in any case,
 * so the caller may delete the key through an entry without a value.
 * @throws `error` if the index cannot decide.
 */
function knownAfter(
  error: unknown,
  resident: ResidentSet,
  keyspace: number,
  buffer: Buffer,
  start: number,
  end: number,
  nowMs: number,
): boolean {
  if (!isStrongroomError(error, ...unreadable)) throw error;
  const there = existsByIndex(resident, keyspace, buffer, start, end, nowMs, nowMs);
  if (there === null) throw error;
  return there;
}

/**
 * Whether a key that is not resident exists from `nowMs` to `untilMs`, according to the store's
 * index. Null if the index cannot decide. All nodes get the same result.
 */
export function existsByIndex(
  resident: ResidentSet,
  keyspace: number,
  buffer: Buffer,
  start: number,
  end: number,
  nowMs: number,
  untilMs: number,
): boolean | null {
  const expiry = resident.source.expiryOf(keyspace, buffer, start, end);
  if (expiry <= 0) return expiry === 0;
  if ((expiry - 1) * 1000 >= untilMs) return true;
  return expiry * 1000 <= nowMs && expiry < expirySecondsMax ? false : null;
}
