/**
 * Compares a group with the head of its timeline. Hazard: an outdated copy of the data, or a clone,
 * would continue the timeline with a different history. See docs/design/backup.md#the-backup.
 * @module
 */

import type { LogIndex } from "../../base/brand.ts";
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { positionAt } from "../../control/positions.ts";
import type { Progress } from "../../formats/backup/content.ts";
import { entryHeaderIn } from "../../formats/codec/log-entry.ts";
import { sessionIdOf } from "../../formats/codec/registration.ts";
import { readFormerGroups } from "../../state/keyspace/slots/group-list.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { groupsAt, timelinesOf } from "../read/listing.ts";
import { readOrigin, readTimelineRow } from "../timeline-row.ts";
import { originalOfClone, otherWriter } from "./author.ts";
import { type Successor, successorIn } from "./successor.ts";
import {
  isUnreadable,
  orClosed,
  orUnreadable,
  type Reader,
  type ReadRecord,
  readableHeads,
  readHead,
  readRecord,
} from "./writer-epochs.ts";

export type TimelineMatch =
  | { readonly kind: "continue"; readonly head: ReadRecord }
  /** @param timeline - Null if the row does not specify one yet. */
  | { readonly kind: "begin"; readonly timeline: string | null }
  /** BACKUP_AHEAD or BACKUP_TIMELINE_LOST. Only a new timeline is possible. */
  | {
      readonly kind: "diverged";
      readonly reason: StrongroomError;
      /** The head, if that record is authentic and this data lacks its history. */
      readonly newerHead?: ReadRecord;
      /** See `successorIn`. */
      readonly successor?: Successor;
    };

const ahead = (
  detail: string,
  proof?: { newerHead: ReadRecord } | { successor: Successor },
): TimelineMatch => {
  return { kind: "diverged", reason: new StrongroomError("BACKUP_AHEAD", detail), ...proof };
};

const superseded = (successor: Successor | null): TimelineMatch | null =>
  successor === null ? null : ahead("a recovery has continued the backup", { successor });

export const lost = (detail: string): TimelineMatch => {
  return { kind: "diverged", reason: new StrongroomError("BACKUP_TIMELINE_LOST", detail) };
};

/** The timelines under this number from a cluster that has since shrunk to the present group 0. */
async function timelinesLeftBehind(reader: Reader, group: number): Promise<string[]> {
  const idOf = ({ header }: ReadRecord): string => header.database.toHex();
  const former: string[] = [];
  for (const head of await readableHeads(reader, 0)) {
    const number = head.content.base;
    const base = number === 0 ? null : await orClosed(readRecord(reader, head.header, number));
    const rows = new Map(base?.content.kind === "base" ? base.content.slotRows : []);
    former.push(idOf(head), ...readFormerGroups(rows).keys());
  }
  const heads = await readableHeads(reader, group);
  return heads.filter((head) => former.includes(idOf(head))).map(({ header }) => header.timeline);
}

/** The reason why a database without a timeline must not use the destination, or null if it may. */
export async function otherTimelines(reader: Reader, group: number): Promise<string | null> {
  const all = await timelinesOf(reader, group);
  const known = group > 0 && all.length > 0 ? await timelinesLeftBehind(reader, group) : [];
  const first = all.find(({ timeline }) => !known.includes(timeline));
  if (first === undefined) return null;
  return `${reader.objects.url} has timeline ${first.timeline} from a different data set`;
}

/** True if the log up to an entry has another digest. False if it has been truncated past it. */
export async function differsAt(
  { machine, control, log }: BackupReplica,
  index: number,
  digest: Uint8Array,
): Promise<boolean> {
  if (index === machine.appliedIndex) return !equalBytes(control.logDigest, digest);
  const next = (index + 1) as LogIndex;
  if (next < log.first) return false;
  const follows = (entry: Buffer): boolean =>
    equalBytes(entryHeaderIn(entry)?.previous ?? Buffer.alloc(0), digest);
  try {
    for await (const { entry } of log.follow(next, next)) {
      if (follows(entry)) return false;
      for await (const copy of log.copiesOf?.(next, 0) ?? []) if (follows(copy.entry)) return false;
      return true;
    }
  } catch (error) {
    if (!isStrongroomError(error, "LOG_TRUNCATED")) throw error;
  }
  return false;
}

async function compare(replica: BackupReplica, head: ReadRecord): Promise<TimelineMatch> {
  const { header, content } = head;
  const row = readTimelineRow(replica);
  const writerEpoch = typeof row === "string" ? 0 : row.writerEpoch;
  const name = `timeline ${header.timeline}`;
  const { lastIndex, usedWriterEpoch, logDigest } = content;
  const proof = { newerHead: head };
  if (!equalBytes(header.database, replica.place.cluster))
    return ahead(`${name} belongs to another database`);
  if (lastIndex > replica.log.last)
    return ahead(`${name} has entry ${lastIndex}, but the log ends at ${replica.log.last}`, proof);
  if (usedWriterEpoch > writerEpoch)
    return ahead(`another copy of the data has continued ${name}`, proof);
  if (await differsAt(replica, lastIndex, logDigest))
    return ahead(`${name} has different entries up to ${lastIndex}`, proof);
  if (header.writerEpoch < writerEpoch)
    return lost(`${name} ends before its record ${writerEpoch}`);
  return { kind: "continue", head };
}

/** True if the node has applied the last entry of a record, and therefore all earlier entries. */
export function hasApplied(
  replica: BackupReplica,
  { lastIndex, logDigest, sessions }: Progress,
): boolean {
  const { machine, control } = replica;
  if (lastIndex === machine.appliedIndex) return equalBytes(logDigest, control.logDigest);
  const ids = sessions.map(({ salt }) => sessionIdOf(salt, control.deps.sha256));
  return ids.some((session) => replica.contains(positionAt(lastIndex, session)));
}

/**
 * True if this data has been away at another destination. The newest timeline here is then part of
 * its history, and nobody has written to it in the meantime.
 */
async function isAsLeft(replica: BackupReplica, reader: Reader, group: number): Promise<boolean> {
  const origin = readOrigin(replica);
  if (origin?.kind !== "branch") return false;
  const heads = (await readableHeads(reader, group)).map(({ content }) => content);
  const newest = heads.sort((one, other) => one.timeMs - other.timeMs).at(-1);
  return newest !== undefined && newest.timeMs <= origin.timeMs && hasApplied(replica, newest);
}

/** Data that has left its cluster is group 0, but its timeline keeps the former number. */
export async function headUnderFormerNumber(reader: Reader, timeline: string) {
  for (const group of await groupsAt(reader)) {
    const head = group === 0 ? null : await orUnreadable(readHead(reader, { group, timeline }));
    if (head !== null) return head;
  }
  return null;
}

/** @throws DESTINATION_*, KEK_*; LOG_CLOSED. */
export async function matchTimeline(replica: BackupReplica, reader: Reader, group: number) {
  const row = readTimelineRow(replica);
  if (row === "new") return { kind: "begin", timeline: null } satisfies TimelineMatch;
  const askedMs = replica.node.clock.nowMs();
  let head: ReadRecord | null = null;
  try {
    if (row !== "none") head = await readHead(reader, { group, timeline: row.timeline });
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return superseded(await successorIn(replica, reader, error)) ?? lost(error.message);
  }
  // The head may come from a later leader, whose entries this node has not applied yet.
  await replica.log.barrier();
  const { cluster, options } = replica.node;
  if (head !== null && cluster === null && options.backupNewTimeline === true) {
    const other = await otherWriter(replica, reader, head, askedMs);
    if (other !== null) return ahead(other.about);
  }
  const succession = superseded(await successorIn(replica, reader, head));
  if (succession !== null) return succession;
  const original = head === null ? null : await originalOfClone(replica, reader, head, askedMs);
  if (original !== null) return ahead(original);
  if (head !== null) return compare(replica, head);
  if (row !== "none" && row.writerEpoch === 0)
    return { kind: "begin", timeline: row.timeline } satisfies TimelineMatch;
  const former =
    row === "none" || group > 0 ? null : await headUnderFormerNumber(reader, row.timeline);
  if (former !== null) {
    const match = await compare(replica, former);
    return match.kind === "continue" ? ({ kind: "begin", timeline: null } as const) : match;
  }
  const others = await otherTimelines(reader, group);
  if (others !== null && !(await isAsLeft(replica, reader, group))) return ahead(others);
  if (row !== "none") return lost(`${reader.objects.url} has no timeline ${row.timeline}`);
  return { kind: "begin", timeline: null } satisfies TimelineMatch;
}
