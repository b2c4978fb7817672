/**
 * Looks in the backup for a restore or a promotion that may have replaced this database. Hazard:
 * the first site returns after a failover, acknowledges writes that the real database never gets,
 * and admits revoked passwords. But a test copy leaves the same kind of timeline.
 *
 * A copy counts only if it began while the original wrote nothing at all, and has not ended with
 * a clean stop. If the original was down at that time, its start is refused. If it was running, and
 * only its backup was silent, it raises an alarm. The log of a cluster is never stopped, so one
 * start with `--backup-new-timeline` undoes a wrong guess.
 *
 * See docs/design/recovery.md#backup-fencing.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { stoppable } from "../../base/retry.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { activityOf, describeTimeline } from "../read/authorship.ts";
import { freshMsMax } from "./author.ts";
import { startTimeOf } from "./wall-time.ts";
import {
  orClosed,
  type Reader,
  type ReadRecord,
  readableHeads,
  readRecord,
} from "./writer-epochs.ts";

/** A period, in milliseconds since 1970. */
export interface Silence {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * The time of a timeline's first record or, if that has been pruned, of its oldest base backup. The
 * head would make every running copy look new.
 */
async function beginningOf(reader: Reader, { header, content }: ReadRecord) {
  const read = async (number: number) =>
    number === 0 ? undefined : (await orClosed(readRecord(reader, header, number)))?.content;
  const first = await read(1);
  if (first !== undefined) return first.timeMs;
  const base = await read(content.base);
  return base?.kind === "base" ? base.bases[0].timeMs : null;
}

/**
 * @returns a description of a timeline that was restored from `own` within the silence, or that
 *   descends from such a timeline, and whose database may still be running. Otherwise null.
 * @throws DESTINATION_*, KEK_*.
 */
async function findReplacement(reader: Reader, own: TimelineName, { fromMs, toMs }: Silence) {
  const heads: Awaited<ReturnType<typeof readableHeads>> = [];
  // Data that has left its cluster continues as group 0.
  for (const group of new Set([own.group, 0]))
    heads.push(...(await readableHeads(reader, group, own.timeline)));
  const childrenOf = (timeline: string) =>
    heads.filter(({ author }) => author.origin?.timeline === timeline);
  const suspects = new Set<(typeof heads)[number]>();
  for (const head of childrenOf(own.timeline)) {
    if (head.author.origin?.kind !== "restore" || head.content.timeMs <= fromMs) continue;
    const beganMs = await beginningOf(reader, head);
    if (beganMs !== null && beganMs > fromMs && beganMs < toMs) suspects.add(head);
  }
  // The loop also visits the timelines that it adds.
  for (const { header, content, author } of suspects) {
    if (activityOf(content, toMs) !== "stopped")
      return `timeline ${header.timeline}: ${describeTimeline(content, author)}`;
    for (const child of childrenOf(header.timeline)) suspects.add(child);
  }
  return null;
}

/**
 * For a node that has applied the whole log, and has not served yet.
 * @param head - The head of its own timeline; null if that is missing or unreadable.
 * @returns BACKUP_REPLACED, or null if the node may start.
 * @throws DESTINATION_*, KEK_*.
 */
export async function replacedWhileDown(
  replica: BackupReplica,
  reader: Reader,
  own: TimelineName,
  head: ReadRecord | null,
): Promise<StrongroomError | null> {
  // An idle database writes records but no entries, and one without its destination the reverse.
  const fromMs = Math.max(replica.machine.timeMs, head?.content.timeMs ?? 0);
  // The process may have begun long ago, and waited for its key service or its peers.
  const toMs = replica.node.clock.nowMs();
  const found = fromMs < toMs ? await findReplacement(reader, own, { fromMs, toMs }) : null;
  return found === null ? null : new StrongroomError("BACKUP_REPLACED", found);
}

/**
 * Concludes the search of a start. Hazard: a refused node is often restarted in a loop, and would
 * serve at the destination's first outage. The state directory therefore remembers the refusal.
 * @param refusal - From `replacedWhileDown`; undefined if the destination has not answered.
 * @throws BACKUP_REPLACED.
 */
export function requireNotReplaced(node: NodeSystem, refusal: StrongroomError | null | undefined) {
  const { alarm, alarmCounts, options } = node;
  if (refusal) {
    alarm("backup-replaced", refusal);
    throw refusal;
  }
  if (!alarmCounts.file.unacknowledged.has("backup-replaced")) return;
  if (refusal === undefined && options.backupNewTimeline !== true) {
    const detail = "an earlier start has found that, and the destination does not answer now";
    throw new StrongroomError("BACKUP_REPLACED", detail);
  }
  alarmCounts.acknowledge("backup-replaced");
}

/** Gives the rest of an idle group, which may never have stopped, the time for its next record. */
export function awaitNextRecord({ node }: BackupReplica): Promise<void> {
  return stoppable(node.scheduler, node.stopping).delay(freshMsMax);
}

/** For a leader that has added no record in this period. @throws DESTINATION_*, KEK_*. */
export async function reportReplacement(
  replica: BackupReplica,
  reader: Reader,
  own: TimelineName,
  { fromMs, toMs }: Silence,
): Promise<void> {
  const { options, alarm } = replica.node;
  // The operator has already decided about the copies from before this start.
  const decidedMs = options.backupNewTimeline === true ? startTimeOf(replica) : 0;
  const found = await findReplacement(reader, own, { fromMs: Math.max(fromMs, decidedMs), toMs });
  if (found !== null) alarm("backup-restored-elsewhere", found);
}
