/**
 * The replicated row that identifies the group's timeline and its newest writer epoch. The leader
 * writes the row before it uses a writer epoch, so a copy of the data is outdated if its row has an
 * older epoch than the backup has used. See docs/formats/internal-database.md for the format.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Origin } from "../formats/backup/content.ts";
import { writeRows } from "../replica/propose/own-write.ts";
import { backupRows, originName, policyRows } from "../state/commands/server/backup-rows.ts";
import type { BackupReplica } from "./backup-replica.ts";

const name = "timeline";
const writtenName = "written";
const retiredName = (keyId: number): string => `retired:${keyId}`;

/**
 * `none` means that the database has never had a backup. `new` means that it was restored, and will
 * start its own timeline next to the others. With writer epoch 0, the timeline may not have a
 * record yet.
 */
type TimelineRow = "none" | "new" | { readonly timeline: string; readonly writerEpoch: number };

type Group = Pick<BackupReplica, "databases" | "proposer" | "node">;

/** A digest, because a data directory contains no addresses. */
function addressOf({ node: { destination, options, primitives } }: Group): string {
  const address = JSON.stringify([destination?.url, options.backupEndpoint]);
  return primitives.sha256(Buffer.from(address)).toString("hex");
}

/** When and where a cluster began its newest writer epoch. The time is 0 if that is unknown. */
export function readLastWrite(group: Group): { timeMs: number; isAtThisAddress: boolean } {
  const [timeMs = 0, address] = group.databases.backup.all.get(writtenName)?.split(" ") ?? [];
  return { timeMs: Number(timeMs), isAtThisAddress: address === addressOf(group) };
}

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
 * @param row - With the time at which its writer epoch began, if it has one.
 * @param retired - The ids of the keys that were retired before the row's writer epoch started.
 * @param origin - Unchanged by default.
 * @throws CommandError if the node does not accept writes; NODE_ENTRY_REFUSED.
 */
export async function writeTimelineRow(
  group: Group,
  row: "new" | (Exclude<TimelineRow, string> & { readonly timeMs?: number }),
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
  const timeMs = row === "new" || group.node.cluster === null ? undefined : row.timeMs;
  if (timeMs !== undefined || rows.has(writtenName)) {
    const text = timeMs === undefined ? "" : `${timeMs} ${addressOf(group)}`;
    changes.push({ name: writtenName, from: rows.get(writtenName) ?? "", to: text });
  }
  // The keyring forgets its oldest retired keys.
  const known = new Set([name, originName, writtenName, ...retired.map(retiredName)]);
  for (const [name, from] of rows)
    if (!known.has(name) && !name.startsWith(policyRows)) changes.push({ name, from, to: "" });
  if (!(await writeRows(group.proposer, backupRows, changes)))
    throw new StrongroomError("NODE_ENTRY_REFUSED", "the backup's row was changed concurrently");
}
