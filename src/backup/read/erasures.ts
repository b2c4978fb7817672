/**
 * Collects the erasures that a restore or an export must reapply. Erasures in the restored timeline
 * always apply. Another timeline of the database may be its successor, whose erasures must not be
 * undone, or a test copy, whose erasures must not affect the original. Only the operator can tell
 * which. A removed group receives no further erasures, so it uses those of the other groups.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { readListed } from "../../key-management/erasure/backups.ts";
import { describeTimeline } from "./authorship.ts";
import { authorOfHead, type Overview, overviewOf, renderMs } from "./overview.ts";
import { isCorruption, lacksKek, timelineNamed, timelinesAt } from "./source.ts";
import type { Timelines } from "./timeline.ts";

/** The operator's decisions, as timeline ids. Each one covers all erasures in that timeline. */
export interface ErasureChoices {
  readonly apply: readonly string[];
  readonly ignore: readonly string[];
  /** Do not read other timelines. This is only for a drill, whose result is discarded. */
  readonly ignoresAll?: boolean;
}

export const noChoices: ErasureChoices = { apply: [], ignore: [] };

/** The maximum number of erasures listed in an error. */
const namedMax = 5;

const idOf = (listed: Uint8Array): string => readListed(listed).order.id;

/**
 * @returns the error if the newest list of erasures is unreadable, or null if there is no record.
 */
async function readOther(timelines: Timelines, name: TimelineName) {
  try {
    const overview = await overviewOf(timelines.of(name));
    return overview?.headCorruption ?? overview?.baseCorruption ?? overview;
  } catch (error) {
    if (!isCorruption(error) && !lacksKek(error)) throw error;
    return error;
  }
}

/**
 * The given timelines and their erasures. An erasure has the same id in all groups, and in copies
 * restored after it, so one decision covers all of them.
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

/**
 * The erasures that a timeline has inherited through restores. It does not list those that were
 * already certified, whereas its ancestor lists them until it takes another base backup.
 */
async function inheritedBy(timelines: Timelines, own: Overview): Promise<Uint8Array[]> {
  const origin = (await authorOfHead(own))?.origin;
  if (origin?.kind !== "restore") return [];
  const parent = await readOther(timelines, { ...own.reader.name, timeline: origin.timeline });
  if (parent === null || parent instanceof StrongroomError) return [];
  const { base } = parent;
  // The restore read a later record than this list, so it cannot have missed these erasures.
  const seen = base !== null && base.lastIndex < origin.index ? base.erasures : [];
  return [...seen, ...(await inheritedBy(timelines, parent))];
}

/** The timelines from which this one descends, up to the first that cannot be read. */
async function ancestorsOf(timelines: Timelines, own: Overview): Promise<string[]> {
  const timeline = (await authorOfHead(own))?.origin?.timeline;
  if (timeline === undefined) return [];
  const parent = await readOther(timelines, { ...own.reader.name, timeline });
  if (parent === null || parent instanceof StrongroomError) return [timeline];
  return [timeline, ...(await ancestorsOf(timelines, parent))];
}

/**
 * A restore may change all KEKs, and a second site need not have the former ones. An ancestor that
 * only lacks its KEK is therefore no obstacle: its erasures up to the restore were inherited.
 * @throws RESTORE_FOREIGN_ERASURE, RESTORE_TIMELINE_NEEDS_KEK.
 */
function passUnreadable(own: Overview, id: string, cause: StrongroomError, isAncestor: boolean) {
  const detail = `timeline ${id} cannot be checked: ${cause.message}`;
  if (!lacksKek(cause)) throw new StrongroomError("RESTORE_FOREIGN_ERASURE", detail, { cause });
  if (!isAncestor) throw new StrongroomError("RESTORE_TIMELINE_NEEDS_KEK", detail, { cause });
  own.reader.source.warn(
    `no given KEK opens timeline ${id}, from which this one descends; if that database has ` +
      "kept running, repeat the erasures that you have requested there since",
  );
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
 * The result may contain an erasure twice.
 * @throws RESTORE_FOREIGN_ERASURE, RESTORE_TIMELINE_NEEDS_KEK, CONFIG_INVALID,
 *   BACKUP_TIMELINE_UNKNOWN, DESTINATION_*, RESTORE_INTERRUPTED, KEK_*.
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
    throw new StrongroomError(
      "CONFIG_INVALID",
      "a timeline's erasures cannot be both applied and ignored",
    );
  if (ignored.has(timeline))
    throw new StrongroomError(
      "CONFIG_INVALID",
      "a restore always reapplies the erasures of its own timeline",
    );
  const erasures = [...(own.base?.erasures ?? [])];
  const known = new Set([...erasures, ...(await inheritedBy(timelines, own))].map(idOf));
  for (const name of all) {
    // Data that has left its cluster continues as group 0.
    if (name.group !== group && name.group !== 0) continue;
    if (name.timeline === timeline || ignored.has(name.timeline)) continue;
    const other = await readOther(timelines, name);
    if (other instanceof StrongroomError) {
      if (name.group !== group) continue;
      const ancestors = applied.has(name.timeline) ? [] : await ancestorsOf(timelines, own);
      passUnreadable(own, name.timeline, other, ancestors.includes(name.timeline));
      continue;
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
 * The other groups' erasures that are newer than a state. They apply even if they also reached this
 * group, because the destination may be hiding its newest records.
 */
export function erasuresMissed(listed: readonly Uint8Array[], timeMs: number): Uint8Array[] {
  return listed.filter((one) => readListed(one).order.requestedMs > timeMs);
}
