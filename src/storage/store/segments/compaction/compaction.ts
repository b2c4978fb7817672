/**
 * One compaction. It copies the live records of a few segments into one new segment, sealed under
 * the active key. One manifest write adds the new segment and removes the old ones. Then the index
 * is updated and the old files are deleted. A crash at any point leaves either the old segments or
 * the new one.
 *
 * Hazard: a deleted key could reappear. A tombstone is therefore kept as long as any listed segment
 * holds an older copy of its key, and copies keep their sequence numbers.
 * @module
 */

import { detachBuffer } from "../../../../base/bytes.ts";
import { isStrongroomError, type StrongroomError } from "../../../../base/errors.ts";
import { makeRoom } from "../../../../base/garbage.ts";
import type { Random, Scheduler } from "../../../../base/ports.ts";
import {
  commitTsAt,
  kindTombstone,
  readControl,
  recordHeaderBytes,
} from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import { storagePrefix } from "../../../../formats/sealed/place.ts";
import { emptyCommit } from "../../store.ts";
import type { RunFlusher } from "../flush/run-flusher.ts";
import { copyWords, viewOf } from "../format/bytes.ts";
import { hintPath } from "../format/file-names.ts";
import { macBytes } from "../format/header.ts";
import {
  asBuffers,
  type DecodedHint,
  hintEntryBytes,
  hintLengthAt,
  hintOffsetAt,
} from "../format/hint.ts";
import {
  rawFileKeys,
  segmentMacKey,
  segmentOuterKey,
  segmentSubkey,
} from "../format/segment-keys.ts";
import type { PageCacheWarmer } from "../read/page-cache-warmer.ts";
import type { SegmentReader } from "../read/reader.ts";
import type { ManifestWriter, StoreKeysAndPaths } from "../state/manifest-writer.ts";
import { forgetKeys, newSegment } from "../state/new-segment.ts";
import type { Segment, StoreState } from "../state/store-state.ts";
import { errorOf, type Job, type JobExecutor, type JobOutcome } from "../worker/jobs.ts";
import { readFailureCodes } from "../worker/read-errors.ts";
import { type CopyList, copyExpired, copyRowWords, copyWhole } from "../worker/record-copier.ts";
import { placeRow } from "../worker/run-progress.ts";
import { scanTarget } from "../worker/segment-scan.ts";
import { type Expiry, findLiveRecords } from "./live-records.ts";
import { recordExpired, relocateRecords, type Source } from "./relocate.ts";

export interface CompactionInput extends StoreKeysAndPaths {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly executor: JobExecutor;
}

export interface StoreParts {
  readonly storeState: StoreState;
  readonly manifestWriter: ManifestWriter;
  readonly flusher: RunFlusher;
  readonly reader: SegmentReader;
  readonly warmer: PageCacheWarmer;
}

/** Pacing and cancellation, provided by the compactor. */
interface CompactionPacing {
  /** Bytes copied per step. */
  readonly stepBytes: number;
  readonly stopping: () => boolean;
  /** Waits as long as necessary to limit the copy rate. */
  readonly throttle: (bytes: number) => Promise<void>;
  /** Excludes a segment that could not be read from compaction. */
  readonly quarantine: (victim: Segment, error: StrongroomError) => void;
  readonly discarding: NonNullable<Expiry["discarding"]>;
}

export class Compaction {
  copiedBytes = 0;
  /**
   * Bytes of the source segments processed so far. Reset to 0 once the segments have left the
   * manifest.
   */
  readBytes = 0;
  private readonly input: CompactionInput;
  private readonly parts: StoreParts;
  private readonly pace: CompactionPacing;
  private output: Segment | null = null;
  private commits = 0;

  constructor(input: CompactionInput, parts: StoreParts, pace: CompactionPacing) {
    this.input = input;
    this.parts = parts;
    this.pace = pace;
  }

  /**
   * @returns `stopped` or `aside` if nothing changed, although `aside` means that a segment was
   *   quarantined.
   * @throws STORE_DISK_FULL, StaleClearSegment (nothing has changed), STORE_WRITE_FAILED.
   */
  async run(victims: readonly Segment[]): Promise<"done" | "stopped" | "aside"> {
    const sources: Source[] = [];
    for (const victim of victims) {
      try {
        const source = await this.source(victim);
        sources.push(source);
        const before = this.readBytes;
        if (await this.copySource(source)) {
          this.readBytes = before + victim.length;
          continue;
        }
      } catch (error) {
        await this.abandon();
        if (!isStrongroomError(error, ...readFailureCodes)) throw error;
        this.pace.quarantine(victim, error);
        return "aside";
      }
      await this.abandon();
      return "stopped";
    }
    await this.swap(sources);
    return "done";
  }

  /** @param keys - Zeroed after the job. An executor in another thread works on its own copy. */
  private async job(job: Job, ...keys: Uint8Array[]): Promise<Extract<JobOutcome, { ok: true }>> {
    const outcome = await this.input.executor.run(job);
    for (const key of keys) key.fill(0);
    if (!outcome.ok) throw errorOf(outcome);
    return outcome;
  }

  private async source(segment: Segment): Promise<Source> {
    const hint = await this.entriesOf(segment);
    return {
      segment,
      hint,
      fates: new Uint8Array(hint.records),
      copies: new Uint32Array(hint.records * 2),
      controlCopies: new Map(),
    };
  }

  /**
   * The commit timestamp of the oldest tombstone in a closed segment; null if it has none.
   * @throws the errors of reading its hint, or the segment itself.
   */
  async oldestTombstone(segment: Segment): Promise<bigint | null> {
    const { entries, records } = await this.entriesOf(segment);
    let oldest: bigint | null = null;
    for (let at = 0; at < records * hintEntryBytes; at += hintEntryBytes) {
      if (entries[at] !== kindTombstone) continue;
      const commitTs = entries.readBigUInt64BE(at + commitTsAt);
      if (oldest === null || commitTs < oldest) oldest = commitTs;
    }
    detachBuffer(entries);
    return oldest;
  }

  /**
   * Reads the segment's entries from its hint, or from the segment itself. Only a scan
   * authenticates the record bodies of an unencrypted segment, so those are always scanned.
   */
  private async entriesOf(segment: Segment): Promise<DecodedHint> {
    const { directory } = this.input;
    const { number, keyId } = segment.header;
    const { length, lastMac, path } = segment;
    makeRoom(segment.records * hintEntryBytes);
    if (keyId !== 0 || segment.deadBytes >= segment.recordBytes) {
      const identity = { keyId, number, length, lastMac };
      const keys = rawFileKeys(this.input, segment.header);
      const hints = { path: hintPath(directory, number), segment: path };
      const job = { type: "hint", ...hints, identity, ...keys } as const;
      const { hint } = await this.job(job, keys.macKey, keys.outerKey);
      if (hint !== null) return asBuffers(hint);
    }
    const target = scanTarget(segment.header, path, { length, lastMac });
    const job = { type: "inspect", target, ...rawFileKeys(this.input, segment.header) } as const;
    const { hint } = await this.job(job, job.macKey, job.outerKey);
    return asBuffers(hint as DecodedHint);
  }

  /** Copies the live records in steps. @returns False if it was stopped. */
  private async copySource(source: Source): Promise<boolean> {
    const durableMs = () => Number(this.durableTs() >> 16n);
    const expiry = { durableMs, discarding: this.pace.discarding };
    const { index } = this.parts.storeState;
    const live = await findLiveRecords(index, source, expiry, this.input.scheduler);
    try {
      return await this.copyRecords(source, live);
    } finally {
      detachBuffer(live);
    }
  }

  private async copyRecords(source: Source, live: Uint32Array): Promise<boolean> {
    const { hint, fates } = source;
    const rows: number[] = [];
    const copied: number[] = [];
    let bytes = 0;
    for (const record of live) {
      const at = record * hintEntryBytes;
      const length = hint.entries.readUInt32BE(at + hintLengthAt);
      const how = fates[record] === recordExpired ? copyExpired : copyWhole;
      rows.push(hint.entries.readUInt32BE(at + hintOffsetAt), length, how);
      copied.push(record);
      bytes += frameHeaderBytes + length;
      if (bytes < this.pace.stepBytes) continue;
      if (this.pace.stopping()) return false;
      await this.step(source, rows.splice(0), copied.splice(0), bytes);
      this.readBytes += bytes;
      bytes = 0;
    }
    this.addControls(source, copied);
    if (copied.length > 0) await this.step(source, rows, copied, bytes);
    return !this.pace.stopping();
  }

  private durableTs(): bigint {
    return this.parts.flusher.durable.commitTs;
  }

  /** Appends the live control records. They are numbered after the other records. */
  private addControls(source: Source, copied: number[]): void {
    const { controls } = this.parts.storeState;
    for (const [place, { offset, length, body }] of source.hint.controls.entries()) {
      const slot = controls.find(readControl(body, 0, length));
      if (slot?.segment !== source.segment.header.number || slot.offset !== offset) continue;
      if (slot.record.deleted && slot.copies === 0) continue;
      copied.push(source.hint.records + place);
    }
  }

  private async step(source: Source, rows: number[], copied: number[], bytes: number) {
    const output = this.output ?? (await this.begin());
    const { header, path } = source.segment;
    const { keys, place, primitives } = this.input;
    const { keyId, number } = header;
    const key = keyId === 0 ? segmentMacKey(primitives, keys, header) : segmentSubkey(keys, header);
    const outerKey = segmentOuterKey(this.input, header);
    const cold = this.parts.warmer.isCold(number);
    const job = {
      type: "copy",
      number: output.header.number,
      source: { path, number, keyId, key, outerKey, cold, prefix: storagePrefix(place) },
      list: listOf(source, rows, copied),
      commit: { ...emptyCommit, number: ++this.commits, commitTs: this.durableTs() },
    } as const;
    const outcome = await this.job(job, key, outerKey);
    for (const [i, record] of copied.entries()) {
      const offset = outcome.places[i * placeRow];
      const length = outcome.places[i * placeRow + 1];
      const control = record - source.hint.records;
      if (control >= 0) source.controlCopies.set(control, { offset, length });
      else {
        source.copies[record * 2] = offset;
        source.copies[record * 2 + 1] = length;
      }
      output.records++;
      output.recordBytes += frameHeaderBytes + length;
    }
    this.parts.warmer.wrote(output, outcome.length);
    output.length = outcome.length;
    output.lastMac = Buffer.from(outcome.mac);
    this.copiedBytes += bytes;
    await this.pace.throttle(bytes);
  }

  /**
   * Creates the output segment. The manifest lists its number as pending before the file exists.
   */
  private async begin(): Promise<Segment> {
    const { manifestWriter, flusher } = this.parts;
    const { executor, random } = this.input;
    let number = 0;
    try {
      await flusher.changeManifest(executor, () => {
        number = manifestWriter.takeNumber();
        manifestWriter.pending.add(number);
      });
    } catch (error) {
      // No file with this number exists or will exist.
      manifestWriter.pending.delete(number);
      throw error;
    }
    const chain = { number: 0, mac: Buffer.alloc(macBytes) };
    const { plan, segment } = newSegment(this.input, random, number, chain);
    this.output = segment;
    try {
      await this.job({ type: "begin", plan });
    } finally {
      forgetKeys(plan);
    }
    return segment;
  }

  /** Discards the output. Nothing refers to it, so the next manifest write deletes its file. */
  private async abandon(): Promise<void> {
    if (this.output === null) return;
    const { number } = this.output.header;
    const { manifestWriter, warmer } = this.parts;
    warmer.forget(number);
    await this.input.executor.run({ type: "abandon", number });
    manifestWriter.pending.delete(number);
    manifestWriter.retired.add(number);
    this.output = null;
  }

  private async swap(sources: readonly Source[]): Promise<void> {
    const { storeState, manifestWriter, flusher } = this.parts;
    const { output } = this;
    const leave = (leaving: boolean) => {
      for (const { segment } of sources) {
        segment.leaving = leaving;
        if (leaving) manifestWriter.retired.add(segment.header.number);
        else manifestWriter.retired.delete(segment.header.number);
      }
    };
    try {
      if (output !== null) await this.job({ type: "close", number: output.header.number });
      await flusher.changeManifest(this.input.executor, () => {
        if (output !== null) {
          manifestWriter.admit(output);
          output.closed = true;
          storeState.segments.set(output.header.number, output);
          manifestWriter.pending.delete(output.header.number);
        }
        leave(true);
        this.readBytes = 0;
      });
    } catch (error) {
      leave(false);
      if (output !== null) storeState.segments.delete(output.header.number);
      await this.abandon();
      throw error;
    }
    for (const source of sources) {
      await relocateRecords(
        this.parts.storeState,
        source,
        output?.header.number ?? 0,
        this.input.scheduler,
      );
      detachBuffer(source.hint.entries);
      detachBuffer(source.copies);
    }
    this.parts.storeState.forgetDropped();
    await this.removeFiles(sources);
    await storeState.shrinkIndex(this.input.scheduler);
  }

  private async removeFiles(sources: readonly Source[]): Promise<void> {
    const { storeState, reader, manifestWriter, warmer } = this.parts;
    for (const { segment } of sources) {
      storeState.segments.delete(segment.header.number);
      reader.forget(segment.header.number);
      warmer.forget(segment.header.number);
    }
    await manifestWriter.removeRetired(this.input.executor);
  }
}

/**
 * Lists the records to copy, with their headers and proofs from a verified hint or scan.
 * @param rows - Rows of the puts and tombstones, which come first in `records`.
 */
function listOf({ hint }: Source, rows: readonly number[], records: readonly number[]): CopyList {
  const keyed = records.slice(0, rows.length / copyRowWords);
  const controls = records.slice(keyed.length).map((record) => {
    return hint.controls[record - hint.records]?.body as Buffer;
  });
  return {
    table: Uint32Array.from(rows),
    headers: pick(hint.entries, hintEntryBytes, recordHeaderBytes, keyed),
    proofs: pick(hint.proofs, macBytes, macBytes, keyed),
    controls,
  };
}

/** Concatenates the first `bytes` bytes of each selected row. */
function pick(rows: Buffer, rowBytes: number, bytes: number, records: readonly number[]) {
  if (rows.length === 0) return new Uint8Array(0);
  const picked = new Uint8Array(records.length * bytes);
  const from = viewOf(rows);
  const to = viewOf(picked);
  for (let n = 0; n < records.length; n++)
    copyWords(from, records[n] * rowBytes, to, n * bytes, bytes);
  return picked;
}
