/**
 * Describes the timelines at a destination, for the command line and the library.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";
import type { Gap, Point } from "../../formats/backup/content.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { type Activity, activityOf } from "./authorship.ts";
import { bytesOfBase } from "./base-files.ts";
import { authorOfHead, type Overview, overviewOf, renderMs } from "./overview.ts";
import { isCorruption, lacksKek, timelinesAt } from "./source.ts";
import type { Timelines } from "./timeline.ts";

const pointOf = ({ index, timeMs }: Point) => ({ index, time: renderMs(timeMs) });
const rangeOf = ({ from, to }: Gap) => ({ from: pointOf(from), to: pointOf(to) });

/** The head in the format of `--expect`, and its time. */
export function headOf({ head: { header, digest, content } }: Overview) {
  return { head: `${header.number}:${digest.toString("hex")}`, headTime: renderMs(content.timeMs) };
}

async function summaryOf(overview: Overview, nowMs: number) {
  const { head, base, periods, headCorruption, baseCorruption } = overview;
  const { gapFrom, lastIndex, timeMs } = head.content;
  const open = gapFrom === null ? [] : [{ from: gapFrom, to: { index: lastIndex, timeMs } }];
  return {
    database: head.header.database.toHex(),
    ...headOf(overview),
    periods: periods.map(rangeOf),
    gaps: [...(base?.gaps ?? []), ...open].map(rangeOf),
    bases: (base?.bases ?? []).map(pointOf),
    bytes: base === null ? 0 : bytesOfBase(base),
    problem: (headCorruption ?? baseCorruption)?.message ?? "",
    author: await authorOfHead(overview),
    activity: activityOf(head.content, nowMs) as Activity | "unknown",
  };
}

type Summary = Awaited<ReturnType<typeof summaryOf>>;
export type Listed = TimelineName & Summary;

const unread: Summary = {
  database: "",
  head: "",
  headTime: "",
  periods: [],
  gaps: [],
  bases: [],
  bytes: 0,
  problem: "",
  author: null,
  activity: "unknown",
};

/** @returns all timelines, and errors for those that are corrupted or need a different KEK. */
export async function listTimelines(all: Timelines, nowMs: number) {
  const timelines: Listed[] = [];
  const errors: StrongroomError[] = [];
  for (const name of await timelinesAt(all.source))
    try {
      const overview = await overviewOf(all.of(name));
      timelines.push({ ...name, ...(overview ? await summaryOf(overview, nowMs) : unread) });
    } catch (error) {
      if (!isCorruption(error) && !lacksKek(error)) throw error;
      errors.push(error);
      timelines.push({ ...name, ...unread, problem: error.message });
    }
  return { timelines, errors };
}
