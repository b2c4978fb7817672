/**
 * Writes the backup for the duration of one leadership. An upload attempt reads the head, starts a
 * writer epoch, and then ships entries and takes base backups. It ends after a conflict or a long
 * outage, and the next attempt follows.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Base, BasePlace, Origin } from "../../formats/backup/content.ts";
import {
  parseObjectName,
  recordName,
  type TimelineName,
  timelineBytes,
  timelinePrefix,
} from "../../formats/backup/names.ts";
import type { GroupBackup } from "../../replica/api/backup-api.ts";
import { beganElsewhere } from "../read/authorship.ts";
import { readOrigin, readTimelineRow } from "../timeline-row.ts";
import { freshMsMax, hasShortWait } from "./author.ts";
import { Bases } from "./bases.ts";
import { Chain, noteInRow } from "./chain.ts";
import { type BackupContext, firstError, Scope } from "./context.ts";
import { giveWayTo, predatesStart, stopIfLogRestored } from "./fence.ts";
import { KeyCoverage } from "./key-coverage.ts";
import { LogRetention } from "./log-retention.ts";
import { Maintenance } from "./maintenance.ts";
import { requireMajorityForMove } from "./placement.ts";
import { reportReplacement } from "./replacement.ts";
import { Shipper } from "./shipper.ts";
import { probe } from "./start.ts";
import { Timeline } from "./timeline.ts";
import { lost, matchTimeline, type TimelineMatch } from "./timeline-match.ts";
import { isUnreadable, keysOf, type ReadRecord, readRecord } from "./writer-epochs.ts";

/**
 * A destination that keeps losing its data must not receive a full copy of the store every time.
 */
const newTimelineMsMin = 3_600_000;
const checkMs = 10_000;
/** The head is written to the audit log after this many checks. */
const checksPerNote = 60;
/** The assumed size of an entry whose real size is unknown. */
const entryBytesGuess = 256;

/** The parts of an upload attempt that has started a writer epoch. */
interface UploadAttempt {
  readonly chain: Chain;
  readonly shipper: Shipper;
}

export class LeaderBackup {
  readonly scope: Scope;
  readonly logRetention: LogRetention;
  readonly bases: Bases;
  readonly coverage: KeyCoverage;
  /** Null until the head is known. */
  known: {
    readonly timeline: Timeline;
    readonly maintenance: Maintenance;
    readonly scope: Scope;
  } | null = null;
  upload: UploadAttempt | null = null;
  readonly beganMs: number;
  private readonly context: BackupContext;

  constructor(context: BackupContext, settings: Pick<GroupBackup, "keepMs" | "erasures">) {
    this.context = context;
    this.scope = new Scope(context);
    this.beganMs = this.scope.monotonicMs;
    this.logRetention = new LogRetention(context.replica, context.capture);
    this.coverage = new KeyCoverage(this.scope, settings);
    this.bases = new Bases(context, this.logRetention, this.coverage, settings);
  }

  /** One run of the job `backup-entries`. It never returns, and throws the reason why it ended. */
  async runUploadAttempt(): Promise<never> {
    const scope = new Scope(this.context, this.scope);
    await this.attemptUpload(scope).catch((error: Error) => scope.abort(error));
    this.upload = null;
    throw scope.signal.reason;
  }

  get isBaseDue(): boolean {
    return this.upload !== null && this.bases.isDue(this.upload.chain);
  }

  /** One run of the job `backup-base`. */
  async takeBases(): Promise<void> {
    if (this.upload === null) return;
    await this.bases.run(this.upload.chain, this.upload.shipper, () => this.note("base"));
  }

  /** One run of the job `backup-keks`. */
  async healKeys(): Promise<void> {
    if (this.known !== null) await this.coverage.heal(this.known.maintenance);
  }

  /** One run of the job `backup-replacement`. */
  async searchSilence(): Promise<void> {
    if (this.known?.timeline.silence == null) return;
    const { timeline, scope } = this.known;
    const { silence, place } = this.known.timeline;
    await reportReplacement(this.context.replica, scope.reader, place, silence);
    if (timeline.silence === silence) timeline.silence = null;
  }

  private async attemptUpload(scope: Scope): Promise<void> {
    const { replica, objects, destination, jobs } = this.context;
    const { node } = replica;
    const timeline = await this.findTimeline(scope);
    // A writer epoch is useless if its row cannot be written, and each attempt would leave one
    // behind.
    const refusal = replica.proposer.refusing ?? replica.clockGuard.refusal;
    if (refusal !== null) throw refusal;
    if (!destination.isChecked) {
      const space = await objects.space(node.options.dataDir, scope);
      destination.sharesVolume = space?.sameVolume === true;
      await probe(node, objects, scope.signal);
      destination.isChecked = true;
    }
    const chain = new Chain(scope, timeline);
    const shipper = new Shipper(chain, this.logRetention);
    chain.onNewKey = (kekIds) => {
      if (!this.coverage.useKey(kekIds)) this.known?.maintenance.checkWrappedKeys();
    };
    shipper.onGap = () => this.bases.restart();
    try {
      if (timeline.progress === null) await shipper.skip();
      else await chain.newWriterEpoch("needed");
      this.upload = { chain, shipper };
      jobs.entries.progressed();
      jobs.base.tick();
      const loops = [shipper.run(), this.watch(chain)];
      await Promise.all(loops.map((loop) => loop.catch((error) => scope.abort(error))));
      await jobs.base.idle();
    } finally {
      chain.close();
    }
  }

  /**
   * Writes the head to the audit log. Only this lets a restore detect that newer records are
   * hidden.
   */
  note(what: string): void {
    const { timeline } = this.known ?? {};
    if (timeline === undefined) return;
    const { place, head, progress } = timeline;
    const at = { index: progress?.lastIndex ?? 0, timeMs: progress?.timeMs ?? 0 };
    const detail = { group: place.group, timeline: place.timeline, head, ...at };
    this.context.replica.node.audit.note({ event: "backup", what, detail });
  }

  /** Detects an emptied destination, which would accept further records that cannot be restored. */
  private async watch({ scope, timeline }: Chain): Promise<void> {
    const { objects } = this.context;
    const newestWriterEpoch = (): number => timeline.bases.at(-1)?.writerEpoch ?? 1;
    let quietUntil = 0;
    for (let checks = 1; ; checks++) {
      // The uploads report an outage, but a policy can refuse only the reads.
      const failed = (error: unknown): number => {
        if (isStrongroomError(error, "DESTINATION_REFUSED") && checks >= quietUntil) {
          quietUntil = checks + checksPerNote;
          this.context.replica.node.alarm("backup-unreadable", error, error.explain());
        }
        return 0;
      };
      await scope.delay(checkMs);
      if (checks % checksPerNote === 0) this.note("head");
      const name = recordName(timeline.place, newestWriterEpoch());
      const floor = await this.floorOf(scope, timeline.place, timeline.bases).catch(failed);
      const found = await objects.get(name, scope).catch(failed);
      const isGone = found === null && name === recordName(timeline.place, newestWriterEpoch());
      if (isGone || floor > newestWriterEpoch())
        throw new StrongroomError("BACKUP_OBJECT_MISSING", name);
      this.noteFloor(timeline, floor);
    }
  }

  /** Discards the bases whose keys have been deleted, so that the next base does not list them. */
  private noteFloor(timeline: Timeline, floor: number): void {
    const [oldest] = timeline.bases;
    if (oldest === undefined || floor <= oldest.writerEpoch) return;
    timeline.floor = floor;
    const error = new StrongroomError(
      "BACKUP_OBJECT_MISSING",
      `the key of writer epoch ${oldest.writerEpoch}`,
    );
    this.context.replica.node.alarm("backup-damaged", error, error.explain());
  }

  /**
   * @throws BACKUP_AHEAD or BACKUP_TIMELINE_LOST if it is too early to start another timeline;
   *   BACKUP_ELSEWHERE if another node can continue the present one.
   */
  private async findTimeline(scope: Scope): Promise<Timeline> {
    const { replica, group, destination } = this.context;
    const { node, place } = replica;
    let match: TimelineMatch = await scope.abortable(matchTimeline(replica, scope.reader, group));
    if (match.kind === "diverged") await this.stopIfOutdated(match);
    if (match.kind === "continue")
      try {
        return await this.resume(scope, match.head);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        match = lost(error.message);
      }
    const reason = match.kind === "diverged" ? match.reason : null;
    const ledMs = scope.monotonicMs - this.beganMs;
    if (reason !== null) await scope.abortable(requireMajorityForMove(replica, ledMs));
    const isEarly = reason !== null && scope.monotonicMs - destination.leftMs < newTimelineMsMin;
    if (isEarly && !(await this.hasReturned(scope))) throw reason;
    const named = match.kind === "begin" ? match.timeline : null;
    const id = named ?? node.random.public(timelineBytes).toString("hex");
    // After a crash, the node must know that the timeline at the destination is its own.
    if (named === null)
      await noteInRow(scope, { timeline: id, writerEpoch: 0 }, [], await this.branching(scope));
    const timeline = this.use(new Timeline({ database: place.cluster, group, timeline: id }));
    this.note("timeline");
    if (reason === null) return timeline;
    destination.leftMs = scope.monotonicMs;
    const isAsked = node.options.backupNewTimeline === true && destination.timelines === 1;
    if (!isAsked) node.alarm("backup-new-timeline", reason);
    return timeline;
  }

  /**
   * Applies the startup checks to a running node, which may have been paused, or have started while
   * the destination was down.
   * @throws the reason if this data must not be served, nor get a timeline of its own.
   */
  private async stopIfOutdated(match: TimelineMatch & { kind: "diverged" }): Promise<void> {
    const { replica, destination } = this.context;
    const { node } = replica;
    const { reason, successor, newerHead } = match;
    const { monotonicMs } = this.scope;
    const isFirst = destination.timelines === 0;
    if (isFirst && node.options.backupNewTimeline === true) return;
    // This node was still writing while the recovery waited, so that was the recovery of a clone.
    const wasLive = monotonicMs - destination.appendedMs < freshMsMax && !hasShortWait(node);
    if (successor !== undefined && !wasLive) {
      const refusal = (await giveWayTo(replica, successor, "serving")) ?? reason;
      if (refusal.code !== "BACKUP_OF_RECOVERY") throw refusal;
      node.alarm("superseded", refusal, refusal.explain());
      throw replica.applier.halt(refusal);
    }
    if (!isFirst || newerHead === undefined) return;
    if (node.cluster === null && predatesStart(replica, newerHead))
      throw replica.applier.halt(reason);
    await stopIfLogRestored(replica, this.scope.reader, match);
  }

  /** Looks for keys, because a few records may have followed the loss of the timeline. */
  private async isPresent(scope: Scope, timeline: string): Promise<boolean> {
    return (await this.firstWriterEpoch(scope, { group: this.context.group, timeline })) > 0;
  }

  /** True if the timeline that the group had missed is here, so this destination lost nothing. */
  private async hasReturned(scope: Scope): Promise<boolean> {
    const origin = readOrigin(this.context.replica);
    return origin !== null && beganElsewhere(origin) && this.isPresent(scope, origin.timeline);
  }

  /** The origin for a timeline that replaces the group's current one, if there is one. */
  private async branching(scope: Scope): Promise<Origin | undefined> {
    const { replica } = this.context;
    const row = readTimelineRow(replica);
    if (typeof row === "string") return undefined;
    const index = (await this.isPresent(scope, row.timeline)) ? replica.machine.appliedIndex : 0;
    return { kind: "branch", timeline: row.timeline, index, timeMs: scope.timeMs };
  }

  private use(timeline: Timeline): Timeline {
    const scope = new Scope(this.context, this.scope);
    this.known?.scope.abort(new StrongroomError("BACKUP_TIMELINE_LOST"));
    this.known = { timeline, maintenance: new Maintenance(scope, timeline), scope };
    this.context.destination.timelines++;
    return timeline;
  }

  /** @throws the errors of `isUnreadable` if the newest base backup is incomplete. */
  private async resume(scope: Scope, { header, digest, content }: ReadRecord): Promise<Timeline> {
    const { database, group, timeline: id, number } = header;
    const base = content.base === 0 ? null : await this.readBase(scope, header, content.base);
    const floor = await this.floorOf(scope, header, base?.bases ?? []);
    const newest = base?.bases.at(-1);
    if (newest !== undefined && newest.writerEpoch < floor)
      throw new StrongroomError(
        "BACKUP_OBJECT_MISSING",
        `the key of writer epoch ${newest.writerEpoch}`,
      );
    scope.signal.throwIfAborted();
    const before = this.known?.timeline;
    // Another leader may have pruned segments that only this node knows about.
    const isSame = before?.place.timeline === id && (before.base?.base ?? 0) === content.base;
    const timeline = isSame ? before : this.use(new Timeline({ database, group, timeline: id }));
    timeline.useRecord(number, digest, content);
    if (isSame || base === null || newest === undefined) return timeline;
    timeline.useBase(base);
    this.noteFloor(timeline, floor);
    timeline.bytesSinceBase = (content.lastIndex - newest.index) * entryBytesGuess;
    return timeline;
  }

  private async readBase(scope: Scope, place: Timeline["place"], number: number): Promise<Base> {
    const { content } = await readRecord(scope.reader, place, number);
    const newest = content.kind === "base" ? content.bases.at(-1) : undefined;
    if (content.kind !== "base" || newest === undefined)
      throw new StrongroomError("BACKUP_OBJECT_DAMAGED", recordName(place, number));
    await readRecord(scope.reader, place, newest.writerEpoch);
    return content;
  }

  /**
   * Like `firstWriterEpoch`. The bases below the result are given up and pruned, so a listing that
   * merely skips their keys is not enough: each of them is also looked up by its writer epoch.
   */
  private async floorOf(scope: Scope, place: TimelineName, bases: readonly BasePlace[]) {
    const first = await this.firstWriterEpoch(scope, place);
    for (const { writerEpoch } of bases.filter((base) => base.writerEpoch < first))
      if ((await keysOf(scope.reader, place, writerEpoch)).has(writerEpoch)) return writerEpoch;
    return first;
  }

  /** The oldest writer epoch that still has a key. */
  private async firstWriterEpoch(scope: Scope, place: TimelineName): Promise<number> {
    const options = { signal: scope.signal, limit: 1 };
    const [first] = await this.context.objects.list(timelinePrefix(place, "keys"), options);
    const parsed = parseObjectName(first?.name ?? "");
    return parsed?.kind === "keys" ? parsed.writerEpoch : 0;
  }

  /** True if the destination rejected the last upload for lack of space. */
  get isFull(): boolean {
    const { entries, base } = this.context.jobs;
    return isStrongroomError(firstError([entries, base]), "DESTINATION_FULL");
  }
}
