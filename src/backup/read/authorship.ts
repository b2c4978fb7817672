/**
 * Determines which node writes a timeline, and whether it is still running. Hazard: a running
 * database's timeline looks like an old one both to a copy of that database and to an operator who
 * sees only ids.
 * @module
 */
import type { Author, Content, Origin } from "../../formats/backup/content.ts";
import { printable } from "./timeline.ts";

/** An idle group writes a record at least this often. A restore cannot go past its last record. */
export const idleMsMax = 10_000;
/** The same interval, with a margin for a failover and for clock skew. */
const liveMsMax = 60_000;

/** `live` means that a node wrote to it within the last minute and has not announced a shutdown. */
export type Activity = "live" | "stopped" | "silent";

/** @param head - The content of the newest record. */
export function activityOf(head: Content, nowMs: number): Activity {
  if (head.kind === "entries" && head.isFinal) return "stopped";
  return nowMs - head.timeMs < liveMsMax ? "live" : "silent";
}

export function describeAuthor(author: Author | null): string {
  if (author === null) return "an unknown node";
  return printable(`node ${author.nodeId} on ${author.host} in ${author.dataDir}`);
}

/** True if the former timeline was not at the destination when this one began. */
export const beganElsewhere = ({ kind, index }: Origin): boolean =>
  kind === "branch" && index === 0;

export function describeOrigin(origin: Origin | null): string {
  if (origin === null) return "the original database";
  const how = origin.kind === "restore" ? "restored" : "branched off";
  const time = new Date(origin.timeMs).toISOString();
  if (beganElsewhere(origin))
    return `began at ${time}, after timeline ${origin.timeline}, of another destination or group`;
  return `${how} from timeline ${origin.timeline} at entry ${origin.index} of ${time}`;
}

/** Describes the origin, the author and the time of the newest record, for use in a message. */
export function describeTimeline(head: Content, author: Author | null): string {
  const origin = author === null ? "" : `${describeOrigin(author.origin)}, `;
  const time = new Date(head.timeMs).toISOString();
  return `${origin}last written at ${time} by ${describeAuthor(author)}`;
}
