/**
 * Finds timelines and records by name, for both readers and the writer. Hazard: anyone who can
 * write to the destination can add names, and no such name may hide a record.
 * @module
 */
import {
  groupPrefix,
  parseObjectName,
  recordName,
  type TimelineName,
  timelinePrefix,
} from "../../formats/backup/names.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import { forAll } from "../for-all.ts";

/** The head is the first name, unless other files sort before it. */
const headListingMax = 16;
/** One request. Some services end a shorter listing among the markers of deleted objects. */
const pageNames = 1000;

export interface Lister {
  readonly objects: ObjectStore;
  readonly signal: AbortSignal;
}

/**
 * The groups that have objects, in ascending order. @throws DESTINATION_*, as do all functions
 * here.
 */
export async function groupsAt({ objects, signal }: Lister): Promise<number[]> {
  const names = await objects.folders("", { signal });
  const groups = names.filter((name) => /^(0|[1-9]\d{0,3})$/.test(name)).map(Number);
  return groups.sort((one, other) => one - other);
}

async function timelinesWith(
  lister: Lister,
  group: number,
  kinds: readonly ("keys" | undefined)[],
) {
  const { objects, signal } = lister;
  const names = await objects.folders(groupPrefix(group), { signal });
  const ids = names.filter((name) => /^[0-9a-f]{32}$/.test(name));
  const timelines = ids.map((timeline): TimelineName => ({ group, timeline }));
  const present = new Set<TimelineName>();
  await forAll(timelines, async (name) => {
    for (const kind of kinds) {
      const listed = await objects.list(timelinePrefix(name, kind), { signal, limit: pageNames });
      if (listed.length > 0) return void present.add(name);
    }
  });
  return timelines.filter((name) => present.has(name));
}

/**
 * A group's timelines that have at least one object. The folder of a deleted timeline can stay in
 * a bucket's listing for as long as its old versions do.
 */
export function timelinesOf(lister: Lister, group: number): Promise<TimelineName[]> {
  // The keys are few, whereas a directory is read as a whole to find its first name.
  return timelinesWith(lister, group, ["keys", undefined]);
}

/** Omits the timelines that nobody can read, and so never lists the records of a deleted one. */
export function timelinesWithKeys(lister: Lister, group: number): Promise<TimelineName[]> {
  return timelinesWith(lister, group, ["keys"]);
}

/**
 * The numbers of the records among the first `limit` names, newest first.
 * @param below - Begins after the record with this number.
 */
export async function recordNumbers(
  { objects, signal }: Lister,
  place: TimelineName,
  limit = Number.POSITIVE_INFINITY,
  below?: number,
): Promise<number[]> {
  const options = { signal, limit, after: below === undefined ? "" : recordName(place, below) };
  const listed = await objects.list(timelinePrefix(place, "log"), options);
  return listed.flatMap(({ name }) => {
    const parsed = parseObjectName(name);
    return parsed?.kind === "log" ? [parsed.number] : [];
  });
}

/** The number of the newest record, or 0 if there is none. */
export async function headNumberOf(lister: Lister, place: TimelineName): Promise<number> {
  const [newest] = await recordNumbers(lister, place, headListingMax);
  return newest ?? (await recordNumbers(lister, place))[0] ?? 0;
}
