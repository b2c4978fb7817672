/**
 * `backup list`, `backup verify` and `backup find`: the commands that only read.
 * @module
 */

import { describeAuthor, describeOrigin } from "../../backup/read/authorship.ts";
import { parseExpectedHead, requireHead } from "../../backup/read/expected-head.ts";
import { type Finding, findCommands, loggedCommands } from "../../backup/read/find.ts";
import { overviewOf, renderMs } from "../../backup/read/overview.ts";
import { problemsOf } from "../../backup/read/restorable.ts";
import { timelineNamed, timelinesAt } from "../../backup/read/source.ts";
import { headOf, type Listed, listTimelines } from "../../backup/read/summary.ts";
import { printable } from "../../backup/read/timeline.ts";
import { type Verified, verifyTimeline } from "../../backup/read/verify.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { parseTime } from "../../setup/time.ts";
import { renderBytes, renderTable, renderVerdict } from "../table.ts";
import { listOf, type Session } from "./session.ts";

/** Only the newest matches are printed. */
const findingsMax = 1000;
const unusedMax = 20;

/**
 * The timelines given with `--timeline`, or else all of them. @throws BACKUP_NOT_FOUND if there are
 * none.
 */
async function wantedTimelines({ source, options }: Session): Promise<TimelineName[]> {
  const all = await timelinesAt(source);
  if (all.length === 0) throw new StrongroomError("BACKUP_NOT_FOUND", source.objects.url);
  const ids = listOf(options, "timeline");
  return ids.length === 0 ? all : ids.map((id) => timelineNamed(all, id));
}

const activities = {
  live: "LIVE, written by",
  stopped: "last written, until a clean stop, by",
  silent: "last written by",
} as const;

function authorLines({ timeline, author, activity }: Listed): string[] {
  if (author === null || activity === "unknown") return [];
  const writer = `${activities[activity]} ${describeAuthor(author)}`;
  return [`${timeline}: ${describeOrigin(author.origin)}; ${writer}`];
}

function listLines(timelines: readonly Listed[]): string[] {
  const rows = timelines.flatMap(({ group, timeline, periods, bases, bytes }) =>
    periods.length === 0
      ? [[group, timeline, "-", "-", "-", 0, "-"]]
      : periods.map(({ from, to }) => {
          const own = bases.filter(({ index }) => index >= from.index && index <= to.index);
          const entries = `${from.index}-${to.index}`;
          return [group, timeline, from.time, to.time, entries, own.length, renderBytes(bytes)];
        }),
  );
  const notes = timelines.flatMap(({ timeline, gaps, problem, bases }) => [
    ...gaps.map(({ from, to }) => `${timeline}: gap from ${from.time} to ${to.time}`),
    ...(problem === "" ? [] : [`${timeline}: ${problem}`]),
    ...(problem === "" && bases.length === 0 ? [`${timeline}: no base backup yet`] : []),
  ]);
  const header = ["group", "timeline", "from", "to", "entries", "bases", "newest base"];
  return [...renderTable([header, ...rows]), ...timelines.flatMap(authorLines), ...notes];
}

/** @returns the exit status. @throws the first error if no timeline can be read. */
export async function list(session: Session): Promise<number> {
  const { source } = session;
  const { timelines, errors } = await listTimelines(
    session.timelines,
    session.context.clock.nowMs(),
  );
  session.print({ destination: source.objects.url, timelines }, () =>
    timelines.length === 0 ? [`${source.objects.url} has no backup`] : listLines(timelines),
  );
  if (errors.length > 0 && errors.length === timelines.length) throw errors[0];
  return 0;
}

function unusedLines(names: readonly string[]): string[] {
  if (names.length === 0) return [];
  const shown = names.length > unusedMax ? ", all of which are listed by --json" : "";
  return [
    ...names.slice(0, unusedMax).map((name) => `UNUSED ${printable(name)}`),
    `unused: ${names.length}${shown}; no restore reads them: a node is uploading or deleting them,`,
    "or was interrupted, or someone else added them",
  ];
}

/** @returns the exit status. */
export async function verify(session: Session): Promise<number> {
  const { options } = session;
  const expected = listOf(options, "expect").map(parseExpectedHead);
  const full = options.full === true;
  const results: Verified[] = [];
  for (const name of await wantedTimelines(session))
    results.push(await verifyTimeline(session.timelines.of(name), full));
  const timelines = results.map(({ overview, brokenMs: _, ...rest }) => ({
    ...rest,
    restorable: Boolean(overview?.base),
    ...(overview === null ? { head: "", headTime: "" } : headOf(overview)),
  }));
  const areNamed = listOf(options, "timeline").length > 0;
  const problems = await problemsOf(session.source, results, areNamed);
  session.print({ full, timelines, problems, damage: problems.length }, () => [
    ...renderTable([
      ["group", "timeline", "newest record", "records", "parts", "size"],
      ...timelines.map(({ group, timeline, headTime, records, parts, bytes }) => {
        return [group, timeline, headTime || "-", records, parts, renderBytes(bytes)];
      }),
    ]),
    ...unusedLines(timelines.flatMap((one) => one.unused)),
    ...problems.map(({ code, detail }) => `Damage [${code}] ${detail}`),
    renderVerdict(problems.length) + (full ? "" : "; --full also reads the content of the parts"),
  ]);
  if (problems.length > 0) return 1;
  // Otherwise the operator would assume that this KEK can also decrypt the backup.
  if (session.kekSet.broken.length > 0) throw session.kekSet.broken[0].error;
  if (!timelines.some(({ restorable }) => restorable))
    throw new StrongroomError("BACKUP_NOT_FOUND", "no timeline has a base backup");
  const overviews = results.flatMap(({ overview }) => overview ?? []);
  for (const head of expected) await requireHead(overviews, head, listOf(options, "timeline"));
  return 0;
}

type Found = TimelineName & Finding;

function findLines(found: readonly Found[], total: number, all: readonly TimelineName[]): string[] {
  const last = found.at(-1);
  if (last === undefined) return ["not found; commands called from scripts are not visible"];
  const rows = found.map(({ group, timeline, index, timeMs, database, command }) => {
    return [group, timeline, index, renderMs(timeMs), database, command];
  });
  const own = all.filter(({ group }) => group === last.group);
  const isDivided = own.length < all.length;
  const flags = [
    isDivided ? `--cluster --time ${renderMs(last.timeMs - 1)}` : `--before ${last.index}`,
    ...(own.length > 1 ? [`--timeline ${last.timeline}`] : []),
  ];
  return [
    ...(total > found.length ? [`the newest ${found.length} of ${total}:`] : []),
    ...renderTable([["group", "timeline", "index", "time", "db", "command"], ...rows]),
    `To get the state before the last one, pass ${flags.join(" ")} to \`backup restore\`.`,
    ...(flags.length > 1 || isDivided ? [] : ["For individual keys, use `backup restore-keys`."]),
  ];
}

/** @returns the exit status. */
export async function find(session: Session, command: string, key?: string): Promise<number> {
  const { options } = session;
  const timeOf = (name: string, otherwise: number): number =>
    options[name] === undefined ? otherwise : parseTime(`--${name}`, options[name] as string);
  const search = {
    specs: loggedCommands(command),
    key: key === undefined ? null : Buffer.from(key),
    sinceMs: timeOf("since", 0),
    untilMs: timeOf("until", Number.POSITIVE_INFINITY),
  };
  const names = await wantedTimelines(session);
  const newest = (all: Found[]) => all.sort((a, b) => a.timeMs - b.timeMs).slice(-findingsMax);
  let found: Found[] = [];
  let total = 0;
  for (const name of names) {
    const overview = await overviewOf(session.timelines.of(name));
    if (overview === null) continue;
    await findCommands(overview, search, (finding) => {
      total++;
      if (found.push({ ...name, ...finding }) > 2 * findingsMax) found = newest(found);
    });
  }
  found = newest(found);
  const matches = found.map(({ timeMs, ...rest }) => ({ ...rest, time: renderMs(timeMs) }));
  const all = await timelinesAt(session.source);
  session.print({ matches, total }, () => findLines(found, total, all));
  return 0;
}
