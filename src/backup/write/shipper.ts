/**
 * Uploads the applied entries in records, more than once per second. An idle group writes records
 * at growing intervals, which prove to a restore that nothing is missing. A group counts as idle
 * while its entries change no data, such as those of clients that wait in blocking commands.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { entryPartBytesFor, recordBytesFor } from "../../base/memory-budget.ts";
import { type Backoff, exponentialBackoff } from "../../base/retry.ts";
import { entryLabelBytes, putEntryLabel } from "../../formats/backup/entries.ts";
import type { Part } from "../../formats/backup/part.ts";
import { logDigestOf } from "../../formats/codec/log-entry.ts";
import { idleMsMax } from "../read/authorship.ts";
import type { Chain } from "./chain.ts";
import { EntrySource, type SourceEntry } from "./entry-source.ts";
import type { LogRetention } from "./log-retention.ts";
import { Parts } from "./parts.ts";
import { factsOf, Sessions } from "./sessions.ts";

/** Including the timer's tick and the upload, a write reaches the destination within 2 s. */
const intervalMsDefault = 700;
/** A queue's workers change a key every half minute, and the backoff then begins again. */
const idleGrowth = 4;
const inlineBytesMax = 1 << 20;
/**
 * The work done per event loop iteration, in bytes. Each entry counts as at least `entry` bytes.
 */
const slice = { bytes: 256 << 10, entry: 1 << 10 } as const;

/**
 * The next entry needs a key that the current writer epoch lacks, or it is lost and leaves a gap.
 */
type Obstacle = "writer-epoch" | "gap";

/** Collects the plaintext of one record, and uploads its parts as they fill up. */
class RecordText {
  bytes = 0;
  private readonly buffer: Buffer;
  private readonly uploads: Parts;
  private readonly parts: Part[] = [];
  private filled = 0;

  constructor(buffer: Buffer, uploads: Parts) {
    this.buffer = buffer;
    this.uploads = uploads;
  }

  async add(timeMs: number, entry: Buffer): Promise<void> {
    const { buffer } = this;
    if (this.filled + entryLabelBytes > buffer.length) await this.endPart();
    putEntryLabel(buffer, this.filled, timeMs, entry.length);
    this.filled += entryLabelBytes;
    this.bytes += entryLabelBytes + entry.length;
    for (let at = 0; at < entry.length;) {
      if (this.filled === buffer.length) await this.endPart();
      const copied = entry.copy(buffer, this.filled, at);
      this.filled += copied;
      at += copied;
    }
  }

  private async endPart(): Promise<void> {
    const fill = (target: Buffer, from: number) => void this.buffer.copy(target, 0, from);
    this.parts.push((await this.uploads.add(this.filled, fill)).part);
    this.filled = 0;
  }

  async finish(): Promise<{ inline: Buffer; parts: Part[] }> {
    if (this.bytes > inlineBytesMax) await this.endPart();
    await this.uploads.done();
    return { inline: this.buffer.subarray(0, this.filled), parts: this.parts };
  }
}

export class Shipper {
  readonly source: EntrySource;
  /** Called when entries have been lost. */
  onGap: () => void = () => {};
  private readonly chain: Chain;
  private readonly logRetention: LogRetention;
  /** The plaintext of one part. */
  private readonly buffer: Buffer;
  private readonly recordBytesMax: number;
  private readonly free: Buffer[] = [];
  private readonly intervalMs: number;
  /** The interval between two idle records, by the number of records since the last change. */
  private readonly idleBackoff: Backoff;
  private idleRecords = 1;
  /** The start time of the last record that included all applied entries. */
  private completeMs = Number.NEGATIVE_INFINITY;
  /** The number of calls to `drain`, and how many of them preceded that record. */
  private asked = 0;
  private answered = 0;

  constructor(chain: Chain, logRetention: LogRetention) {
    const { scope } = chain;
    const { memoryBytes } = scope.context.replica.node.settings;
    this.buffer = Buffer.allocUnsafeSlow(entryPartBytesFor(memoryBytes));
    this.recordBytesMax = recordBytesFor(memoryBytes);
    this.chain = chain;
    this.logRetention = logRetention;
    this.source = new EntrySource(scope);
    this.intervalMs = scope.context.replica.node.options.backupIntervalMs ?? intervalMsDefault;
    this.idleBackoff = exponentialBackoff(this.intervalMs, idleMsMax, idleGrowth);
  }

  /** Runs until the scope is aborted. */
  async run(): Promise<void> {
    const { scope, turns } = this.chain;
    try {
      for (;;) {
        await scope.until(() => this.isDue);
        await turns.run(() => this.ship());
      }
    } finally {
      this.source.close();
    }
  }

  /** Resolves once a record covers the current time and all entries applied so far. */
  drain(): Promise<void> {
    const { scope } = this.chain;
    const asked = ++this.asked;
    scope.context.wake.notify();
    return scope.until(() => this.answered >= asked);
  }

  private get isDue(): boolean {
    const { scope, progress } = this.chain;
    const { replica, capture } = scope.context;
    const waitedMs = scope.monotonicMs - this.completeMs;
    const { appliedIndex, neededIndex } = replica.machine;
    if (this.asked > this.answered) return true;
    if (appliedIndex > progress.lastIndex && capture.isUrgent) return true;
    // An entry that the log does not retain would leave a gap after a crash.
    const isIdle =
      (this.logRetention.isSuspended ? appliedIndex : neededIndex) <= progress.lastIndex;
    return waitedMs >= (isIdle ? this.idleBackoff(this.idleRecords) : this.intervalMs);
  }

  private async ship(): Promise<void> {
    const { chain, logRetention, asked } = this;
    const { scope, timeline, progress } = chain;
    const { replica, wake } = scope.context;
    const { place } = timeline;
    const goal = {
      index: replica.machine.appliedIndex,
      timeMs: scope.timeMs,
      ...logRetention.mark(),
    };
    const isIdle = replica.machine.neededIndex <= progress.lastIndex;
    const { isFinal } = scope.context.destination;
    // A record ends where the level is raised, because all of its parts have the same format.
    const raises = [...replica.control.history.events.values()].filter(
      ({ kind, index }) => kind === "feature-level" && index > progress.lastIndex,
    );
    const to = raises.at(0)?.index ?? goal.index;
    const plan = {
      place,
      kind: "entries",
      writerEpoch: chain.writerEpoch.number,
      // Each of these entries has raised the level by one.
      featureLevel: replica.control.featureLevel - raises.length,
      partBytes: this.buffer.length,
    } as const;
    const text = new RecordText(this.buffer, new Parts(scope, { ...plan, free: this.free }));
    const sessions = new Sessions(replica, progress.sessions);
    const { obstacle, ...end } = await this.collect(to, text, sessions).finally(() =>
      sessions.close(),
    );
    const count = end.lastIndex - progress.lastIndex;
    const isComplete = end.lastIndex >= goal.index;
    if (count > 0 || isComplete) {
      const timeMs = Math.max(progress.timeMs, isComplete ? goal.timeMs : end.timeMs);
      const own = { count, ...(await text.finish()), sessions: sessions.list };
      const content = { ...progress, ...end, ...own, timeMs, isFinal: isFinal && isComplete };
      await chain.append({ ...content, kind: "entries" });
      timeline.progress = { ...chain.progress, sessions: sessions.carried };
      timeline.bytesSinceBase += text.bytes;
    }
    if (isComplete) {
      logRetention.caughtUp(goal);
      this.completeMs = goal.atMs;
      this.answered = asked;
    } else logRetention.shipped(text.bytes, count);
    this.idleRecords = isIdle ? this.idleRecords + 1 : 1;
    if (obstacle === "writer-epoch") await chain.newWriterEpoch("needed");
    if (obstacle === "gap") await this.skip();
    wake.notify();
  }

  /** Adds entries up to `to`, until the record is large enough or an entry cannot be added. */
  private async collect(to: number, text: RecordText, sessions: Sessions) {
    const { scope, progress } = this.chain;
    const { replica, capture } = scope.context;
    let { lastIndex, logDigest, timeMs } = progress;
    let obstacle: Obstacle | null = null;
    const lateMs = scope.monotonicMs + intervalMsDefault;
    // If a restore had a dropped entry but not its verdict, it would execute that entry.
    const mayEnd = (): boolean => !replica.control.history.mayBeDropped(lastIndex);
    for (let work = 0; lastIndex < to && (text.bytes < this.recordBytesMax || !mayEnd());) {
      const next = await this.source.read(lastIndex + 1, logDigest, sessions);
      obstacle = next === null ? "gap" : await this.admit(next, sessions);
      if (next === null || obstacle !== null) break;
      timeMs = next.timeMs ?? timeMs;
      logDigest = logDigestOf(next.entry, replica.control.deps.sha256);
      await text.add(timeMs, next.entry);
      lastIndex++;
      work += Math.max(next.entry.length, slice.entry);
      if (work < slice.bytes) continue;
      work = 0;
      await scope.yieldNow();
      if (scope.monotonicMs > lateMs && mayEnd()) break;
    }
    capture.dropBefore(lastIndex + 1);
    return { lastIndex, logDigest, timeMs, obstacle };
  }

  /**
   * A restore gets its data keys only from writer epochs, so an epoch must list a key before it is
   * used.
   */
  private async admit({ header, entry }: SourceEntry, sessions: Sessions) {
    const { scope, writerEpoch } = this.chain;
    const { control, node } = scope.context.replica;
    const facts = header.keyId === 0 ? factsOf(entry) : null;
    const keyId = facts?.wrappedKey ?? header.keyId;
    const row = writerEpoch.keyIds.has(keyId) ? undefined : control.keys.get(keyId);
    if (row !== undefined) {
      await scope.until(() => node.keystore.has(keyId) || row.state === "retired");
      return row.state === "retired" ? "gap" : "writer-epoch";
    }
    if (facts === null) sessions.use(header.session);
    else sessions.open(facts.registrations);
    return null;
  }

  /** Skips ahead to the last applied entry. The next base backup closes the gap. */
  async skip(): Promise<void> {
    const { chain, logRetention } = this;
    const { scope, timeline } = chain;
    const { replica, counts } = scope.context;
    const { needsBase, progress } = timeline;
    const mark = logRetention.mark();
    this.source.close();
    this.onGap();
    await chain.newWriterEpoch("skip");
    this.onGap();
    logRetention.caughtUp(mark);
    if (needsBase || progress === null) return;
    counts.gaps++;
    const detail = `entries ${progress.lastIndex + 1} to ${chain.progress.lastIndex}`;
    const error = new StrongroomError("BACKUP_GAP", detail);
    replica.node.alarm("backup-gap", error, error.explain());
  }
}
