/**
 * Reads the entries between a base backup and the target before anything is written. This detects
 * corruption early, and finds the target's index, the steps of slot migrations, and the entries
 * that an operator has skipped. A skip is logged after its entry, possibly after the target, but
 * before the next base backup.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { BasePlace, Point } from "../../formats/backup/content.ts";
import type { ShippedEntry } from "../../formats/backup/entries.ts";
import { keyChangeIn, type Skip } from "../../formats/codec/key-change.ts";
import { CommandReader } from "./commands.ts";
import { type EntryBatch, historyAfter } from "./history.ts";
import { locate, type Overview, type Target, withEarlierTime } from "./overview.ts";
import { SlotHistory, type SlotStep } from "./slot-history.ts";
import { checkSignal, isCorruption } from "./source.ts";

/** The state that a restore writes for one group, and how to reach it. */
export interface Survey extends Point {
  readonly overview: Overview;
  readonly base: BasePlace;
  /** Maps the index of a skipped entry to its skip. */
  readonly skips: ReadonlyMap<number, Skip>;
  /** The slot rows at the base backup, and after each later change. */
  readonly steps: readonly SlotStep[];
  /** False if the database was a single node at this point. */
  readonly wasCluster: boolean;
}

type Goal = Exclude<Target, { by: "newest" }>;

/** Walks through the entries, and remembers the last one that is within the goal. */
class Walk {
  point: Point;
  /** The backup has every entry up to this time. */
  knownMs: number;
  isPast = false;
  lastIndex: number;
  readonly skips = new Map<number, Skip>();
  private readonly goal: Goal;
  private readonly visit: (entry: ShippedEntry, before: Point) => void;

  constructor({ index, timeMs }: Point, goal: Goal, visit: Walk["visit"]) {
    this.point = { index, timeMs };
    this.knownMs = timeMs;
    this.lastIndex = index;
    this.goal = goal;
    this.visit = visit;
  }

  get isReached(): boolean {
    const { by, value } = this.goal;
    return this.isPast || (by === "index" ? this.point.index : this.knownMs) >= value;
  }

  take({ entries, dropped, timeMs }: EntryBatch): void {
    const { by, value } = this.goal;
    for (const shipped of entries) {
      const change = keyChangeIn(shipped.entry);
      if (change?.kind === "skip") this.skips.set(change.index, change);
      this.lastIndex = shipped.index;
      this.isPast ||= shipped[by] > value;
      if (this.isPast) continue;
      if (!dropped.has(shipped.index)) this.visit(shipped, this.point);
      this.point = { index: shipped.index, timeMs: shipped.timeMs };
    }
    this.knownMs = Math.max(this.knownMs, timeMs);
  }
}

/**
 * @param before - Start at a base backup before this one, to find earlier migration steps.
 * @throws BACKUP_TIME_UNAVAILABLE, BACKUP_NOT_FOUND, BACKUP_OBJECT_*, KEK_*, DESTINATION_*.
 */
export async function survey(overview: Overview, wanted: Target, before?: BasePlace) {
  const { bases, nth, target } = locate(overview, wanted);
  const from = before === undefined ? nth : bases.indexOf(before) - 1;
  const endIndex = bases[nth + 1]?.index ?? overview.head.content.lastIndex;
  const found = await surveyFrom(overview, bases[from], target, endIndex);
  if (wanted.by === "index") return found;
  const end = overview.periods[overview.periods.length - 1].to;
  return { ...found, timeMs: wanted.by === "newest" ? end.timeMs : wanted.value };
}

async function surveyFrom(
  overview: Overview,
  base: BasePlace | undefined,
  goal: Goal,
  endIndex: number,
): Promise<Survey> {
  const { reader, head } = overview;
  const { source, name } = reader;
  const unavailable = (why: string) =>
    new StrongroomError("BACKUP_TIME_UNAVAILABLE", `group ${name.group}: ${why}`);
  if (base === undefined)
    throw unavailable("the other groups need a state from before its first base backup");
  const { content } = await reader.base(base.record);
  const slots = new SlotHistory(base, content.slotRows);
  using commands = new CommandReader(source.primitives, head.header.database);
  const walk = new Walk(base, goal, ({ index, entry }, before) => {
    if (content.generation > 0)
      commands.read(entry, (code, _, args) => slots.note(code, args, index, before));
  });
  const step = `group ${name.group}: checking the log`;
  let { generation } = content;
  try {
    for await (const entryBatch of historyAfter(reader, base, head.header.number)) {
      checkSignal(source);
      commands.enter(entryBatch);
      if (entryBatch.number > base.record && !walk.isReached)
        generation = entryBatch.author?.generation ?? generation;
      walk.take(entryBatch);
      source.progress(step, (walk.lastIndex - base.index) / Math.max(1, endIndex - base.index));
      if (walk.isPast && walk.lastIndex >= endIndex) break;
    }
  } catch (error) {
    if (!isCorruption(error)) throw error;
    if (!walk.isReached) throw withEarlierTime(error, walk.knownMs);
    source.warn(`a later part of the backup is corrupted or missing: ${error.message}`);
  }
  if (!walk.isReached) throw unavailable(`entries after ${walk.point.index} are missing`);
  const wasCluster = generation > 0;
  return { ...walk.point, overview, base, skips: walk.skips, steps: slots.steps, wasCluster };
}
