/**
 * Lists, verifies and restores a backup for the library. The caller has checked the options. See
 * docs/operations/backup.md and docs/operations/restore.md.
 * @module
 */

import { describeAuthor } from "../backup/read/authorship.ts";
import type { Deviation } from "../backup/read/deviations.ts";
import { parseExpectedHead, requireHead } from "../backup/read/expected-head.ts";
import { planRestore } from "../backup/read/plan.ts";
import { problemsOf } from "../backup/read/restorable.ts";
import { timelineNamed, timelinesAt } from "../backup/read/source.ts";
import { listTimelines } from "../backup/read/summary.ts";
import { Timelines } from "../backup/read/timeline.ts";
import { type Problem, type Verified, verifyTimeline } from "../backup/read/verify.ts";
import { parseDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";
import { type KekSet, openKeks } from "../crypto/kek/kek-set.ts";
import { requireSafeTarget } from "../node/restore/new-directory.ts";
import { checkTarget, restore } from "../node/restore/restore.ts";
import { defaultStateDir } from "../node/state-directory.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { whereUsable } from "../platform/disk/path-errors.ts";
import type { BucketOptions } from "../platform/objects/bucket-options.ts";
import { openObjectStore } from "../platform/objects/open.ts";
import { systemClock } from "../platform/process/clock.ts";
import { keepAliveScheduler, keepingAlive } from "../platform/process/scheduler.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { LibrarySettings } from "./setting-options.ts";

/** The same as the option of `open`. */
export interface BackupOptions {
  /** A directory, or `s3://BUCKET/PATH`. */
  readonly backup: string;
  readonly backupEndpoint?: string;
  readonly backupAddressing?: BucketOptions["backupAddressing"];
  readonly kek: string | readonly string[];
  /**
   * How long to keep retrying while the destination is unavailable, in ms or as a string. Default:
   * `"10m"`.
   */
  readonly retryFor?: string | number;
}

interface TimelineOptions extends BackupOptions {
  /**
   * The timeline's id, or its first 8 digits. Required for a restore if the backup has several
   * timelines.
   */
  readonly timeline?: string;
  /** A head from `db.backup()` or from the audit log. A backup without it is refused. */
  readonly expect?: string;
}

export interface VerifyOptions extends TimelineOptions {
  /**
   * If true, the parts are also downloaded and decrypted. By default, only their existence is
   * checked.
   */
  readonly full?: boolean;
}

export interface RestoreOptions
  extends TimelineOptions,
    Pick<LibrarySettings, "stateDir" | "cacheBytes" | "compress"> {
  /** The directory must be new or empty. */
  readonly dataDir: string;
  /**
   * A Date, milliseconds since 1970, or an ISO 8601 string with a time zone. Default: the newest
   * state.
   */
  readonly time?: Date | number | string;
  /** Other timelines whose erasures the restore applies, and those whose erasures it ignores. */
  readonly applyErasures?: readonly string[];
  readonly ignoreErasures?: readonly string[];
  /** The deviations that do not fail the restore with RESTORE_DIFFERS. */
  readonly accept?: readonly Deviation[];
}

/** One history of a database. A restored database starts a new timeline. */
export interface BackupTimeline {
  readonly timeline: string;
  /**
   * The group number, which is 0 unless the backup was written by a cluster with several groups.
   */
  readonly group: number;
  /** Any point in time within these periods can be restored. */
  readonly periods: { readonly from: Date; readonly to: Date }[];
  /** The times of the base backups. */
  readonly bases: Date[];
  /** Size of the newest base backup. */
  readonly bytes: number;
  readonly head: string;
  /** The timeline that its data came from. Null for a database's first timeline. */
  readonly origin: string | null;
  /** The node, host and directory that last wrote to it. */
  readonly writer: string;
  /** True if that node has written to it within the last minute and has not stopped. */
  readonly live: boolean;
  /** The reason why the timeline cannot be read completely, or empty if it can. */
  readonly problem: string;
}

export interface Verification {
  /** True if there are no problems. */
  readonly ok: boolean;
  /** The objects that were modified, are missing or were swapped. */
  readonly problems: Problem[];
  /** Number of records and parts that were checked. */
  readonly records: number;
  readonly parts: number;
}

export interface Restored {
  readonly timeline: string;
  /** The time of the restored state. */
  readonly time: Date;
  readonly keys: number;
  /** The public key that signed the original's audit log. The restored database has a new one. */
  readonly earlierAuditKey: string;
}

function reading<T>(
  {
    backup,
    backupEndpoint,
    backupAddressing,
    kek,
    retryFor,
    accept,
  }: BackupOptions & Pick<RestoreOptions, "accept">,
  work: (timelines: Timelines, kekSet: KekSet) => Promise<T>,
): Promise<T> {
  return keepingAlive(async () => {
    using held = new DisposableStack();
    const where = { environment: process.env, backupEndpoint, backupAddressing };
    const objects = held.adopt(openObjectStore(backup, where), (one) => one.close());
    const kekSet = held.adopt(await openKeks([kek].flat()), (one) => one.close());
    const [broken] = kekSet.broken;
    if (kekSet.keks.length === 0) throw broken?.error ?? new StrongroomError("KEK_NOT_CONFIGURED");
    await using timelines = new Timelines({
      objects,
      keks: kekSet.keks,
      primitives: loadPrimitives(),
      scheduler: keepAliveScheduler,
      signal: new AbortController().signal,
      retryMs: typeof retryFor === "string" ? parseDuration(retryFor) : retryFor,
      accepted: accept,
      progress() {},
      warn: (text) => process.emitWarning(text),
    });
    return await work(timelines, kekSet);
  });
}

export function list(options: BackupOptions): Promise<BackupTimeline[]> {
  return reading(options, async (all) => {
    const { timelines, errors } = await listTimelines(all, systemClock.nowMs());
    if (errors.length > 0 && errors.length === timelines.length) throw errors[0];
    const dateOf = ({ time }: { time: string }): Date => new Date(time);
    return timelines.map((one) => ({
      timeline: one.timeline,
      group: one.group,
      bytes: one.bytes,
      head: one.head,
      problem: one.problem,
      origin: one.author?.origin?.timeline ?? null,
      writer: describeAuthor(one.author),
      live: one.activity === "live",
      periods: one.periods.map(({ from, to }) => ({ from: dateOf(from), to: dateOf(to) })),
      bases: one.bases.map(dateOf),
    }));
  });
}

export function verify(options: VerifyOptions): Promise<Verification> {
  const { timeline, expect, full = false } = options;
  return reading(options, async (timelines, { broken }) => {
    if (broken.length > 0) throw broken[0].error;
    const all = await timelinesAt(timelines.source);
    const results: Verified[] = [];
    for (const name of timeline === undefined ? all : [timelineNamed(all, timeline)])
      results.push(await verifyTimeline(timelines.of(name), full));
    const problems = await problemsOf(timelines.source, results, timeline !== undefined);
    const overviews = results.flatMap(({ overview }) => overview ?? []);
    const ok = problems.length === 0;
    if (ok && !overviews.some(({ base }) => base !== null))
      throw new StrongroomError("BACKUP_NOT_FOUND", timelines.source.objects.url);
    if (ok && expect !== undefined)
      await requireHead(overviews, parseExpectedHead(expect), [timeline ?? []].flat());
    const sum = (of: "records" | "parts") => results.reduce((total, one) => total + one[of], 0);
    return { ok, problems, records: sum("records"), parts: sum("parts") };
  });
}

export function restoreTo(
  options: RestoreOptions,
  timeMs: number | undefined,
  defaults: Pick<NodeOptions, "cacheBytes" | "compress" | "valueBytesMax">,
): Promise<Restored> {
  const { dataDir, stateDir = defaultStateDir(), timeline = [], expect = [] } = options;
  const { cacheBytes = defaults.cacheBytes, compress = defaults.compress } = options;
  whereUsable(dataDir, () => checkTarget(new NodeDisk(), dataDir));
  return reading(options, async (timelines, kekSet) => {
    await requireSafeTarget(new NodeDisk(), dataDir, timelines.source.objects.url);
    const cuts = await planRestore(timelines, {
      target: timeMs === undefined ? { by: "newest" } : { by: "timeMs", value: timeMs },
      timelines: [timeline].flat(),
      expected: [expect].flat().map(parseExpectedHead),
      partial: false,
      foreignErasures: { apply: options.applyErasures ?? [], ignore: options.ignoreErasures ?? [] },
    });
    const [cut] = cuts;
    if (cuts.length > 1 || cut.slots.includes(0))
      throw new StrongroomError("BACKUP_SEVERAL_GROUPS");
    const request = { ...defaults, dataDir, stateDir, cacheBytes, compress, cuts, cluster: false };
    const [{ keys, earlierAuditKey }] = await restore(request, {
      source: timelines.source,
      kekSet,
    });
    return { timeline: cut.timeline, time: new Date(cut.timeMs), keys, earlierAuditKey };
  });
}
