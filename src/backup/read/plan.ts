/**
 * Plans a restore or an export. It chooses one timeline and one state for each group, so that every
 * slot has exactly one owner that holds all its keys. It only reads the backup.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { formatSlots } from "../../base/slots.ts";
import type { TimelineName } from "../../formats/backup/names.ts";
import { SlotState } from "../../state/keyspace/slots/state.ts";
import {
  firstPrematureStep,
  type Ownership,
  ownershipErrors,
  ownershipOf,
  type StepsByGroup,
} from "./cuts.ts";
import { deviate } from "./deviations.ts";
import { type ErasureChoices, erasuresFor, erasuresMissed, noChoices } from "./erasures.ts";
import { type ExpectedHead, requireHead } from "./expected-head.ts";
import {
  type Candidate,
  candidateOf,
  incomplete,
  isGone,
  isLeftAlone,
  membersAmong,
} from "./members.ts";
import { type Overview, overviewOf, renderMs, type Target } from "./overview.ts";
import { isCorruption, lacksKek, timelineNamed, timelinesAt } from "./source.ts";
import { type Survey, survey } from "./survey.ts";
import type { Timelines } from "./timeline.ts";

export interface PlanRequest {
  /**
   * One target for all groups, or one per timeline. With a map, only the timelines in it are used.
   */
  readonly target: Target | ReadonlyMap<string, Target>;
  /** Timeline ids, at most one per group. */
  readonly timelines: readonly string[];
  /** The ids only identify the cluster, whose groups at the target may all be other ones. */
  readonly namesCluster?: boolean;
  readonly expected: readonly ExpectedHead[];
  /** Allows slots without an owner. If `timelines` is not empty, only those timelines are used. */
  readonly partial: boolean;
  /** By default, an erasure in another timeline aborts the restore. */
  readonly foreignErasures?: ErasureChoices;
}

/** The state of one group. */
export interface Cut extends Survey, Ownership, TimelineName {
  /** All erasures that the backup lists. Some may already have been applied to the state. */
  readonly erasures: readonly Uint8Array[];
}

/** @throws BACKUP_TIMELINE_NEEDED. */
function onlyOne<T>(candidates: readonly T[], nameOf: (one: T) => TimelineName): T | undefined {
  if (candidates.length <= 1) return candidates[0];
  const names = candidates.map(nameOf);
  const ids = names.map(({ timeline }) => timeline).join(", ");
  throw new StrongroomError("BACKUP_TIMELINE_NEEDED", `group ${names[0].group} has ${ids}`);
}

/** The only restorable timeline of a group, if there is one. */
export async function restorable(timelines: Timelines, names: readonly TimelineName[]) {
  const found: { name: TimelineName; reading: Promise<Overview | null> }[] = [];
  for (const name of names) {
    const reading = overviewOf(timelines.of(name));
    // A timeline that cannot be read may be the one that the operator wants.
    if (await reading.then((one) => Boolean(one?.base), Boolean)) found.push({ name, reading });
  }
  return (await onlyOne(found, ({ name }) => name)?.reading) ?? null;
}

const groupsOf = (names: readonly TimelineName[]) =>
  Map.groupBy(names, ({ group }) => group).values();
const groupOf = ({ reader }: Overview): number => reader.name.group;

/** @throws BACKUP_NOT_FOUND, BACKUP_TIMELINE_*, and the errors of `overviewOf`. */
async function readNamed(timelines: Timelines, all: TimelineName[], ids: readonly string[]) {
  const named: Overview[] = [];
  for (const names of groupsOf([...new Set(ids.map((id) => timelineNamed(all, id)))])) {
    const name = onlyOne(names, (one) => one) as TimelineName;
    const overview = await overviewOf(timelines.of(name));
    if (overview === null) throw new StrongroomError("BACKUP_NOT_FOUND", name.timeline);
    named.push(overview);
  }
  return named;
}

/**
 * Selects one timeline per group. A named timeline implies those that the other groups were writing
 * at the time.
 * @returns also the refusals for groups without one readable timeline, which may have been removed.
 * @throws BACKUP_NOT_FOUND, BACKUP_TIMELINE_NEEDED, and the errors of `overviewOf`.
 */
async function addPartners(timelines: Timelines, all: TimelineName[], named: readonly Overview[]) {
  const overviews = [...named];
  const partners = named.flatMap(({ base }) => base?.others ?? []).map((one) => one.timeline);
  const rest = all.filter(({ group }) => !named.some((one) => groupOf(one) === group));
  const undecided = new Map<number, Error>();
  for (const names of groupsOf(rest)) {
    const known = names.filter(({ timeline }) => partners.includes(timeline));
    try {
      const overview = await restorable(timelines, known.length > 0 ? known : names);
      if (overview !== null) overviews.push(overview);
    } catch (error) {
      const isOfGroup =
        isStrongroomError(error, "BACKUP_TIMELINE_NEEDED") ||
        lacksKek(error) ||
        isCorruption(error);
      if (named.length === 0 || !isOfGroup) throw error;
      undecided.set(names[0].group, error as Error);
    }
  }
  if (overviews.length === 0)
    throw new StrongroomError("BACKUP_NOT_FOUND", timelines.source.objects.url);
  return { overviews: overviews.sort((one, other) => groupOf(one) - groupOf(other)), undecided };
}

const atEnd = ({ overview, steps, wasCluster }: Survey): Candidate =>
  candidateOf(overview, steps[steps.length - 1].state, wasCluster);

const atBase = (overview: Overview, rows = new Map(overview.base?.slotRows)): Candidate =>
  candidateOf(overview, new SlotState(rows), overview.base?.generation !== 0);

/**
 * The state of a named group that needs no other, whatever its former cluster has left behind.
 * @returns null if other groups may have existed at the target.
 */
async function surveyIfAlone(named: readonly Overview[], { target }: PlanRequest) {
  const [overview] = named;
  if (named.length !== 1 || !("by" in target) || !isLeftAlone(atBase(overview))) return null;
  const found = await survey(overview, target).catch((error: unknown) => {
    if (!isStrongroomError(error, "BACKUP_TIME_UNAVAILABLE")) throw error;
    return null;
  });
  return found !== null && isLeftAlone(atEnd(found)) ? found : null;
}

/** @throws the error of an undecided group that is still a member, and those of `membersAmong`. */
function requireMembers(
  candidates: readonly Candidate[],
  named: readonly Overview[],
  undecided: ReadonlyMap<number, Error>,
): Candidate[] {
  const members = membersAmong(candidates, named.map(groupOf));
  for (const [group, refusal] of undecided) if (!isGone(members, group)) throw refusal;
  return members;
}

/**
 * The part of a plan that needs no log entries, for the leader that is writing a timeline.
 * @param rows - Its current slot rows.
 * @throws BACKUP_* if a restore would lack a group; KEK_*, DESTINATION_*.
 */
export async function requireAllGroups(
  timelines: Timelines,
  id: string,
  rows: Map<string, string>,
) {
  const all = await timelinesAt(timelines.source);
  const named = await readNamed(timelines, all, [id]);
  const own = atBase(named[0], rows);
  const { overviews, undecided } = await addPartners(timelines, isLeftAlone(own) ? [] : all, named);
  const candidates = overviews.map((one) => (one === named[0] ? own : atBase(one)));
  const members = requireMembers(candidates, named, undecided);
  if (!own.state.owned.includes(0)) return;
  for (const group of own.list.keys())
    if (!isGone(members, group) && !members.some((one) => one.group === group))
      throw incomplete(`group ${group} has no base backup at ${timelines.source.objects.url}`);
}

type Surveys = Map<number, Survey>;

const stepsOf = (surveys: Surveys): StepsByGroup =>
  new Map([...surveys].map(([group, { steps }]) => [group, steps]));

/**
 * A named timeline may be omitted only in favor of another named one.
 * @throws BACKUP_TIME_UNAVAILABLE, BACKUP_TIMELINE_UNUSED.
 */
function requireNamed(named: readonly Overview[], surveys: Surveys, missed: Map<number, Error>) {
  const omitted = named.filter((one) => !surveys.has(groupOf(one)));
  for (const { name, source } of omitted.map(({ reader }) => reader)) {
    const about = `timeline ${name.timeline} of group ${name.group}`;
    if (omitted.length === named.length)
      throw missed.get(name.group) ?? new StrongroomError("BACKUP_TIMELINE_UNUSED", about);
    if (!missed.has(name.group)) source.warn(`${about} is left out: it had left the cluster`);
  }
}

/** Surveys a group again, starting from the previous base backup. */
async function widened(one: Survey): Promise<Survey> {
  const wider = await survey(one.overview, { by: "index", value: one.index }, one.base);
  return { ...wider, timeMs: one.timeMs };
}

/** Moves groups back to earlier states until their steps are consistent. */
async function cutBack(surveys: Surveys): Promise<void> {
  for (let premature = firstPrematureStep(stepsOf(surveys)); premature !== null;) {
    const { group, nth } = premature;
    const one = surveys.get(group) as Survey;
    const { before } = one.steps[nth];
    const steps = one.steps.slice(0, nth);
    surveys.set(group, before === null ? await widened(one) : { ...one, ...before, steps });
    premature = firstPrematureStep(stepsOf(surveys));
  }
}

/** The reason why some slots do not have exactly one owner, or null if all do. */
function ownerProblem(surveys: Surveys, partial: boolean): string | null {
  const { none, several } = ownershipErrors(stepsOf(surveys));
  if (several.includes(1)) return `several groups own the slots ${formatSlots(several)}`;
  return none.includes(1) && !partial ? `no backup has the slots ${formatSlots(none)}` : null;
}

/** Group 0 has the queues even if it has no slots. @returns null unless a restore would lack it. */
function queuesProblem(surveys: Surveys, partial: boolean): string | null {
  const listed = [...surveys.values()].flatMap((one) => atEnd(one).list.get(0) ?? []);
  const isMember = listed.length > 0 && !listed.some(({ removed }) => removed);
  return isMember && !partial && !surveys.has(0)
    ? "group 0, which holds the queues, is not in any backup"
    : null;
}

/** A base shows only its group's last migration, but the one before may be the premature step. */
async function fitWithEarlierMoves(surveys: Surveys, partial: boolean): Promise<void> {
  await cutBack(surveys);
  if (surveys.size < 2 || ownerProblem(surveys, partial) === null) return;
  for (const [group, one] of surveys) {
    const wider = await widened(one).catch((error: unknown) => {
      if (!isStrongroomError(error, "BACKUP_TIME_UNAVAILABLE")) throw error;
      return one;
    });
    surveys.set(group, wider);
  }
  await cutBack(surveys);
}

/** @throws RESTORE_DIFFERS. */
export function checkErasuresKnown({ headCorruption, baseCorruption, reader }: Overview): void {
  const corruption = baseCorruption ?? headCorruption;
  if (corruption === null) return;
  const text = `group ${reader.name.group}: later erasures may be undone: ${corruption.message}`;
  deviate(reader.source, "unknown-erasures", text);
}

/** @throws RESTORE_DIFFERS if the newest state is older than the node's last heartbeat. */
function checkNewest({ head, base, reader }: Overview): void {
  const { gapFrom, timeMs } = head.content;
  if (base === null || gapFrom === null) return;
  const text =
    `group ${reader.name.group}: the backup is missing the writes since ` +
    `${renderMs(gapFrom.timeMs)}, although its node was still running at ${renderMs(timeMs)}`;
  deviate(reader.source, "older-state", text);
}

/** A group may have been added after the target time, or removed before it. */
async function surveyAll(
  overviews: readonly Overview[],
  { target }: PlanRequest,
  known: Survey | null,
) {
  const surveys: Surveys = new Map();
  const missed = new Map<number, StrongroomError>();
  for (const overview of overviews) {
    const { name } = overview.reader;
    const own = "by" in target ? target : (target.get(name.timeline) as Target);
    try {
      surveys.set(name.group, known ?? (await survey(overview, own)));
    } catch (error) {
      if (!isStrongroomError(error, "BACKUP_TIME_UNAVAILABLE") || !("by" in target)) throw error;
      missed.set(name.group, error);
    }
    checkErasuresKnown(overview);
    if (own.by === "newest") checkNewest(overview);
  }
  if (surveys.size === 0) throw [...missed.values()][0];
  return { surveys, missed };
}

/**
 * @returns the cuts, ordered by group.
 * @throws BACKUP_*, KEK_*, DESTINATION_*, RESTORE_DIFFERS, RESTORE_INTERRUPTED.
 */
export async function planRestore(timelines: Timelines, request: PlanRequest): Promise<Cut[]> {
  const { source } = timelines;
  const { target, expected, partial, foreignErasures = noChoices } = request;
  const ids = "by" in target ? request.timelines : [...target.keys()];
  const all = await timelinesAt(source);
  const named = await readNamed(timelines, all, ids);
  const alone = await surveyIfAlone(named, request);
  const isClosed = partial || !("by" in target) || alone !== null;
  // A single node has had partners only if it has left a cluster.
  const needsNone = (one: Overview): boolean =>
    isClosed || (one.base?.generation === 0 && atBase(one).former.length === 0);
  const { overviews, undecided } = await addPartners(
    timelines,
    named.some(needsNone) ? [] : all,
    named,
  );
  for (const head of expected) await requireHead(overviews, head, ids);
  if ("by" in target && target.by === "index" && overviews.length > 1)
    throw new StrongroomError(
      "CONFIG_INVALID",
      "each group has its own indexes: use --time, with the time that `backup find` suggests",
    );
  const { surveys, missed } = await surveyAll(overviews, request, alone);
  // A time that the named timelines lack is the better explanation of whatever else is wrong.
  const required = request.namesCluster === true ? [] : named;
  requireNamed(required, surveys, missed);
  const members = requireMembers([...surveys.values()].map(atEnd), named, undecided);
  for (const group of surveys.keys())
    if (!members.some((one) => one.group === group)) surveys.delete(group);
  requireNamed(required, surveys, missed);
  const wanted = new Map(surveys);
  await fitWithEarlierMoves(surveys, partial);
  const problem = ownerProblem(surveys, partial) ?? queuesProblem(surveys, partial);
  if (problem !== null) throw [...missed.values()][0] ?? incomplete(problem);
  for (const { detail } of missed.values()) source.warn(`a group is left out: ${detail}`);
  const steps = stepsOf(surveys);
  const listed = new Map<Overview, Uint8Array[]>();
  for (const overview of overviews)
    listed.set(overview, await erasuresFor(timelines, overview, foreignErasures));
  const cuts: Cut[] = [];
  for (const [group, one] of surveys) {
    const back = `group ${group} goes back to ${renderMs(one.timeMs)} because of a slot migration`;
    if (one.index < (wanted.get(group) as Survey).index) deviate(source, "older-state", back);
    const erasures = [...listed].flatMap(([overview, own]) =>
      overview === one.overview ? own : erasuresMissed(own, one.timeMs),
    );
    cuts.push({ ...one, ...ownershipOf(steps, group), ...one.overview.reader.name, erasures });
  }
  return cuts;
}
