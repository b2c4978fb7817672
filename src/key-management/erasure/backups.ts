/**
 * The parts of an erasure that concern the backup. Hazards: a restore would bring erased keys back,
 * so every base lists the erasures until the older bases are gone. And a certificate must wait for
 * all older data at the destination, also for that of other timelines.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { GroupBackup } from "../../replica/api/backup-api.ts";
import type { Replica } from "../../replica/replica.ts";
import type {
  CycleRow,
  ErasureOrder,
  ErasureRow,
  Marks,
} from "../../replica/shared/erasure-rows.ts";
import { requireLeader } from "./peers.ts";

/** An erasure as it is sent to other groups, and as a base lists it. */
export interface MarkedOrder {
  readonly order: ErasureOrder;
  /** Null if it has no prefix, or if its marks were deleted. */
  readonly marks: Marks | null;
}

export function markedOrderOf({ erasures }: Replica, row: ErasureRow): MarkedOrder {
  const { id, requestedMs, prefixes, urgent, now, groups } = row;
  return {
    order: { id, requestedMs, prefixes, urgent, now, groups },
    marks: erasures.get("marks", id),
  };
}

/** The list for a base: all erasures that still have their marks. */
export function listedErasures(replica: Replica): Buffer[] {
  const marked = replica.erasures.list("erasure").map((row) => markedOrderOf(replica, row));
  return marked
    .filter(({ marks }) => marks !== null)
    .map((one) => Buffer.from(JSON.stringify(one)));
}

/** The backup has authenticated the list. */
export const readListed = (bytes: Uint8Array): MarkedOrder =>
  JSON.parse(Buffer.from(bytes).toString());

/**
 * The next steps delete log entries. While uploads fail, that would tear a gap into the backup.
 * @throws ERASE_BLOCKED.
 */
export function requireUploads({ backup }: Replica): void {
  const problem = backup?.status().problem ?? "";
  if (problem !== "") throw new StrongroomError("ERASE_BLOCKED", `the backup fails: ${problem}`);
}

/** True if an operator has asked to delete the backups from before this cycle at once. */
function endsRestores({ erasures }: Replica, { number }: CycleRow): boolean {
  return erasures.list("erasure").some(({ cycle, now }) => now && cycle === number);
}

/** Takes the first base without the data that a cycle has erased. @returns its time; 0: none. */
export async function takeCleanBase(replica: Replica, cycle: CycleRow): Promise<number> {
  const { backup } = replica;
  if (backup === null) return 0;
  const base = await backup.takeBase();
  if (endsRestores(replica, cycle)) await backup.readBack(base);
  return base.timeMs;
}

/** The time from which the backups before a cycle's base may be deleted. */
export function expiryMs(replica: Replica, cycle: CycleRow): number {
  const later = replica.erasures.list("ended").filter(({ number }) => number >= cycle.number);
  if (later.some((one) => endsRestores(replica, one))) return cycle.baseMs;
  return cycle.baseMs + (replica.backup?.keepMs ?? 0);
}

/** The destination is examined this often while a certificate waits for old backups to expire. */
const examineMs = 600_000;

const blocked = (detail: string): StrongroomError => new StrongroomError("ERASE_BLOCKED", detail);

/** Decides whether the destination is free of the data that a cycle has erased. */
export class OldBackups {
  private readonly replica: Replica;
  /** On the monotonic clock. */
  private examineAtMs = 0;

  constructor(replica: Replica) {
    this.replica = replica;
  }

  /**
   * Deletes the backups from before a cycle once they have expired.
   * @returns false until then.
   * @throws ERASE_BLOCKED if something else has the data, also before that time; DESTINATION_*.
   */
  async areGone(cycle: CycleRow): Promise<boolean> {
    const { backup, node } = this.replica;
    if (backup === null) return true;
    const hasOlder = backup.status().oldestMs < cycle.baseMs;
    if (hasOlder && node.clock.nowMs() < expiryMs(this.replica, cycle)) {
      if (node.clock.monotonicMs() < this.examineAtMs) return false;
      await this.examine(backup, []);
      this.examineAtMs = node.clock.monotonicMs() + examineMs;
      return false;
    }
    // The next regular base may be a day away.
    if (hasOlder) await backup.prune(cycle.baseMs);
    const { writerEpochs, versions } = await this.examine(backup, cycle.keys);
    if (writerEpochs.length > 0)
      throw blocked(`${writerEpochs.length} writer epoch(s) of the backup have old keys`);
    if (versions.length > 0)
      throw blocked(
        `the bucket has old versions of ${versions.length} object(s), such as ${versions[0]}`,
      );
    return true;
  }

  private async examine(backup: GroupBackup, keyIds: readonly number[]) {
    requireLeader(this.replica);
    const { timeline: own, state, problem } = backup.status();
    if (state !== "current") throw blocked(`the backup has no current base: ${problem || state}`);
    const found = await backup.leftovers(keyIds);
    const other = found.writerEpochs.find(({ timeline }) => timeline !== own);
    if (other === undefined) return found;
    const { text, isLive } = await backup.describe(other);
    const advice = isLive
      ? "a running database writes it, so it must stay, and the data is not erased there"
      : `only if that database is gone for good, run \`backup delete\` for ${other.timeline}`;
    throw blocked(`the backup has another timeline, ${other.timeline} (${text}): ${advice}`);
  }
}
