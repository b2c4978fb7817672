/**
 * Decides when a cycle starts. Data that is deleted just after a cycle starts waits one period for
 * the next cycle, which has another period to finish. After that, the older backups must expire.
 * The period is therefore half of what remains of the deadline after subtracting `--backup-keep`.
 * @module
 */
import { formatDuration } from "../../base/duration.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { policiesOf } from "../../replica/policies.ts";
import type { ErasureReplica } from "./erasure-replica.ts";

/** The re-encryption rate of a cycle, which leaves most of the disk bandwidth to clients. */
export const rewriteBytesPerSecond = 16 * 2 ** 20;
/** A cycle copies the store at most twice: once to re-encrypt it, and once to remove tombstones. */
const copiesMax = 2;
/** The time allowed for the other steps. */
const stepsMs = 1000;

/** The milliseconds between the starts of two cycles, or Infinity without a deadline. */
export function periodMs(replica: ErasureReplica): number {
  const { eraseWithinMs = Number.POSITIVE_INFINITY } = policiesOf(replica);
  const leftMs = eraseWithinMs - (replica.backup?.keepMs ?? 0);
  // Despite a `retentionConflict`, the nodes themselves meet the deadline.
  return (leftMs >= 2 * stepsMs ? leftMs : eraseWithinMs) / 2;
}

/**
 * @param keepMs - The backup's retention period, or 0 without a backup.
 * @returns CONFIG_INVALID or ERASE_DEADLINE_SHORT if the node cannot meet its deadline.
 */
export function deadlineError(
  options: NodeOptions,
  keepMs: number,
  storeBytes: number,
): StrongroomError | null {
  const { eraseWithinMs, encryption } = options;
  if (eraseWithinMs === undefined) return null;
  if (encryption === "off")
    return new StrongroomError("CONFIG_INVALID", "erase-within requires an encrypted database");
  const cycleMs = stepsMs + (copiesMax * storeBytes * 1000) / rewriteBytesPerSecond;
  if (eraseWithinMs >= keepMs + 2 * cycleMs) return null;
  const least = formatDuration(Math.ceil((2 * cycleMs) / 1000) * 1000);
  const kept = keepMs === 0 ? "" : ` more than --backup-keep, which is ${formatDuration(keepMs)}`;
  const detail = `a store of ${Math.ceil(storeBytes / 2 ** 20)} MiB needs at least ${least}${kept}`;
  return new StrongroomError("ERASE_DEADLINE_SHORT", detail);
}

/** A start refuses options that contradict each other, but not an option and a stored value. */
export function retentionConflict(replica: ErasureReplica): StrongroomError | null {
  const { eraseWithinMs } = policiesOf(replica);
  if (eraseWithinMs === undefined) return null;
  return deadlineError({ ...replica.node.options, eraseWithinMs }, replica.backup?.keepMs ?? 0, 0);
}

/** @throws ERASE_REFUSED, because destroying keys cannot erase data that was never encrypted. */
export function requireEncryption({ control }: ErasureReplica): void {
  if (control.logCutover === 0)
    throw new StrongroomError("ERASE_REFUSED", "the database is not fully encrypted");
}

/** No file has data from before this time, because no key is older. Returns 0 if it is unknown. */
function oldestKeyMs({ control }: ErasureReplica): number {
  const keys = [...control.keys.values()];
  const used = keys.filter(({ purpose, state }) => purpose === "storage" && state !== "retired");
  return used.length === 0 ? 0 : Math.min(...used.map(({ createdMs }) => createdMs));
}

/** The time at which the deadline requires the next cycle, or Infinity without a deadline. */
export function nextCycleMs(replica: ErasureReplica): number {
  const { erasures, node } = replica;
  const period = periodMs(replica);
  const lastMs = erasures.get("cycle")?.beganMs ?? oldestKeyMs(replica);
  // A clock that was once far ahead must not postpone all later cycles.
  return lastMs > node.clock.nowMs() + period ? 0 : lastMs + period;
}

/** True if the next cycle should start now. */
export function isCycleDue(replica: ErasureReplica): boolean {
  const { erasures, node } = replica;
  if (erasures.get("due") !== null || nextCycleMs(replica) <= node.clock.nowMs()) return true;
  const last = erasures.get("cycle")?.number ?? 0;
  const hasSchedule = policiesOf(replica).eraseWithinMs !== undefined;
  return erasures
    .list("erasure")
    .some(({ cycle, urgent }) => cycle > last && (urgent || !hasSchedule));
}
