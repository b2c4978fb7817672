/**
 * Finds corruption in the store before a client needs the record. A pass verifies every segment,
 * slowly, and continues after a restart. A segment in which any read has failed is read again to
 * confirm it. If the corruption affects no live record, a compaction removes it. Otherwise the
 * finding stays, and `cluster/repair/store-repair.ts` replaces the store. A node that is alone
 * first writes the records again that it has in its cache.
 *
 * Hazard: corruption that nobody reads outlasts the good copies. See
 * docs/design/storage.md#corruption.
 * @module
 */
import type { StrongroomError } from "../base/errors.ts";
import type { Job } from "../base/job.ts";
import { exponentialBackoff } from "../base/retry.ts";
import { isSystemError } from "../platform/disk/path-errors.ts";
import { settingOf } from "../settings/options.ts";
import { type ClusterLog, liveOthers } from "../storage/log/cluster-log.ts";
import type { Segment } from "../storage/store/segments/state/store-state.ts";
import {
  isCorruption,
  isUnreadable,
  verificationError,
} from "../storage/store/segments/worker/read-errors.ts";
import type { ScrubStatus } from "./api/api.ts";
import { type CacheParts, rewriteCached } from "./flush/cached-records.ts";
import type { ReplicaJobs } from "./jobs.ts";
import type { NodeContext, NodeSystem } from "./node-context.ts";

/** A store that was never scrubbed waits this long, so that the start has the disk to itself. */
const firstPassMs = 60_000;
const bytesPerMsMin = (4 << 20) / 1000;
const saveEveryMs = 10_000;
/** A pass slows down again this long after the last call of `verdictFor`. */
const urgentMs = 15_000;
const requestsMax = 64;
const retryMs = exponentialBackoff(5000, 600_000);
/** The audit log has a hash of this many bytes of a corrupted file. */
const evidenceBytes = 1 << 20;

/**
 * True once corruption justifies a copy. An unreadable file gets 15 seconds to come back.
 * @param attempts - The reads that have confirmed it, at intervals that double from 5 seconds.
 */
export const hasLasted = (error: StrongroomError, attempts: number): boolean =>
  attempts >= (isUnreadable(error) ? 3 : 1);

/** A number is the fraction of the store that has been verified so far. */
export type Verdict = "intact" | "corrupted" | number;

interface Finding {
  readonly segment: Segment;
  readonly error: StrongroomError;
  /** The number of times that it has survived a second look, and the time of the next one. */
  attempts: number;
  retryAtMs: number;
  /** The segment's dead bytes at the last compaction that was tried, or -1. */
  deadBytes: number;
}

interface ScrubberParts extends CacheParts {
  readonly node: NodeContext;
  readonly cluster: ClusterLog | null;
  readonly state: { readonly isRunning: boolean };
  readonly space: { readonly isShort: boolean };
  readonly jobs: ReplicaJobs;
  readonly storageKeys: { readonly mayWrite: boolean };
}

/**
 * Raises the alarm for corruption in the store, and records it in the audit log. Tampering can
 * imitate decay, and the repair destroys the evidence.
 */
export function reportCorruption(node: NodeSystem, error: StrongroomError): void {
  const { disk, primitives, options, alarm, audit } = node;
  alarm("store-corrupted", error, error.explain());
  const file = /(\d{10}\.segment|MANIFEST)\b/.exec(error.detail)?.[1] ?? "";
  const offset = Number(/offset (\d+)/.exec(error.detail)?.[1] ?? 0);
  let sha256 = "unreadable";
  try {
    const bytes = Buffer.alloc(evidenceBytes);
    const handle = disk.open(`${options.dataDir}/store/${file}`, { mode: "read" });
    try {
      sha256 = primitives.sha256(bytes.subarray(0, handle.read(bytes, offset))).toString("hex");
    } finally {
      handle.close();
    }
  } catch (cause) {
    if (!isSystemError(cause)) throw cause;
  }
  const detail = { file, offset, sha256 };
  audit.note({ event: "node", what: "corruption", code: error.code, detail });
}

/** Hazard: nothing else reads the keyring file until the next start, which would then fail. */
export async function scrubKeyringFile({ keeper, alarm }: NodeContext): Promise<void> {
  try {
    const found = await keeper.repair();
    if (found !== null) alarm("sidecar-rebuilt", `from memory, after ${found.message}`);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    alarm("scrub-failed", error);
  }
}

export class Scrubber {
  private readonly parts: ScrubberParts;
  private readonly passJob: Job;
  private readonly findingsJob: Job;
  private readonly intervalMs: number;
  /** On the monotonic clock, because the wall clock may be years ahead at the start. */
  private readonly firstPassAtMs: number;
  private readonly found = new Map<number, Finding>();
  /** Counts the passes that this object has begun, and has the last one that it has completed. */
  private readonly passes = { begun: 0, completed: -1 };
  /** For each caller of `verdictFor`, the pass that it waits for. */
  private readonly requests = new Map<string, number>();
  private urgentUntilMs = Number.NEGATIVE_INFINITY;
  private bytes = { done: 0, total: 0 };

  constructor(parts: ScrubberParts) {
    const { node, store, jobs } = parts;
    this.parts = parts;
    this.intervalMs = settingOf(node.options, "scrub-interval");
    const waitMs = store.segments.size === 0 ? Number.POSITIVE_INFINITY : firstPassMs;
    this.firstPassAtMs = node.clock.monotonicMs() + Math.min(waitMs, this.intervalMs);
    for (const number of node.scrubFile.record.corrupted) store.suspects.add(number);
    const alarm = "scrub-failed";
    const isDue = (): boolean => this.isPassDue;
    this.passJob = jobs.whileServing("scrub", { isDue, alarm }, (signal) => this.pass(signal));
    const hasWork = (): boolean => store.suspects.size > 0 || this.dueFindings.length > 0;
    const checking = { isDue: hasWork, alarm, everyMs: 1000 } as const;
    this.findingsJob = jobs.whileServing("scrub-findings", checking, (signal) =>
      this.examine(signal),
    );
  }

  /** Starts the work that is due, for a replica that does not run its other jobs. */
  tick(): void {
    this.passJob.tick();
    this.findingsJob.tick();
  }

  /** The confirmed corruption in the current segments, as STORE_DAMAGED or STORE_FORGED. */
  get findings(): StrongroomError[] {
    return this.current.map(({ error }) => error);
  }

  /** True if the store has corruption that a compaction could not remove. */
  get isCorrupted(): boolean {
    return this.found.size > 0 && this.current.some((one) => hasLasted(one.error, one.attempts));
  }

  /** True if no failed read is waiting to be confirmed or repaired. */
  get isClear(): boolean {
    return this.parts.store.suspects.size === 0 && this.current.length === 0;
  }

  /** Reads the findings again, which may be minutes old. @returns true if one still holds. */
  async confirm(signal: AbortSignal): Promise<boolean> {
    for (const finding of this.current) {
      if ((await this.verify(finding.segment, signal)) !== null) return true;
      finding.retryAtMs = 0;
    }
    return false;
  }

  /** The confirmed corruption in one segment, or null. */
  findingIn(number: number): StrongroomError | null {
    return this.found.get(number)?.error ?? null;
  }

  get status(): ScrubStatus {
    const { completedMs, last } = this.parts.node.scrubFile.record;
    const corruptedSegments = this.findings.length;
    return { completedMs, isRunning: last > 0, share: this.share, corruptedSegments };
  }

  /**
   * Verifies the whole store at full speed for another node, which must call this every few seconds
   * until there is a result. Only a pass that began after its first call counts.
   * @param id - Identifies the request.
   */
  verdictFor(id: string): Verdict {
    const { requests, passes } = this;
    const { node } = this.parts;
    if (this.isCorrupted) return "corrupted";
    const wanted = requests.getOrInsertComputed(id, () => this.beginPass());
    if (requests.size > requestsMax) requests.delete(requests.keys().next().value as string);
    if (passes.completed >= wanted) return this.isClear ? "intact" : 1;
    this.urgentUntilMs = node.clock.monotonicMs() + urgentMs;
    this.passJob.tick();
    const { reported } = this.passJob;
    if (reported !== null) throw reported.error;
    return this.share;
  }

  private get share(): number {
    return Math.min(1, this.bytes.done / Math.max(1, this.bytes.total));
  }

  private isListed({ header, leaving }: Segment): boolean {
    return !leaving && this.parts.store.hasSegment(header.number);
  }

  private get current(): Finding[] {
    return [...this.found.values()].filter(({ segment }) => this.isListed(segment));
  }

  private get dueFindings(): Finding[] {
    if (this.found.size === 0) return [];
    const nowMs = this.parts.node.clock.monotonicMs();
    const isDue = (one: Finding) => nowMs >= one.retryAtMs || !this.isListed(one.segment);
    return [...this.found.values()].filter(isDue);
  }

  private get isPassDue(): boolean {
    const { clock, scrubFile } = this.parts.node;
    const { beganMs, last } = scrubFile.record;
    if (last > 0) return true;
    if (this.intervalMs === Number.POSITIVE_INFINITY) return false;
    // A pass that began under a wrong clock must not postpone the next one for years.
    if (beganMs > 0) return Math.abs(clock.nowMs() - beganMs) >= this.intervalMs;
    return clock.monotonicMs() >= this.firstPassAtMs;
  }

  /** Starts at the first segment. Newer segments are left to the next pass, so this one ends. */
  private beginPass(): number {
    const { node, store } = this.parts;
    const last = store.segments.keys().reduce((most, number) => Math.max(most, number), 1);
    const beganMs = Math.floor(node.clock.nowMs());
    node.scrubFile.update({ beganMs, next: 1, last });
    this.bytes.done = 0;
    return ++this.passes.begun;
  }

  private async pass(signal: AbortSignal): Promise<void> {
    const { node, store } = this.parts;
    const { scrubFile, clock } = node;
    if (scrubFile.record.last === 0) this.beginPass();
    const { begun } = this.passes;
    const { next, last } = scrubFile.record;
    const isReplaced = (): boolean => this.passes.begun !== begun;
    const all = [...store.segments.values()].filter(({ header }) => header.number <= last);
    const left = all.filter(({ header }) => header.number >= next);
    const sum = (some: Segment[]): number => some.reduce((bytes, one) => bytes + one.length, 0);
    this.bytes = { done: sum(all) - sum(left), total: sum(all) };
    const bytesPerMs = Math.max(bytesPerMsMin, this.bytes.total / this.intervalMs);
    const paced = (bytes: number): number => {
      this.bytes.done += bytes;
      return clock.monotonicMs() < this.urgentUntilMs ? 0 : bytes / bytesPerMs;
    };
    await scrubKeyringFile(node);
    if (all.length > 0) await this.checkManifest();
    let savedMs = clock.monotonicMs();
    for (const segment of left.sort((one, other) => one.header.number - other.header.number)) {
      const { number } = segment.header;
      if ((await this.verify(segment, signal, paced, isReplaced)) !== null)
        store.suspects.add(number);
      signal.throwIfAborted();
      if (isReplaced()) return;
      scrubFile.update({ next: number + 1 });
      this.passJob.progressed();
      if (clock.monotonicMs() - savedMs < saveEveryMs) continue;
      savedMs = clock.monotonicMs();
      await scrubFile.save();
    }
    if (isReplaced()) return;
    this.passes.completed = begun;
    await scrubFile.save({ completedMs: Math.floor(clock.nowMs()), next: 0, last: 0 });
  }

  /** The store has the manifest's contents in memory, so it repairs that file by itself. */
  private async checkManifest(): Promise<void> {
    const { node, store, storageKeys } = this.parts;
    try {
      store.readManifest();
    } catch (cause) {
      if (!isCorruption(cause)) throw cause;
      reportCorruption(node, cause);
      if (!storageKeys.mayWrite) return;
      await store.rewriteManifest();
      node.alarm("store-repaired", "the manifest was written again");
    }
  }

  /**
   * Reads a segment in steps, and leaves at least half of the time to other work.
   * @param paced - Returns the milliseconds that a step of these bytes should take.
   * @returns its corruption. Null if it is intact or gone, or if `isOver` has ended the work.
   * @throws an error that says nothing about the file, such as a lack of descriptors.
   */
  private async verify(
    segment: Segment,
    signal: AbortSignal,
    paced = (_bytes: number): number => 0,
    isOver = (): boolean => false,
  ): Promise<StrongroomError | null> {
    const { store, node } = this.parts;
    const { clock, scheduler } = node;
    signal.throwIfAborted();
    if (!this.isListed(segment)) return null;
    let beganMs = clock.monotonicMs();
    try {
      for (const bytes of store.requireIntact(segment)) {
        const tookMs = clock.monotonicMs() - beganMs;
        await scheduler.delay(Math.max(1, tookMs, paced(bytes) - tookMs), signal);
        // The open file would keep deleted data on the disk.
        if (!this.isListed(segment) || isOver()) return null;
        beganMs = clock.monotonicMs();
      }
      // This ends the quarantine after a failed compaction.
      segment.corruption = null;
      await scheduler.yieldNow();
      return null;
    } catch (cause) {
      signal.throwIfAborted();
      if (!this.isListed(segment)) return null;
      const error = verificationError(segment.path, cause);
      if (isCorruption(error)) return error;
      throw error;
    }
  }

  /** Confirms the suspected segments, and tries to get rid of the corrupted ones. */
  private async examine(signal: AbortSignal): Promise<void> {
    const { node, store } = this.parts;
    const { found } = this;
    for (const number of [...store.suspects]) {
      const segment = found.has(number) ? undefined : store.segments.get(number);
      const error = segment === undefined ? null : await this.verify(segment, signal);
      store.suspects.delete(number);
      if (segment === undefined || error === null) continue;
      found.set(number, { segment, error, attempts: 0, retryAtMs: 0, deadBytes: -1 });
      reportCorruption(node, error);
    }
    for (const finding of this.dueFindings) await this.retry(finding, signal);
    const corrupted = [...found.keys()];
    if (`${corrupted}` !== `${node.scrubFile.record.corrupted}`)
      await node.scrubFile.save({ corrupted });
  }

  /** A member prefers a copy, which restores every record, and counts towards the daily limit. */
  private get usesCache(): boolean {
    const { cluster, state, space, storageKeys } = this.parts;
    const isAlone = cluster === null || liveOthers(cluster).length === 0;
    return isAlone && state.isRunning && storageKeys.mayWrite && !space.isShort;
  }

  /** A client may have overwritten or deleted the corrupted record since the last attempt. */
  private async retry(finding: Finding, signal: AbortSignal): Promise<void> {
    const { node, store, storageKeys } = this.parts;
    const { segment } = finding;
    const { number } = segment.header;
    const isBack = finding.attempts > 0 && (await this.verify(segment, signal)) === null;
    try {
      if (!isBack && this.usesCache) await rewriteCached(this.parts, number, signal);
      if (!isBack && storageKeys.mayWrite && segment.deadBytes !== finding.deadBytes) {
        finding.deadBytes = segment.deadBytes;
        await store.compactor.replace(segment);
      }
    } finally {
      finding.retryAtMs = node.clock.monotonicMs() + retryMs(++finding.attempts);
    }
    signal.throwIfAborted();
    if (!isBack && this.isListed(segment)) return;
    this.found.delete(number);
    const how = this.isListed(segment) ? "can be read again" : "was compacted without any loss";
    node.alarm("store-repaired", `segment ${number} ${how}`);
  }
}
