/**
 * Determines which states of a timeline can be restored, from its head and its newest base backup.
 * If either is corrupted, the reader falls back to an older one, so that earlier times can still be
 * restored.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Author, Base, BasePlace, Gap, Point } from "../../formats/backup/content.ts";
import { orCorruption } from "./source.ts";
import type { OpenedRecord, TimelineReader } from "./timeline.ts";

/**
 * The newest writer epoch's key may be lost, and an epoch can have one record per second for an
 * hour.
 */
const stepsBackMax = 10_000;

export interface Overview {
  readonly reader: TimelineReader;
  /** The newest record that can be read. */
  readonly head: OpenedRecord;
  /** The error from a newer record, or null if there is none. */
  readonly headCorruption: StrongroomError | null;
  /** The newest readable base backup, or null if the timeline has none. */
  readonly base: Base | null;
  /** The error from a newer base backup, or null if there is none. */
  readonly baseCorruption: StrongroomError | null;
  /** The periods in which every state can be restored, oldest first. */
  readonly periods: readonly Gap[];
}

/**
 * The newest readable record up to `number`. @throws the error for `number` if none is readable.
 */
async function newestFrom(reader: TimelineReader, number: number) {
  const corruption = await orCorruption(reader.record(number));
  if (!(corruption instanceof StrongroomError)) return { record: corruption, corruption: null };
  // A forged name may be far ahead of the others.
  const older = await reader.numbers(stepsBackMax, number);
  for (const at of older) {
    const record = await orCorruption(reader.record(at));
    if (!(record instanceof StrongroomError)) return { record, corruption };
  }
  throw corruption;
}

async function newestBase(reader: TimelineReader, head: OpenedRecord) {
  let corruption: StrongroomError | null = null;
  for (let number = head.content.base; number !== 0;) {
    const record = await orCorruption(reader.base(number));
    if (!(record instanceof StrongroomError))
      return { base: await withoutDeleted(reader, record.content), corruption };
    corruption ??= record;
    const before = await orCorruption(newestFrom(reader, number - 1));
    number = before instanceof StrongroomError ? 0 : before.record.content.base;
  }
  if (corruption !== null) throw corruption;
  return { base: null, corruption };
}

/** A node whose destination is full deletes the oldest bases before a record can say so. */
async function withoutDeleted(reader: TimelineReader, base: Base): Promise<Base> {
  const isDeleted = async ({ writerEpoch }: BasePlace): Promise<boolean> =>
    (await reader.keysOf(writerEpoch)).length === 0 && !(await reader.has(writerEpoch));
  let { bases } = base;
  while (bases.length > 1 && (await isDeleted(bases[0]))) bases = bases.slice(1);
  return { ...base, bases, gaps: base.gaps.filter(({ to }) => to.index > bases[0].index) };
}

const pointOf = ({ index, timeMs }: Point): Point => ({ index, timeMs });

function periodsOf({ bases, gaps }: Base, { content }: OpenedRecord): Gap[] {
  const newest = bases[bases.length - 1];
  const last = content.gapFrom ?? { index: content.lastIndex, timeMs: content.timeMs };
  const index = Math.max(last.index, newest.index);
  const end = { index, timeMs: Math.max(last.timeMs, newest.timeMs) };
  const starts = [pointOf(bases[0]), ...gaps.map(({ to }) => to)];
  return starts.map((from, nth) => ({ from, to: gaps[nth]?.from ?? end }));
}

/**
 * @returns null if the timeline has no record.
 * @throws BACKUP_OBJECT_*, KEK_*, DESTINATION_*.
 */
export async function overviewOf(reader: TimelineReader): Promise<Overview | null> {
  const number = await reader.headNumber();
  if (number === 0) return null;
  const { record: head, corruption: headCorruption } = await newestFrom(reader, number);
  const { base, corruption: baseCorruption } = await newestBase(reader, head);
  const periods = base === null ? [] : periodsOf(base, head);
  return { reader, head, headCorruption, base, baseCorruption, periods };
}

/**
 * The node that wrote the head, or null if its writer epoch is corrupted. @throws the same errors
 * as `overviewOf`.
 */
export async function authorOfHead({ reader, head }: Overview): Promise<Author | null> {
  const writerEpoch = await orCorruption(reader.record(head.header.writerEpoch));
  if (writerEpoch instanceof StrongroomError || writerEpoch.content.kind !== "writer-epoch")
    return null;
  return writerEpoch.content.author;
}

/**
 * The newest state, the state at a time (milliseconds since 1970), or the state after a log entry.
 */
export type Target =
  { readonly by: "newest" } | { readonly by: "timeMs" | "index"; readonly value: number };

export const renderMs = (ms: number): string => new Date(ms).toISOString();

/** Adds a time that does not depend on the missing or corrupted object. */
export function withEarlierTime({ code, detail, facts }: StrongroomError, timeMs: number) {
  const advice = `the newest earlier state is at --time ${renderMs(timeMs)}`;
  return new StrongroomError(code, `${detail}; ${advice}`, { facts });
}

/**
 * Finds the last base backup before the target.
 * @returns its position in the list of bases, and the target with `newest` resolved.
 * @throws BACKUP_NOT_FOUND, BACKUP_TIME_UNAVAILABLE, BACKUP_OBJECT_*.
 */
export function locate(overview: Overview, target: Target) {
  const { base, periods, headCorruption, reader } = overview;
  const about = `timeline ${reader.name.timeline} of group ${reader.name.group}`;
  if (base === null) throw new StrongroomError("BACKUP_NOT_FOUND", `${about} has no base yet`);
  const end = periods[periods.length - 1].to;
  const { by, value } =
    target.by === "newest" ? ({ by: "index", value: end.index } as const) : target;
  if (headCorruption !== null && (target.by === "newest" || value > end[by]))
    throw withEarlierTime(headCorruption, end.timeMs);
  if (!periods.some(({ from, to }) => from[by] <= value && value <= to[by])) {
    const show = (point: Point) => (by === "index" ? point.index : renderMs(point.timeMs));
    const has = periods.map(({ from, to }) => `${show(from)} to ${show(to)}`).join(", and ");
    const unit = by === "index" ? "the states after the entries " : "";
    throw new StrongroomError("BACKUP_TIME_UNAVAILABLE", `${about} has ${unit}${has}`);
  }
  const nth = base.bases.findLastIndex((place: BasePlace) => place[by] <= value);
  return { bases: base.bases, nth, target: { by, value } };
}
