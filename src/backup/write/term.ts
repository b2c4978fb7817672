/**
 * Writes the backup during one leadership. A session reads the head, claims, and then ships
 * entries and takes bases. It ends at a conflict or after a long failure, and the next one begins.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Base, Origin } from "../../formats/backup/content.ts";
import {
  parseObjectName,
  recordName,
  timelineBytes,
  timelinePrefix,
} from "../../formats/backup/names.ts";
import type { GroupBackup } from "../../replica/api/backup-api.ts";
import { readTimelineRow } from "../timeline-row.ts";
import { Bases } from "./bases.ts";
import { Chain, noteInRow } from "./chain.ts";
import { isUnreadable, type ReadRecord, readRecord } from "./claims.ts";
import { Task, type Writing } from "./context.ts";
import { LogHold } from "./hold.ts";
import { Shipper } from "./shipper.ts";
import { lost, type Standing, standingOf } from "./standing.ts";
import { probe } from "./start.ts";
import { Timeline } from "./timeline.ts";
import { Upkeep } from "./upkeep.ts";

/** The pause between two sessions. Two clones must not take the claim from each other for ever. */
const pauseMs = { first: 100, max: 2000 } as const;
/** A destination that loses everything must not get a full copy of the store each time. */
const newTimelineMsMin = 3_600_000;
const checkMs = 10_000;
/** The audit log gets the head after so many checks. */
const checksPerNote = 60;
/** The size of an entry of which nothing is known. */
const entryBytesGuess = 256;

/** The parts of a session that has claimed. */
export interface Session {
  readonly chain: Chain;
  readonly shipper: Shipper;
}

export class Term {
  readonly task: Task;
  readonly hold: LogHold;
  readonly bases: Bases;
  /** Null until the head is known. */
  known: { readonly timeline: Timeline; readonly upkeep: Upkeep; readonly task: Task } | null =
    null;
  session: Session | null = null;
  readonly beganMs: number;
  readonly ended: Promise<void>;
  private readonly writing: Writing;

  constructor(writing: Writing, settings: Pick<GroupBackup, "keepMs" | "erasures">) {
    this.writing = writing;
    this.task = new Task(writing);
    this.beganMs = this.task.monotonicMs;
    this.hold = new LogHold(writing.replica, writing.capture);
    this.bases = new Bases(writing, this.hold, settings);
    this.ended = this.run().catch(() => {});
  }

  private async run(): Promise<void> {
    const { problems, replica } = this.writing;
    for (let ms: number = pauseMs.first; ; ms = Math.min(2 * ms, pauseMs.max)) {
      const task = new Task(this.writing, this.task);
      await this.runSession(task).catch((error: Error) => task.abort(error));
      if (this.session !== null) ms = pauseMs.first;
      this.session = null;
      this.task.signal.throwIfAborted();
      problems.failed("entries", task.signal.reason);
      await this.task.pause(ms * (1 + replica.node.random.bytes(1)[0] / 256));
    }
  }

  private async runSession(task: Task): Promise<void> {
    const { replica, objects, destination } = this.writing;
    const { node } = replica;
    const timeline = await this.findTimeline(task);
    // Without its row a claim is useless, and each attempt would leave one.
    const refusal = replica.proposer.refusing ?? replica.guard.refusal;
    if (refusal !== null) throw refusal;
    if (!destination.isChecked) {
      const space = await objects.space(node.options.dataDir, task);
      destination.sharesVolume = space?.sameVolume === true;
      await probe(node, objects, task.signal);
      destination.isChecked = true;
    }
    const chain = new Chain(task, timeline);
    const shipper = new Shipper(chain, this.hold);
    chain.onMissingWrap = () => this.known?.upkeep.checkWraps();
    shipper.onGap = () => this.bases.restart();
    try {
      if (timeline.progress === null) await shipper.skip();
      else await chain.newClaim("needed");
      this.session = { chain, shipper };
      const taken = (): void => this.note("base");
      const loops = [shipper.run(), this.bases.run(chain, shipper, taken), this.watch(chain)];
      await Promise.all(loops.map((loop) => loop.catch((error) => task.abort(error))));
    } finally {
      chain.close();
    }
  }

  /** Records the head. Nothing else shows a restore that the destination hides newer records. */
  note(what: string): void {
    const { timeline } = this.known ?? {};
    if (timeline === undefined) return;
    const { place, head, progress } = timeline;
    const at = { index: progress?.lastIndex ?? 0, timeMs: progress?.timeMs ?? 0 };
    const detail = { group: place.group, timeline: place.timeline, head, ...at };
    this.writing.replica.node.audit.note({ event: "backup", what, detail });
  }

  /** An emptied destination accepts further records, but they restore nothing. */
  private async watch({ task, timeline }: Chain): Promise<void> {
    const { objects } = this.writing;
    const newestClaim = (): number => timeline.bases.at(-1)?.claim ?? 1;
    for (let checks = 1; ; checks++) {
      await task.pause(checkMs);
      if (checks % checksPerNote === 0) this.note("head");
      const name = recordName(timeline.place, newestClaim());
      // The uploads report a destination that fails.
      const floor = await this.firstClaim(task, timeline.place).catch(() => 0);
      const found = await objects.get(name, task).catch(() => true);
      const isGone = found === null && name === recordName(timeline.place, newestClaim());
      if (isGone || floor > newestClaim()) throw new StrongroomError("BACKUP_OBJECT_MISSING", name);
      this.noteFloor(timeline, floor);
    }
  }

  /** Gives up the bases whose keys are deleted, so that the next base does not list them. */
  private noteFloor(timeline: Timeline, floor: number): void {
    const [oldest] = timeline.bases;
    if (oldest === undefined || floor <= oldest.claim) return;
    timeline.floor = floor;
    const error = new StrongroomError("BACKUP_OBJECT_MISSING", `the key of claim ${oldest.claim}`);
    this.writing.replica.node.alarm("backup-damaged", error, error.explain());
  }

  /** @throws BACKUP_AHEAD or BACKUP_TIMELINE_LOST if it is too early for another timeline. */
  private async findTimeline(task: Task): Promise<Timeline> {
    const { replica, group, destination } = this.writing;
    const { node, place } = replica;
    let standing: Standing = await task.awaiting(standingOf(replica, task.reader, group));
    if (standing.kind === "continue")
      try {
        return await this.resume(task, standing.head);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        standing = lost(error.message);
      }
    const reason = standing.kind === "apart" ? standing.reason : null;
    if (reason !== null && task.monotonicMs - destination.leftMs < newTimelineMsMin) throw reason;
    const named = standing.kind === "begin" ? standing.timeline : null;
    const id = named ?? node.random.bytes(timelineBytes).toString("hex");
    // After a crash, the node must know that the timeline at the destination is its own.
    if (named === null) await noteInRow(task, { timeline: id, claim: 0 }, [], this.branching());
    const timeline = this.use(new Timeline({ database: place.cluster, group, timeline: id }));
    this.note("timeline");
    if (reason === null) return timeline;
    destination.leftMs = task.monotonicMs;
    const isAsked = node.options.backupNewTimeline === true && destination.timelines === 1;
    if (!isAsked) node.alarm("backup-new-timeline", reason);
    return timeline;
  }

  /** The origin of a timeline that replaces the group's present one, if it has one. */
  private branching(): Origin | undefined {
    const { replica } = this.writing;
    const row = readTimelineRow(replica);
    if (typeof row === "string") return undefined;
    const { timeMs } = this.task;
    return { kind: "branch", timeline: row.timeline, index: replica.machine.appliedIndex, timeMs };
  }

  private use(timeline: Timeline): Timeline {
    const task = new Task(this.writing, this.task);
    this.known?.task.abort(new StrongroomError("BACKUP_TIMELINE_LOST"));
    this.known = { timeline, upkeep: new Upkeep(task, timeline), task };
    this.writing.destination.timelines++;
    return timeline;
  }

  /** @throws the errors of `isUnreadable` if the newest base is not whole. */
  private async resume(task: Task, { header, digest, content }: ReadRecord): Promise<Timeline> {
    const { database, group, timeline: id, number } = header;
    const base = content.base === 0 ? null : await this.readBase(task, header, content.base);
    const floor = await this.firstClaim(task, header);
    const newest = base?.bases.at(-1);
    if (newest !== undefined && newest.claim < floor)
      throw new StrongroomError("BACKUP_OBJECT_MISSING", `the key of claim ${newest.claim}`);
    task.signal.throwIfAborted();
    const before = this.known?.timeline;
    // Another leader may have pruned the segments that only this node knows.
    const isSame = before?.place.timeline === id && (before.base?.base ?? 0) === content.base;
    const timeline = isSame ? before : this.use(new Timeline({ database, group, timeline: id }));
    timeline.useRecord(number, digest, content);
    if (isSame || base === null || newest === undefined) return timeline;
    timeline.useBase(base);
    this.noteFloor(timeline, floor);
    timeline.bytesSinceBase = (content.lastIndex - newest.index) * entryBytesGuess;
    return timeline;
  }

  private async readBase(task: Task, place: Timeline["place"], number: number): Promise<Base> {
    const { content } = await readRecord(task.reader, place, number);
    const newest = content.kind === "base" ? content.bases.at(-1) : undefined;
    if (content.kind !== "base" || newest === undefined)
      throw new StrongroomError("BACKUP_OBJECT_DAMAGED", recordName(place, number));
    await readRecord(task.reader, place, newest.claim);
    return content;
  }

  /** The oldest claim that still has a key. */
  private async firstClaim(task: Task, place: Timeline["place"]): Promise<number> {
    const options = { signal: task.signal, limit: 1 };
    const [first] = await this.writing.objects.list(timelinePrefix(place, "keys"), options);
    const parsed = parseObjectName(first?.name ?? "");
    return parsed?.kind === "keys" ? parsed.claim : 0;
  }

  /** True if the destination has refused the last upload for lack of space. */
  get isFull(): boolean {
    const error = this.writing.problems.lasting(0, ["entries", "base"]);
    return isStrongroomError(error, "DESTINATION_FULL");
  }
}
