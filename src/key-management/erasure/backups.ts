/**
 * The steps of an erasure that concern the backup. Hazard: a restore would bring erased keys back,
 * so every base backup lists the erasures until the older bases are gone. A certificate must also
 * wait until all older data has left the destination, including data in other timelines.
 * @module
 */
import { isStrongroomError, parseError, StrongroomError } from "../../base/errors.ts";
import type { GroupBackup } from "../../replica/api/backup-api.ts";
import type {
  CycleRow,
  ErasureOrder,
  ErasureRow,
  Marks,
} from "../../replica/shared/erasure-rows.ts";
import type { ErasureReplica } from "./erasure-replica.ts";

/** An erasure in the form that is sent to other groups and listed in a base backup. */
export interface MarkedOrder {
  readonly order: ErasureOrder;
  /** Null if it has no prefixes, or if its marks have been deleted. */
  readonly marks: Marks | null;
}

export function markedOrderOf({ erasures }: ErasureReplica, row: ErasureRow): MarkedOrder {
  const { id, requestedMs, prefixes, urgent, now, groups } = row;
  return {
    order: { id, requestedMs, prefixes, urgent, now, groups },
    marks: erasures.get("marks", id),
  };
}

/** The erasures that a base backup lists, which are all those that still have their marks. */
export function listedErasures(replica: ErasureReplica): Buffer[] {
  const marked = replica.erasures.list("erasure").map((row) => markedOrderOf(replica, row));
  return marked
    .filter(({ marks }) => marks !== null)
    .map((one) => Buffer.from(JSON.stringify(one)));
}

/** The backup has already authenticated the list. */
export const readListed = (bytes: Uint8Array): MarkedOrder =>
  JSON.parse(Buffer.from(bytes).toString());

const ifGone = "if it is permanently gone, restart the nodes with another --backup";

/**
 * The next steps delete log entries, which would leave a gap in the backup while uploads are
 * failing.
 * @throws ERASE_BLOCKED.
 */
export function requireUploads(replica: ErasureReplica): void {
  const problem = uploadProblem(replica);
  if (problem !== null)
    throw new StrongroomError("ERASE_BLOCKED", `the backup is failing: ${problem}; ${ifGone}`);
}

/** Null unless the backup's uploads are failing. */
export function uploadProblem({ backup }: ErasureReplica): string | null {
  const problem = backup?.status().problem ?? "";
  // These do not affect the uploads. At most, they delay the certificate.
  const isHarmless = isStrongroomError(
    parseError(problem),
    "DESTINATION_DELETE_DENIED",
    "BACKUP_KEY_POSTPONED",
    "BACKUP_KEY_DEGRADED",
  );
  return problem === "" || isHarmless ? null : problem;
}

/**
 * True if an operator has requested the immediate deletion of the backups from before this cycle.
 */
function endsRestores({ erasures }: ErasureReplica, { number }: CycleRow): boolean {
  return erasures.list("erasure").some(({ cycle, now }) => now && cycle === number);
}

/**
 * Takes the first base backup without the erased data. @returns its time, or 0 if there is no
 * backup.
 */
export async function takeCleanBase(replica: ErasureReplica, cycle: CycleRow): Promise<number> {
  const { backup } = replica;
  if (backup === null) return 0;
  const base = await backup.takeBase();
  if (endsRestores(replica, cycle)) await backup.readBack(base);
  return base.timeMs;
}

/** The earliest time at which the backups before a cycle's base may be deleted. */
export function expiryMs(replica: ErasureReplica, cycle: CycleRow): number {
  const later = replica.erasures.list("ended").filter(({ number }) => number >= cycle.number);
  if (later.some((one) => endsRestores(replica, one))) return cycle.baseMs;
  return cycle.baseMs + (replica.backup?.keepMs ?? 0);
}

/** The destination is examined this often while a certificate waits for old backups to expire. */
const examineMs = 600_000;

const blocked = (detail: string): StrongroomError => new StrongroomError("ERASE_BLOCKED", detail);

/** Decides whether the data that a cycle has erased is gone from the destination. */
export class OldBackups {
  private readonly replica: ErasureReplica;
  /** The monotonic time of the next examination. */
  private examineAtMs = 0;

  constructor(replica: ErasureReplica) {
    this.replica = replica;
  }

  /**
   * Deletes the backups from before a cycle once they have expired.
   * @returns false until then.
   * @throws ERASE_BLOCKED if anything else holds the data, even before that time; DESTINATION_*.
   */
  async areGone(cycle: CycleRow): Promise<boolean> {
    const { backup, node } = this.replica;
    if (backup === null) return true;
    const hasOlder = backup.status().oldestMs < cycle.baseMs;
    // A clock that is far ahead must not end the retention period.
    if (hasOlder && !this.replica.clockGuard.sound) return false;
    if (hasOlder && node.clock.nowMs() < expiryMs(this.replica, cycle)) {
      if (node.clock.monotonicMs() < this.examineAtMs) return false;
      await this.examine(backup, []);
      this.examineAtMs = node.clock.monotonicMs() + examineMs;
      return false;
    }
    // The next regular base backup may be a day away.
    if (hasOlder) await backup.prune(cycle.baseMs);
    const { writerEpochs, versions } = await this.examine(backup, cycle.keys);
    const advice = node.options.backupAppendOnly === true ? ": run `backup cleanup`" : "";
    if (writerEpochs.length > 0)
      throw blocked(
        `${writerEpochs.length} writer epoch(s) in the backup still contain old keys${advice}`,
      );
    if (versions.length > 0)
      throw blocked(
        `the bucket has old versions of ${versions.length} object(s), such as ${versions[0]}`,
      );
    return true;
  }

  private async examine(backup: GroupBackup, keyIds: readonly number[]) {
    this.replica.state.requireLeader();
    const { timeline: own, state, problem } = backup.status();
    if (state !== "current" && state !== "degraded")
      throw blocked(`the backup has no current base: ${problem || state}`);
    const found = await backup.leftovers(keyIds);
    const other = found.writerEpochs.find(({ timeline }) => timeline !== own);
    if (other === undefined) return found;
    const { text, isLive } = await backup.describe(other);
    const advice = isLive
      ? "a running database writes it, so it must be kept, and the data is not erased there"
      : `only if that database is permanently gone, run \`backup delete\` for ${other.timeline}`;
    throw blocked(`the backup has another timeline, ${other.timeline} (${text}): ${advice}`);
  }
}
