/**
 * One attempt to take a base backup. It starts a writer epoch, hard-links the store's files,
 * uploads the segments that the destination does not have yet, and appends the record. If it fails,
 * the next attempt reuses the segments that were uploaded completely.
 *
 * Hazard: one corrupted record makes a base backup impossible to restore, and pruning would then
 * delete the good ones. Each segment is therefore verified as it is uploaded.
 * @module
 */

import type { StrongroomError } from "../../base/errors.ts";
import { basePartBytesFor } from "../../base/memory-budget.ts";
import type { Base, BasePlace, BaseSegment } from "../../formats/backup/content.ts";
import {
  objectName,
  type TimelineName,
  timelinePrefix,
  writerEpochPrefix,
} from "../../formats/backup/names.ts";
import type { Part } from "../../formats/backup/part.ts";
import type { ManifestSegment } from "../../storage/store/segments/format/manifest.ts";
import { archivedError, partProblem } from "../read/verify.ts";
import type { Chain } from "./chain.ts";
import { Scope } from "./context.ts";
import type { KeyCoverage } from "./key-coverage.ts";
import { type LinkedState, Links } from "./links.ts";
import { Parts } from "./parts.ts";
import { keptFrom } from "./retention.ts";
import type { Shipper } from "./shipper.ts";
import { segmentName } from "./timeline.ts";

/** While the entries lag, each part waits up to this long to leave them the bandwidth. */
const yieldMsMax = 1000;
/** A lifecycle rule archives the oldest objects first, but by default skips the small ones. */
const oldestEntryParts = 16;

interface BasePlan {
  /** If false, the current writer epoch may continue while a KEK does not respond. */
  readonly needsWriterEpoch: boolean;
  readonly coverage: KeyCoverage;
  readonly keepMs: () => Promise<number>;
  /**
   * The time before which an operator wants everything pruned, or null if there is no such request.
   */
  readonly pruneBeforeMs: () => number | null;
  /** No client has changed the data after this time. */
  readonly lastWriteMs: () => number;
  readonly others: () => readonly TimelineName[];
  readonly erasures: () => readonly Uint8Array[];
  /** True while the entries lag more than usual. */
  readonly isBehind: () => boolean;
  /** Called once the state that the base backup will contain has been fixed. */
  readonly linked: () => void;
  /** Buffers for parts. */
  readonly free: Buffer[];
}

export class BaseAttempt {
  readonly scope: Scope;
  /** True while the attempt may hold hard links. */
  hasLinks = false;
  private readonly chain: Chain;
  private readonly shipper: Shipper;
  private readonly plan: BasePlan;
  private readonly links: Links;
  private readonly partBytes: number;
  /** The linked segments that have not been encrypted yet. */
  private readonly left = new Set<ManifestSegment>();

  constructor(chain: Chain, shipper: Shipper, plan: BasePlan) {
    const { context } = chain.scope;
    this.scope = new Scope(context, chain.scope);
    this.chain = chain;
    this.shipper = shipper;
    this.plan = plan;
    this.links = new Links(context.replica);
    this.partBytes = basePartBytesFor(context.replica.node.settings.memoryBytes);
  }

  get bytesLeft(): number {
    return [...this.left].reduce((sum, { length }) => sum + length, 0);
  }

  /** The size of the segments that the store has deleted but the links keep on disk. */
  get deadBytes(): number {
    const dead = [...this.left].filter(({ number }) => this.links.isDead(number));
    return dead.reduce((sum, { length }) => sum + length, 0);
  }

  async run(): Promise<BasePlace> {
    const { scope, chain, links } = this;
    await this.forgetMissing();
    this.refuseCorrupted();
    const writerEpoch = (await scope.abortable(this.keepsKey()))
      ? chain.writerEpoch.number
      : await scope.abortable(chain.turns.run(() => this.beginWriterEpoch()));
    let state: LinkedState;
    try {
      this.hasLinks = true;
      state = await links.make(scope);
      this.plan.linked();
      await this.uploadAll(state, writerEpoch);
    } finally {
      this.left.clear();
      await links.remove();
      this.hasLinks = false;
    }
    // The writer epochs of these entries may hold keys that the store needs.
    if (chain.progress.lastIndex < state.index) await scope.abortable(this.shipper.drain());
    const keepMs = await scope.abortable(this.plan.keepMs());
    return chain.turns.run(() => this.append(state, writerEpoch, keepMs));
  }

  /** The KEKs are tested outside the chain's turn, so that no entry waits for them. */
  private async keepsKey(): Promise<boolean> {
    const { chain, plan } = this;
    // Nothing can be restored until such a base backup is complete, so it must not wait.
    if (plan.needsWriterEpoch || chain.isSkip) return false;
    return plan.coverage.postpone();
  }

  private async beginWriterEpoch(): Promise<number> {
    const { chain, plan, scope } = this;
    scope.signal.throwIfAborted();
    // A writer epoch that starts a timeline or a gap has nothing before it that could be pruned.
    if (chain.isSkip && !plan.needsWriterEpoch) return chain.writerEpoch.number;
    try {
      await chain.newWriterEpoch(plan.needsWriterEpoch ? "needed" : "optional");
    } catch (error) {
      if (plan.needsWriterEpoch || chain.scope.signal.aborted) throw error;
      plan.coverage.noteKept();
    }
    return chain.writerEpoch.number;
  }

  /** A lifecycle rule may have deleted or archived parts that a new base backup would refer to. */
  private async forgetMissing(): Promise<void> {
    const { objects, replica } = this.scope.context;
    const { place, segments } = this.chain.timeline;
    if (segments.size === 0) return;
    const listed = await objects.list(timelinePrefix(place, "data"), { signal: this.scope.signal });
    const byName = new Map(listed.map((one) => [one.name, one]));
    const problemOf = (part: Part) => {
      const name = objectName(place, "data", part);
      return partProblem(name, part, byName.get(name)) ?? [];
    };
    let error: StrongroomError | undefined;
    for (const [name, { parts }] of segments) {
      const [problem] = parts.flatMap(problemOf);
      if (problem !== undefined) segments.delete(name);
      error ??= problem;
    }
    error ??= await this.archivedEntries();
    if (error !== undefined) replica.node.alarm("backup-damaged", error, error.explain());
  }

  /** A busy store replaces its segments before a rule archives them, unlike its log entries. */
  private async archivedEntries(): Promise<StrongroomError | undefined> {
    const { context, signal } = this.scope;
    const { place, bases } = this.chain.timeline;
    const after = writerEpochPrefix(place, "entries", bases[0]?.writerEpoch ?? 1);
    const options = { signal, after, limit: oldestEntryParts };
    const listed = await context.objects.list(timelinePrefix(place, "entries"), options);
    const archived = listed.find(({ archive }) => archive !== undefined);
    return archived && archivedError(archived);
  }

  /** Spares the destination the parts of a segment that is known to fail. */
  private refuseCorrupted(): void {
    const { store, scrubber } = this.scope.context.replica;
    for (const [number, { headerMac, length, leaving }] of store.segments) {
      const finding = leaving ? null : scrubber.findingIn(number);
      if (finding !== null && !this.chain.timeline.segments.has(segmentName(headerMac, length)))
        throw finding;
    }
  }

  private async uploadAll(
    { segments, featureLevel }: LinkedState,
    writerEpoch: number,
  ): Promise<void> {
    const { scope, left, links, partBytes } = this;
    const { timeline } = this.chain;
    const { place } = timeline;
    const parts = new Parts(scope, {
      place,
      kind: "data",
      writerEpoch,
      featureLevel,
      partBytes,
      free: this.plan.free,
    });
    for (const segment of segments) left.add(segment);
    for (const segment of segments) {
      if (!timeline.segments.has(segmentName(segment.headerMac, segment.length))) continue;
      left.delete(segment);
      await links.drop(segment.number);
    }
    const noted: Promise<void>[] = [];
    while (left.size > 0) {
      const all = [...left];
      const segment = all.find(({ number }) => links.isDead(number)) ?? all[0];
      noted.push((await this.upload(segment, parts)).noted);
      left.delete(segment);
      await links.drop(segment.number);
    }
    await parts.done();
    await Promise.all(noted);
  }

  /**
   * Resolves once the segment has been read. `noted` resolves when its parts have been uploaded.
   */
  private async upload(listed: ManifestSegment, uploads: Parts) {
    const { number, headerMac, length } = listed;
    const { partBytes } = this;
    const file = this.links.open(listed);
    const fill = (target: Buffer): void => file.read(target);
    const added: Awaited<ReturnType<Parts["add"]>>[] = [];
    try {
      for (let at = 0; at < length; at += partBytes) {
        await this.yieldToEntries();
        await file.load(partBytes);
        added.push(await uploads.add(Math.min(partBytes, length - at), fill));
      }
    } finally {
      file.close();
    }
    const segment = { number, headerMac, parts: added.map(({ part }) => part) };
    const noted = Promise.all(added.map(({ stored }) => stored)).then((stored) => {
      // Once the attempt is over, another base backup may have allowed these parts to be pruned.
      if (!stored.includes(false) && !this.scope.signal.aborted)
        this.chain.timeline.segments.set(segmentName(headerMac, length), segment);
    });
    return { noted };
  }

  /**
   * Entries are useless until the base backup that starts a timeline or closes a gap is complete.
   */
  private yieldToEntries(): Promise<void> {
    const { scope, plan, chain } = this;
    const endMs = scope.monotonicMs + yieldMsMax;
    return scope.until(
      () => chain.timeline.needsBase || !plan.isBehind() || scope.monotonicMs >= endMs,
    );
  }

  private async append(
    state: LinkedState,
    writerEpoch: number,
    keepMs: number,
  ): Promise<BasePlace> {
    const { chain, plan, scope } = this;
    const { timeline, progress } = chain;
    const { node } = scope.context.replica;
    const pruneBeforeMs = plan.pruneBeforeMs();
    scope.signal.throwIfAborted();
    // The data has not changed since the requested time, so no older base is needed to restore it.
    const isQuiet = pruneBeforeMs !== null && plan.lastWriteMs() <= pruneBeforeMs;
    const fromMs = Math.max(pruneBeforeMs ?? 0, timeline.bases[0]?.timeMs ?? state.timeMs);
    const to = { index: state.index, timeMs: Math.min(state.timeMs, isQuiet ? fromMs : Infinity) };
    const place = { ...to, record: timeline.number + 1, writerEpoch };
    const gap = progress.gapFrom === null ? [] : [{ from: progress.gapFrom, to }];
    const all = { bases: [...timeline.bases, place], gaps: [...timeline.gaps, ...gap] };
    const usual = keptFrom(all, state.timeMs - keepMs, 2);
    const base: Base = {
      ...progress,
      ...(pruneBeforeMs === null ? usual : keptFrom(usual, isQuiet ? Infinity : pruneBeforeMs, 1)),
      kind: "base",
      timeMs: Math.max(progress.timeMs, state.timeMs),
      base: place.record,
      gapFrom: null,
      baseDigest: state.logDigest,
      nodeId: node.identity.id,
      version: node.version,
      featureLevel: state.featureLevel,
      generation: node.keeper.document.generation,
      slotRows: state.slotRows,
      settingRows: state.settingRows,
      others: plan.others(),
      erasures: plan.erasures(),
      manifest: state.manifest,
      segments: state.segments.map(
        ({ headerMac, length }) =>
          timeline.segments.get(segmentName(headerMac, length)) as BaseSegment,
      ),
    };
    await chain.append(base);
    timeline.useBase(base);
    timeline.bytesSinceBase = 0;
    return place;
  }
}
