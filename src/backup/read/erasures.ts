/**
 * Collects the erasures that a restore or an export must repeat. Those of the restored timeline
 * always count. Another timeline of the database may be its successor, whose erasures must not be
 * undone, or a test copy, whose erasures must not reach the original. Only the operator can tell.
 * A removed group gets no erasures at all, so it takes those of the other groups.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { readListed } from "../../key-management/erasure/backups.ts";
import { describeTimeline } from "./authorship.ts";
import { authorOfHead, type Overview, overviewOf, renderMs } from "./overview.ts";
import { isCorruption, timelineNamed, timelinesAt } from "./source.ts";
import type { Timelines } from "./timeline.ts";

/** The operator's decisions, as ids of timelines. Each one covers that timeline's erasures. */
export interface ErasureChoices {
  readonly apply: readonly string[];
  readonly ignore: readonly string[];
  /** Reads no other timeline. Only for a drill, whose result nobody gets. */
  readonly ignoresAll?: boolean;
}

export const noChoices: ErasureChoices = { apply: [], ignore: [] };

/** An error names only so many erasures. */
const namedMax = 5;

const idOf = (listed: Uint8Array): string => readListed(listed).order.id;

/** @returns the error if the newest list of erasures cannot be read; null without any record. */
async function readOther(timelines: Timelines, name: TimelineName) {
  try {
    const overview = await overviewOf(timelines.of(name));
    return overview?.headCorruption ?? overview?.baseCorruption ?? overview;
  } catch (error) {
    if (!isCorruption(error) && !isStrongroomError(error, "KEK_WRONG")) throw error;
    return error;
  }
}

/**
 * The named timelines, and their erasures. An erasure has the same id in all groups, and in the
 * copies that were restored after it, so one decision is enough for all of them.
 */
async function coveredBy(timelines: Timelines, all: TimelineName[], ids: readonly string[]) {
  const covered = new Set<string>();
  for (const id of ids) {
    const name = timelineNamed(all, id);
    const other = await readOther(timelines, name);
    covered.add(name.timeline);
    if (other instanceof StrongroomError) continue;
    for (const listed of other?.base?.erasures ?? []) covered.add(idOf(listed));
  }
  return covered;
}

async function undecided(other: Overview, erasures: readonly Uint8Array[]) {
  const named = erasures.slice(0, namedMax).map((listed) => {
    const { id, requestedMs } = readListed(listed).order;
    return `${id} of ${renderMs(requestedMs)}`;
  });
  if (erasures.length > namedMax) named.push(`${erasures.length - namedMax} more`);
  const about = describeTimeline(other.head.content, await authorOfHead(other));
  const detail = `timeline ${other.reader.name.timeline} (${about}) has ${named.join(", ")}`;
  return new StrongroomError("RESTORE_FOREIGN_ERASURE", detail);
}

/**
 * An erasure may be in the list twice.
 * @throws RESTORE_FOREIGN_ERASURE, CONFIG_INVALID, BACKUP_TIMELINE_UNKNOWN, DESTINATION_*,
 *   RESTORE_INTERRUPTED, KEK_*.
 */
export async function erasuresFor(
  timelines: Timelines,
  own: Overview,
  choices: ErasureChoices,
): Promise<Uint8Array[]> {
  const { group, timeline } = own.reader.name;
  if (choices.ignoresAll) return [...(own.base?.erasures ?? [])];
  const all = await timelinesAt(timelines.source);
  const applied = await coveredBy(timelines, all, choices.apply);
  const ignored = await coveredBy(timelines, all, choices.ignore);
  if (all.some((one) => applied.has(one.timeline) && ignored.has(one.timeline)))
    throw new StrongroomError("CONFIG_INVALID", "a timeline's erasures are applied and ignored");
  if (ignored.has(timeline))
    throw new StrongroomError("CONFIG_INVALID", "a restore repeats its own timeline's erasures");
  const erasures = [...(own.base?.erasures ?? [])];
  const known = new Set(erasures.map(idOf));
  for (const name of all) {
    if (name.group !== group || name.timeline === timeline || ignored.has(name.timeline)) continue;
    const other = await readOther(timelines, name);
    if (other instanceof StrongroomError) {
      const detail = `timeline ${name.timeline} cannot be checked: ${other.message}`;
      throw new StrongroomError("RESTORE_FOREIGN_ERASURE", detail, { cause: other });
    }
    if (other === null || !equalBytes(other.head.header.database, own.head.header.database))
      continue;
    const foreign = other.base?.erasures.filter((one) => !known.has(idOf(one))) ?? [];
    const open = foreign.filter((one) => !applied.has(idOf(one)) && !ignored.has(idOf(one)));
    if (open.length > 0) throw await undecided(other, open);
    erasures.push(...foreign.filter((one) => applied.has(idOf(one))));
  }
  return erasures;
}

/**
 * Those of the other groups' erasures that came after a state. They count even if they reached its
 * group, because the destination may hide that group's newest records.
 */
export function erasuresMissed(listed: readonly Uint8Array[], timeMs: number): Uint8Array[] {
  return listed.filter((one) => readListed(one).order.requestedMs > timeMs);
}
