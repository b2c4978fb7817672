/**
 * A warm standby is a restore that does not end: it keeps a copy of the data up to date with a
 * backup, which it only reads. `follow.ts` calls this class until it is stopped, and `promote.ts`
 * calls it once more before it turns the copy into a database.
 *
 * One rule covers everything that stops a copy, whether that is a gap, a pruned or lost object, a
 * skipped entry or local corruption: the standby writes a second copy from the newest base backup,
 * and deletes the first one when the second has come at least as far.
 *
 * Example: the standby is down for longer than `--backup-keep`. Its copy still opens, but the next
 * record has been pruned, so it begins to download a base backup. If the first site and the
 * destination are lost at that moment, the old copy can still be promoted.
 *
 * See docs/design/backup.md#standbys.
 * @module
 */
import { describeTimeline } from "../../backup/read/authorship.ts";
import { bytesOfBase, downloadBase } from "../../backup/read/base-files.ts";
import { type Overview, overviewOf } from "../../backup/read/overview.ts";
import { restorable } from "../../backup/read/plan.ts";
import {
  ask,
  checkSignal,
  isCorruption,
  timelineNamed,
  timelinesAt,
} from "../../backup/read/source.ts";
import { survey } from "../../backup/read/survey.ts";
import type { Timelines } from "../../backup/read/timeline.ts";
import { readableHeads } from "../../backup/write/writer-epochs.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { thisBuild } from "../../base/feature-level.ts";
import type { Clock } from "../../base/ports.ts";
import { retry } from "../../base/retry.ts";
import { type Base, type BasePlace, placeOfBase } from "../../formats/backup/content.ts";
import type { RecordHeader } from "../../formats/backup/record.ts";
import { isDiskFull } from "../../formats/files/batch-file.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import { requireLevel } from "../open-group.ts";
import { removeTree } from "../restore/new-directory.ts";
import { asWriteFailure, type RestoreDeps, type RestoreOptions } from "../restore/system.ts";
import { Copy, type Position, requireAllSlots } from "./copy.ts";
import { StandbyDirectory } from "./directory.ts";

export interface StandbyRequest extends RestoreOptions {
  /** The operator's choice. Default: the timeline of the copy, or else the only one. */
  readonly timeline?: string | undefined;
  /** The cluster id that the database must have, in hex. */
  readonly database?: string | undefined;
}

const basesTriedMax = 3;
/** The errors that leave an open copy intact. */
const ofBackup = /^(BACKUP|DESTINATION|KEK)_|^STANDBY_(SEVERAL_GROUPS|KEK_REMOVED)$/;
/** The errors that a new copy would meet as well. */
const ofEnvironment = /^(DESTINATION_|KEK_(?!WRONG)|RESTORE_|FEATURE_LEVEL_|CONTROL_FEATURE_)/;

const databaseOf = ({ database }: RecordHeader): string => database.toHex();

export class Standby {
  readonly directory: StandbyDirectory;
  readonly clock: Clock;
  /** Null while it is closed. */
  copy: Copy | null = null;
  /** How far the current copy has come, also while it is closed. Null and 0 if that is unknown. */
  position: Position | null = null;
  index = 0;
  private readonly request: StandbyRequest;
  private readonly deps: RestoreDeps;
  private readonly systemAt: (dataDir: string) => NodeSystem;
  private advancedMs: number;
  /** The error that has closed the copy, until `sync` has dealt with it. */
  private defect: StrongroomError | null = null;

  /** The record of a base backup whose copy has halted too, so that another one is pointless. */
  private failedBase = 0;

  /** @throws the errors of `StandbyDirectory`. */
  constructor(request: StandbyRequest, deps: RestoreDeps, systemAt: Standby["systemAt"]) {
    const { disk, clock } = systemAt(request.dataDir);
    this.request = request;
    this.deps = deps;
    this.systemAt = systemAt;
    this.clock = clock;
    this.advancedMs = clock.monotonicMs();
    this.directory = new StandbyDirectory(disk, request.dataDir);
  }

  /** The time since the last record was applied, or since the start. */
  get silentMs(): number {
    return this.clock.monotonicMs() - this.advancedMs;
  }

  /** The result of `work`, or its error. @throws RESTORE_INTERRUPTED, and bugs. */
  async orProblem<T>(work: Promise<T>): Promise<T | StrongroomError> {
    try {
      return await work;
    } catch (cause) {
      checkSignal(this.deps.source);
      const error = asWriteFailure(cause, this.directory.path);
      if (!isStrongroomError(error)) throw error;
      return error;
    }
  }

  /** Reads the chosen timeline. @throws BACKUP_*, STANDBY_*, KEK_*, DESTINATION_*. */
  async overview(timelines: Timelines): Promise<Overview> {
    const { marker } = this.directory;
    const overview = await this.chosenTimeline(timelines);
    if (overview === null) {
      const { url } = timelines.source.objects;
      const detail = marker === null ? url : `${url} has no timeline ${marker.timeline}`;
      throw new StrongroomError("BACKUP_NOT_FOUND", detail);
    }
    const found = databaseOf(overview.head.header);
    for (const expected of [marker?.database, this.request.database])
      if ((expected ?? found) !== found)
        throw new StrongroomError("STANDBY_OTHER_DATABASE", `expected ${expected}, found ${found}`);
    return overview;
  }

  /** False if there is no copy, or if the operator has chosen another timeline. */
  get hasWantedCopy(): boolean {
    return this.directory.marker?.timeline.startsWith(this.request.timeline ?? "") === true;
  }

  private async chosenTimeline(timelines: Timelines): Promise<Overview | null> {
    const { marker } = this.directory;
    const { timeline } = this.request;
    if (marker !== null && this.hasWantedCopy) return overviewOf(timelines.of(marker));
    const all = await timelinesAt(timelines.source);
    if (timeline !== undefined) return overviewOf(timelines.of(timelineNamed(all, timeline)));
    if (all.some(({ group }) => group !== all[0].group))
      throw new StrongroomError(
        "STANDBY_SEVERAL_GROUPS",
        "if only one group is left, choose it with --timeline",
      );
    return restorable(timelines, all);
  }

  /** The heads of the database's other timelines that are newer than this time. */
  async newerTimelines(timeMs: number) {
    const { source } = this.deps;
    const { marker } = this.directory;
    if (marker === null) return [];
    // Data that has left its cluster continues as group 0.
    const reading = [...new Set([marker.group, 0])].map((group) =>
      ask(source, () => readableHeads(source, group, marker.timeline)),
    );
    return (await Promise.all(reading))
      .flat()
      .filter(
        ({ header, content }) => databaseOf(header) === marker.database && content.timeMs > timeMs,
      );
  }

  /** It may be the primary's, or a test copy's. @throws STANDBY_NEWER_TIMELINE. */
  async refuseNewerTimeline(timeMs: number): Promise<void> {
    const [newer] = await this.newerTimelines(timeMs);
    if (newer === undefined) return;
    const other = `${newer.header.timeline} (${describeTimeline(newer.content, newer.author)})`;
    const detail = `it follows ${this.directory.marker?.timeline}, and the other is ${other}`;
    throw new StrongroomError("STANDBY_NEWER_TIMELINE", detail);
  }

  /** @throws STANDBY_NOT_FOUND, and the errors of `Copy.open`. */
  async open(): Promise<Copy> {
    const { directory, deps } = this;
    const { marker } = directory;
    if (marker === null || !this.hasWantedCopy)
      throw new StrongroomError("STANDBY_NOT_FOUND", "it has no data from this timeline");
    this.copy ??= await Copy.open(this.systemAt(directory.pathOf(marker.copy)), deps, marker);
    this.index = this.copy.index;
    return this.copy;
  }

  /** Applies the records up to the number `last`. @returns the obstacle, or null. */
  async catchUp(last: number, flushAt = 0): Promise<StrongroomError | null> {
    const copy = await this.orProblem(this.open());
    if (copy instanceof StrongroomError) return copy;
    const before = copy.index;
    copy.flushAt = flushAt;
    let first: number | null = null;
    const advanced = (position: Position): void => {
      const { record } = position;
      first ??= record;
      if (record !== this.position?.record) this.advancedMs = this.clock.monotonicMs();
      if (record > first && Number.isFinite(last))
        this.deps.source.progress("catching up with the backup", (record - first) / (last - first));
      this.position = position;
      this.index = copy.index;
    };
    const obstacle = (await this.orProblem(copy.catchUp(last, advanced))) ?? null;
    this.index = copy.index;
    // An unfinished download is no longer needed, and would keep erased records.
    if (copy.index > before) removeTree(this.directory.disk, this.directory.downloads);
    if (obstacle === null) return null;
    const isHalted = copy.replica.state.haltedBy !== null;
    if (ofBackup.test(obstacle.code) && !isHalted) return obstacle;
    // Report the original failure rather than any cleanup errors.
    await this.orProblem(this.closeCopy());
    // A halted replica has discarded its unflushed entries, so apply them once more.
    if (isHalted && flushAt === 0) return this.catchUp(last, copy.index);
    this.defect = obstacle;
    return obstacle;
  }

  /**
   * Brings the data up to the head, with a new copy if necessary.
   * @param lateMsMax - How long a missing object counts as merely late.
   * @throws whatever prevents that. The standby then has a state that is at least as new as before.
   */
  async sync(overview: Overview, lateMsMax: number): Promise<void> {
    const { head, base, reader } = overview;
    let obstacle = this.defect ?? (await this.catchUp(head.header.number));
    this.defect = null;
    if (obstacle !== null && base === null)
      throw new StrongroomError("BACKUP_NOT_FOUND", `${reader.name.timeline} has no base yet`);
    if (obstacle !== null && base !== null && this.isCuredBy(base, obstacle, lateMsMax)) {
      if (this.hasWantedCopy)
        reader.source.warn(`${obstacle.message}; starting again from the newest base backup`);
      await this.replaceCopy(overview, base, lateMsMax);
      obstacle = await this.catchUp(head.header.number);
    }
    if (obstacle !== null) throw obstacle;
    const { lastIndex } = head.content;
    if (lastIndex < this.index)
      throw new StrongroomError("STANDBY_AHEAD", `entry ${this.index}, instead of ${lastIndex}`);
  }

  private isCuredBy(base: Base, { code }: StrongroomError, lateMsMax: number): boolean {
    if (ofEnvironment.test(code) || base.base === this.failedBase) return false;
    if (this.copy === null) return true;
    const isPruned = (this.position?.record ?? 0) + 1 < base.bases[0].writerEpoch;
    const mayBeLate = code !== "BACKUP_GAP" && !isPruned && this.silentMs < lateMsMax;
    return placeOfBase(base).index > this.index && !mayBeLate;
  }

  /** Downloads the newest base backup whose parts have all arrived, and that is of any use. */
  private async download({ reader }: Overview, { bases }: Base): Promise<BasePlace> {
    const { disk, downloads } = this.directory;
    const useful = bases.filter(({ index }) => this.copy === null || index > this.index);
    let first: StrongroomError | null = null;
    for (const place of useful.slice(-basesTriedMax).reverse())
      try {
        const { content } = await reader.base(place.record);
        requireAllSlots(new Map(content.slotRows));
        requireLevel(this.deps.build ?? thisBuild, content.featureLevel);
        this.directory.requireRoomFor(bytesOfBase(content));
        await downloadBase(reader, content, disk, downloads);
        return place;
      } catch (error) {
        if (isDiskFull(error)) removeTree(disk, downloads);
        if (!isCorruption(error)) throw error;
        first ??= error;
      }
    throw first;
  }

  private async replaceCopy(overview: Overview, base: Base, lateMsMax: number): Promise<void> {
    const { directory, deps } = this;
    const { disk, downloads } = directory;
    const { header } = overview.head;
    const place = await this.download(overview, base);
    // The survey also reads on, to find the entries that an operator has skipped.
    const cut = await survey(overview, { by: "index", value: place.index });
    // There may not be enough memory for two open copies.
    await this.closeCopy();
    const number = (directory.marker?.copy ?? 0) + 1;
    const system = this.systemAt(directory.pathOf(number));
    let copy: Copy | null = null;
    try {
      copy = await Copy.create(system, deps, cut, directory.path);
      if (directory.marker !== null) await this.overtake(copy, overview, lateMsMax);
      const { group, timeline } = header;
      const { wasCluster } = cut;
      directory.mark({ copy: number, group, timeline, database: databaseOf(header), wasCluster });
      this.copy = copy;
      this.position = null;
      // These links would keep erased records.
      removeTree(disk, downloads);
    } catch (error) {
      if (copy?.replica.state.haltedBy) this.failedBase = base.base;
      // The downloads may have filled the disk, or have been corrupted on it.
      if (!isStrongroomError(error) || !ofBackup.test(error.code)) removeTree(disk, downloads);
      throw error;
    } finally {
      if (copy !== null && copy !== this.copy) await this.orProblem(copy.close());
      directory.removeUnfinished();
    }
  }

  /** Brings a new copy as far as the current one, or to the head if they cannot be compared. */
  private async overtake(copy: Copy, { head }: Overview, lateMsMax: number): Promise<void> {
    const { scheduler, signal } = this.deps.source;
    const index = this.index || head.content.lastIndex;
    const policy = { backoff: 1000, deadlineMs: lateMsMax, retryIf: isCorruption, signal };
    await retry({ clock: this.clock, scheduler }, policy, async () => {
      if (copy.index >= index) return;
      const obstacle = await this.orProblem(copy.catchUp(head.header.number, () => {}));
      if (copy.index < index || copy.replica.state.haltedBy !== null)
        throw obstacle ?? new StrongroomError("STANDBY_AHEAD", `entry ${index}`);
    });
    await copy.replica.flusher.flush();
  }

  async closeCopy(): Promise<void> {
    const { copy } = this;
    this.copy = null;
    await copy?.close();
  }
}
