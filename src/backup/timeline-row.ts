/**
 * The replicated row that identifies the group's timeline and its newest writer epoch. The leader
 * writes the row before it uses a writer epoch, so a copy of the data is outdated if its row has an
 * older epoch than the backup has used. See docs/formats/internal-database.md for the format.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Origin } from "../formats/backup/content.ts";
import { writeRows } from "../replica/propose/own-write.ts";
import { backupRows } from "../state/commands/server/backup-rows.ts";
import type { BackupReplica } from "./backup-replica.ts";

const name = "timeline";
const originName = "origin";
const retiredName = (keyId: number): string => `retired:${keyId}`;

/**
 * `none` means that the database has never had a backup. `new` means that it was restored, and will
 * start its own timeline next to the others. With writer epoch 0, the timeline may not have a
 * record yet.
 */
type TimelineRow = "none" | "new" | { readonly timeline: string; readonly writerEpoch: number };

type Group = Pick<BackupReplica, "databases" | "proposer">;

export function readTimelineRow({ databases }: Pick<Group, "databases">): TimelineRow {
  const text = databases.backup.all.get(name) ?? "none";
  if (text === "none" || text === "new") return text;
  const [timeline, writerEpoch] = text.split(" ");
  return { timeline, writerEpoch: Number(writerEpoch) };
}

/** The origin of the current or next timeline, or null for the first timeline. */
export function readOrigin({ databases }: Pick<Group, "databases">): Origin | null {
  const text = databases.backup.all.get(originName);
  if (text === undefined) return null;
  const [kind, timeline, index, timeMs] = text.split(" ");
  return { kind: kind as Origin["kind"], timeline, index: Number(index), timeMs: Number(timeMs) };
}

/** The timeline's first writer epoch after a key was retired, or null if there is none. */
export function writerEpochAfterRetirement({ databases }: Pick<Group, "databases">, keyId: number) {
  const [timeline, writerEpoch] = databases.backup.all.get(retiredName(keyId))?.split(" ") ?? [];
  return timeline === undefined ? null : { timeline, writerEpoch: Number(writerEpoch) };
}

/**
 * Resolves when the row is durable in the log. A restore writes `new`.
 * @param retired - The ids of the keys that were retired before the row's writer epoch started.
 * @param origin - Unchanged by default.
 * @throws CommandError if the node does not accept writes; NODE_ENTRY_REFUSED.
 */
export async function writeTimelineRow(
  group: Group,
  row: Exclude<TimelineRow, "none">,
  retired: readonly number[] = [],
  origin?: Origin,
): Promise<void> {
  const to = row === "new" ? row : `${row.timeline} ${row.writerEpoch}`;
  const isNoted = (keyId: number): boolean =>
    row === "new" || writerEpochAfterRetirement(group, keyId)?.timeline === row.timeline;
  const names = [name, ...retired.filter((keyId) => !isNoted(keyId)).map(retiredName)];
  const rows = group.databases.backup.all;
  const changes = names.map((name) => ({ name, from: rows.get(name) ?? "", to }));
  if (origin !== undefined) {
    const text = `${origin.kind} ${origin.timeline} ${origin.index} ${origin.timeMs}`;
    changes.push({ name: originName, from: rows.get(originName) ?? "", to: text });
  }
  // The keyring forgets its oldest retired keys.
  const known = new Set([name, originName, ...retired.map(retiredName)]);
  for (const [name, from] of rows) if (!known.has(name)) changes.push({ name, from, to: "" });
  if (!(await writeRows(group.proposer, backupRows, changes)))
    throw new StrongroomError("NODE_ENTRY_REFUSED", "the backup's row was changed concurrently");
}
