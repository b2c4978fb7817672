/**
 * Makes runs durable, one at a time. Appends to the open segment, or starts a new one if the open
 * segment is full, sealed under another key, or missing. Recovery relies on this order: write the
 * closed segment's hint file, list the new segment in the manifest, then write its first frame.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { detachBuffer } from "../../../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import type { Random, Scheduler } from "../../../../base/ports.ts";
import { commitBytes } from "../../../../formats/codec/record.ts";
import { alignUp, blockBytes, frameHeaderBytes } from "../../../../formats/files/framing.ts";
import type { Commit, CommitMeta, FlushListener } from "../../store.ts";
import type { PageCacheWarmer } from "../read/page-cache-warmer.ts";
import type { ManifestWriter, StoreKeysAndPaths } from "../state/manifest-writer.ts";
import { forgetKeys, newSegment } from "../state/new-segment.ts";
import type { Segment, StoreState } from "../state/store-state.ts";
import { errorOf, type Job, type JobExecutor, type JobOutcome } from "../worker/jobs.ts";
import type { SegmentRun } from "../worker/run.ts";
import { indexRun } from "./index-run.ts";
import { StreamedRun, type StreamPlace } from "./streamed-run.ts";

interface RunFlusherInput extends StoreKeysAndPaths {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly executor: JobExecutor;
  readonly segmentBytes: number;
  /** Maximum number of records sealed with one segment's subkey. */
  readonly sealsMax: number;
  readonly compress: boolean;
  readonly warmer: PageCacheWarmer;
}

/**
 * One minute, in commit time. An attacker with disk access can remove commits from the end of the
 * open segment if the manifest does not list them.
 */
const unlistedMax = 60_000n << 16n;

type Done = Extract<JobOutcome, { ok: true }>;

export class RunFlusher {
  durable: Commit;
  durableMac: Buffer;
  flushes = 0;
  flushedBytes = 0;
  /** Number of records sealed. */
  sealed = 0;
  /** Set after a failed write, because it is then unknown which data is durable until a restart. */
  failure: StrongroomError | null = null;
  private open: Segment | null = null;
  /** Records sealed with the open segment's subkey. */
  private sealsUsed = 0;
  /** Time of the last commit that is recorded in the manifest. */
  private listedTs: bigint;
  /**
   * True while a run has been started in the open segment but not completed. No other run may be
   * added then.
   */
  private spoiled = false;
  private readonly input: RunFlusherInput;
  private readonly storeState: StoreState;
  private readonly manifestWriter: ManifestWriter;

  constructor(
    input: RunFlusherInput,
    storeState: StoreState,
    manifestWriter: ManifestWriter,
    durable: { commit: Commit; mac: Buffer },
  ) {
    this.input = input;
    this.storeState = storeState;
    this.manifestWriter = manifestWriter;
    this.durable = durable.commit;
    this.listedTs = durable.commit.commitTs;
    this.durableMac = durable.mac;
  }

  /** @throws STORE_DISK_FULL, or STORE_WRITE_FAILED, which all later calls also throw. */
  async job(job: Job): Promise<Done> {
    if (this.failure !== null) throw this.failure;
    const outcome = await this.input.executor.run(job);
    if (outcome.ok) return outcome;
    throw this.latch(errorOf(outcome));
  }

  private latch(error: StrongroomError): StrongroomError {
    if (error.code !== "STORE_DISK_FULL") this.failure ??= error;
    return error;
  }

  /** Stops all writes after a failed write elsewhere in the store. */
  fail(error: unknown): void {
    const ours = error instanceof StrongroomError;
    this.failure ??= ours ? error : new StrongroomError("STORE_WRITE_FAILED", "", { cause: error });
  }

  /** Resolves when the run is durable and indexed. Calls must not overlap. */
  async flush(
    run: SegmentRun,
    meta: CommitMeta,
    stream: StreamedRun | null,
    onStep?: FlushListener,
  ): Promise<void> {
    if (this.failure !== null) throw this.failure;
    await stream?.stop();
    const place = await (stream?.place ?? this.placeFor(run.bytes));
    this.sealsUsed += run.puts;
    this.spoiled = true;
    if (stream?.failure != null) throw this.reopenRun(run, stream);
    const { segment, sequence } = place;
    const commit: Commit = { ...meta, number: this.durable.number + 1 };
    const { executor, compress, warmer } = this.input;
    const outcome = await executor.run({
      type: "run",
      number: segment.header.number,
      memory: run.buffer,
      end: run.bytes,
      sequence,
      compress,
      commit,
    });
    run.shorten(outcome.end);
    if (!outcome.ok) throw this.latch(errorOf(outcome));
    this.spoiled = false;
    this.flushes++;
    this.flushedBytes += outcome.length - segment.length;
    if (segment.header.keyId !== 0) this.sealed += run.puts;
    warmer.wrote(segment, outcome.length);
    segment.length = outcome.length;
    segment.lastMac = Buffer.from(outcome.mac);
    this.storeState.nextSequence += run.records;
    onStep?.("index");
    await indexRun(this.storeState, segment, run.buffer, outcome.places, this.input.scheduler);
    detachBuffer(outcome.places);
    this.durable = commit;
    this.durableMac = segment.lastMac;
    if (commit.commitTs - this.listedTs < unlistedMax) return;
    onStep?.("manifest");
    // The run is durable whether or not this succeeds.
    await this.manifestWriter.exclusive(() => this.writeManifest()).catch(() => {});
  }

  /** Starts to write a run while it is still being filled, once earlier flushes are done. */
  stream(run: SegmentRun, turn: Promise<unknown>): StreamedRun {
    const { executor, compress } = this.input;
    const bytes = Math.max(run.expected, run.bytes);
    return new StreamedRun(run, turn, {
      begin: () => this.placeFor(bytes),
      execute: (job) => executor.run(job),
      compress,
    });
  }

  /**
   * Handles a failed part of a stream. The records already taken are plaintext again, and the rest
   * of the run is moved to follow them.
   */
  private reopenRun(run: SegmentRun, { failure, handed }: StreamedRun): StrongroomError {
    assert(failure !== null, "the stream has failed");
    run.buffer.copyWithin(failure.end, handed, run.bytes);
    run.shorten(run.bytes - (handed - failure.end));
    return this.latch(errorOf(failure));
  }

  /** Discards a run that was streamed. The writer drops the part that it has written. */
  async drop(stream: StreamedRun): Promise<void> {
    await stream.stop();
    if (stream.handed === 0) return;
    this.spoiled = true;
    if (stream.failure !== null) return;
    const { segment } = await stream.place;
    await this.input.executor.run({ type: "drop", number: segment.header.number });
  }

  private async placeFor(bytes: number): Promise<StreamPlace> {
    if (this.failure !== null) throw this.failure;
    const segment = await this.segmentFor(bytes);
    // Whatever KEK opens the keys in this run's control records must also open the segments, and a
    // KEK that has been removed must not.
    if (this.manifestWriter.hasOutdatedKeys)
      await this.manifestWriter.exclusive(() => this.writeManifest());
    return { segment, sequence: this.storeState.nextSequence };
  }

  private async segmentFor(runBytes: number): Promise<Segment> {
    const { open } = this;
    const bytes = alignUp(runBytes + frameHeaderBytes + commitBytes);
    if (open !== null) {
      const { keyId, node16, epoch } = this.input.keys.active();
      const { header } = open;
      const same =
        header.keyId === keyId &&
        header.opaque === (keyId !== 0 && this.input.keys.opaque) &&
        (keyId === 0 || (header.node16 === node16 && header.epoch === epoch));
      const room = open.length === blockBytes || open.length + bytes <= this.input.segmentBytes;
      // Rotate at half of the limit. No run seals more than the other half, so none exceeds it.
      const fresh = this.sealsUsed < this.input.sealsMax / 2;
      if (same && room && fresh && !this.spoiled) return open;
    }
    return this.begin();
  }

  private begin(): Promise<Segment> {
    return this.manifestWriter.exclusive(async () => {
      await this.closeOpen();
      const number = this.manifestWriter.takeNumber();
      const chain = { number: this.durable.number, mac: this.durableMac };
      const { random, sealsMax } = this.input;
      const { plan, segment } = newSegment(this.input, random, number, chain, sealsMax);
      let begun = false;
      try {
        await this.job({ type: "begin", plan });
        begun = true;
        this.storeState.segments.set(number, segment);
        await this.writeManifest();
      } catch (error) {
        this.storeState.segments.delete(number);
        await this.input.executor.run({ type: "abandon", number });
        // The failed manifest may or may not be durable. Delete the file only after a manifest that
        // lists the segment as retired is durable.
        if (begun || !(await this.leftNothing(segment, error)))
          this.manifestWriter.retired.add(number);
        throw error;
      } finally {
        forgetKeys(plan);
      }
      this.open = segment;
      this.sealsUsed = 0;
      this.spoiled = false;
      return segment;
    });
  }

  /**
   * Durably removes the file of a segment for whose header there was no space. Returns true on
   * success.
   */
  private async leftNothing({ path }: Segment, error: unknown): Promise<boolean> {
    if (!isStrongroomError(error, "STORE_DISK_FULL")) return false;
    const { executor, directory } = this.input;
    return (await executor.run({ type: "remove", directory, paths: [path] })).ok;
  }

  private async writeManifest(): Promise<void> {
    const { commitTs } = this.durable;
    try {
      await this.manifestWriter.write(this.input.executor, this.durable, this.durableMac);
    } catch (error) {
      throw this.latch(error as StrongroomError);
    }
    this.listedTs = commitTs;
  }

  /** Closes the open segment in memory. The caller must write the manifest. */
  private async closeOpen(): Promise<void> {
    const { open } = this;
    if (open === null) return;
    const { number } = open.header;
    if (open.length === blockBytes) {
      // The segment holds no complete run.
      await this.input.executor.run({ type: "abandon", number });
      this.storeState.segments.delete(number);
      this.manifestWriter.retired.add(number);
    } else {
      await this.job({ type: "close", number });
      open.closed = true;
    }
    this.open = null;
  }

  /**
   * Closes the open segment. The next run starts a new one under the key that is active at that
   * time.
   */
  closeOpenSegment(): Promise<void> {
    return this.manifestWriter.exclusive(async () => {
      if (this.failure !== null) throw this.failure;
      const { pending, retired, signedBy } = this.manifestWriter;
      const signed = signedBy === this.input.keys.signing().keyId;
      if (this.open === null && pending.size === 0 && retired.size === 0 && signed) return;
      await this.closeOpen();
      await this.writeManifest();
    });
  }

  /** Forbids new unencrypted segments. This is durable when the promise resolves. Idempotent. */
  cutover(): Promise<void> {
    return this.closeAll(async () => {});
  }

  /** Closes the open segment, then runs `use` before any file of the store changes again. */
  closeAll(use: () => Promise<void>): Promise<void> {
    return this.manifestWriter.exclusive(async () => {
      if (this.failure !== null) throw this.failure;
      await this.closeOpen();
      await this.writeManifest();
      await use();
    });
  }

  /** Changes the manifest for the compactor, serialized with the flusher's own changes. */
  changeManifest(executor: JobExecutor, change: () => void): Promise<void> {
    return this.manifestWriter.exclusive(async () => {
      if (this.failure !== null) throw this.failure;
      change();
      try {
        await this.manifestWriter.write(executor, this.durable, this.durableMac);
      } catch (error) {
        throw this.latch(error as StrongroomError);
      }
    });
  }

  /** Number of the segment being written, or 0. Its key and size may still change. */
  get openNumber(): number {
    return this.open?.header.number ?? 0;
  }
}
