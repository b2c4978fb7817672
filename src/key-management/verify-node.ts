/**
 * Verifies a serving node by decrypting every encrypted record in the store and every log entry,
 * and checking every authenticated control entry. It works in slices of about a millisecond and at
 * a limited rate, so that clients do not have to wait. It does not cover data written after it
 * started.
 *
 * It flushes and closes the current segment first, so that the latest records can be read. A
 * segment that fails is left to the scrubber, which confirms the corruption and starts a repair.
 * @module
 */
import { equalBytes } from "../base/bytes.ts";
import { StrongroomError } from "../base/errors.ts";
import { verdictOn, verifierOf } from "../control/macs.ts";
import { type ControlOpcode, isControlOpcode, splitTrailer } from "../formats/codec/control.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  logDigestOf,
  noLogDigest,
  readEntryHeader,
} from "../formats/codec/log-entry.ts";
import type { Replica } from "../replica/replica.ts";
import { agreedCopy } from "../storage/log/agreed-copy.ts";
import type { LogEntry } from "../storage/log/log.ts";
import { retainedEntries } from "./retained-entries.ts";

interface VerifyFinding {
  /** A code from the error table. */
  readonly code: string;
  /** A file and offset, or an entry's index. Contains no user data. */
  readonly place: string;
}

export interface VerifyProgress {
  /** `done` in the last report. */
  readonly phase: "store" | "log" | "done";
  /** The number of store records that were decrypted successfully. */
  readonly records: number;
  /** The number of log entries that were decrypted successfully or have a correct MAC. */
  readonly entries: number;
  readonly bytes: number;
  /** The total number of bytes to read, as known at the start. */
  readonly bytesTotal: number;
  readonly failures: number;
  /** Contains at most 100 items. */
  readonly findings: readonly VerifyFinding[];
  /** True if the phase is `done` and everything was verified. */
  readonly clean: boolean;
}

const bytesPerSecondDefault = 64 * 2 ** 20;
const findingsMax = 100;
/** Interval between two reports. */
const reportMs = 250;
const sliceBytes = 256 * 1024;

type VerifiedReplica = Pick<
  Replica,
  "node" | "store" | "log" | "control" | "session" | "place" | "machine" | "flusher"
>;

type Steps = Generator<number> | AsyncGenerator<number>;

class Verification {
  private readonly replica: VerifiedReplica;
  private readonly bytesPerSecond: number;
  private readonly startedMs: number;
  private reportedMs: number;
  private phase: VerifyProgress["phase"] = "store";
  private records = 0;
  private entries = 0;
  private bytes = 0;
  private bytesTotal = 0;
  private failures = 0;
  private readonly findings: VerifyFinding[] = [];
  /** The digest of the log before the next entry, or null if it is not known yet. */
  private logDigest: Uint8Array | null = null;
  /** The log digest at an entry that this node has applied, which detects a substituted log. */
  private applied = { index: 0, digest: noLogDigest };

  constructor(replica: VerifiedReplica, bytesPerSecond: number) {
    this.replica = replica;
    this.bytesPerSecond = bytesPerSecond === 0 ? bytesPerSecondDefault : bytesPerSecond;
    this.startedMs = replica.node.clock.monotonicMs();
    this.reportedMs = this.startedMs;
  }

  async *run(): AsyncGenerator<VerifyProgress> {
    const { store, log, flusher } = this.replica;
    await flusher.flushIfPossible();
    await store.rotate();
    this.bytesTotal = store.stats().bytes + log.bytes;
    yield this.progress();
    yield* this.paced(this.store());
    this.phase = "log";
    yield* this.paced(this.log());
    this.phase = "done";
    yield this.progress();
  }

  private progress(): VerifyProgress {
    const { phase, records, entries, bytes, failures } = this;
    const findings = [...this.findings];
    const clean = phase === "done" && failures === 0;
    const bytesTotal = Math.max(bytes, this.bytesTotal);
    return { phase, records, entries, bytes, bytesTotal, failures, findings, clean };
  }

  /** Runs `steps` at the permitted speed. Each step yields the number of bytes that it read. */
  private async *paced(steps: Steps): AsyncGenerator<VerifyProgress> {
    const { clock, scheduler } = this.replica.node;
    try {
      for await (const bytes of steps) {
        this.bytes += bytes;
        const now = clock.monotonicMs();
        const dueMs = this.startedMs + (this.bytes / this.bytesPerSecond) * 1000;
        if (dueMs > now + 1) await scheduler.delay(Math.min(dueMs - now, reportMs));
        else await scheduler.yieldNow();
        if (clock.monotonicMs() - this.reportedMs < reportMs) continue;
        this.reportedMs = clock.monotonicMs();
        yield this.progress();
      }
    } finally {
      await steps.return?.(undefined);
    }
  }

  private found(place: string, error: unknown): void {
    this.failures++;
    const system = (error as NodeJS.ErrnoException).code;
    if (!(error instanceof StrongroomError) && system === undefined) throw error;
    const code = error instanceof StrongroomError ? error.code : `STORE_READ_FAILED`;
    if (this.findings.length < findingsMax) this.findings.push({ code, place });
  }

  private *store(): Generator<number> {
    const { store } = this.replica;
    const seen = new Set<number>();
    // The second round covers segments that the compactor wrote during the first one.
    for (let round = 0; round < 2; round++)
      for (const segment of store.closedSegments()) {
        const { number } = segment.header;
        if (seen.has(number) || segment.leaving) continue;
        seen.add(number);
        const found = (place: string, error: unknown): void => {
          store.suspects.add(number);
          this.found(`segment ${number}${place}`, error);
        };
        try {
          yield* store.verify(segment, {
            omitsEntries: true,
            record: () => {
              this.records++;
            },
            failed: (offset, error) => found(` at offset ${offset}`, error),
          });
        } catch (error) {
          if (!segment.leaving) found("", error);
        }
      }
  }

  private async *log(): AsyncGenerator<number> {
    const { log, control } = this.replica;
    this.applied = { index: this.replica.machine.appliedIndex, digest: control.logDigest };
    let read = 0;
    let next = log.first as number;
    let before: LogEntry | null = null;
    try {
      for await (const { index, entry } of retainedEntries(this.replica)) {
        if (index !== next) this.logDigest = before = null;
        next = index + 1;
        read += entry.length;
        before = await this.entryOrCopy({ index, entry }, before);
        if (read < sliceBytes) continue;
        yield read;
        read = 0;
      }
    } catch (error) {
      this.found(`log at entry ${next}`, error);
    }
    yield read;
  }

  /**
   * Verifies an entry, from another member of etcd if necessary. A flipped bit in the entry before
   * it may show only now, as a wrong digest.
   * @returns the entry that was used, or null if it has no copies.
   */
  private async entryOrCopy(read: LogEntry, before: LogEntry | null): Promise<LogEntry | null> {
    const { node, control } = this.replica;
    const { logDigest } = this;
    const { index } = read;
    let { entry } = read;
    try {
      try {
        this.entry(index, entry);
      } catch (error) {
        if (node.cluster === null) throw error;
        const earlier = before && logDigestOf(await this.reread(before), control.deps.sha256);
        entry = await this.reread(read);
        this.logDigest = earlier ?? logDigest;
        this.entry(index, entry);
      }
    } catch (error) {
      this.found(`log entry ${index}`, error);
    }
    return node.cluster === null ? null : { index, entry: Buffer.from(entry) };
  }

  /** @throws LOG_TRUNCATED. */
  private async reread(read: LogEntry): Promise<Buffer> {
    const { log, node } = this.replica;
    const copy = await agreedCopy(log, read);
    if (typeof copy === "string") return read.entry;
    node.alarm("log-entry-corrupted", `entry ${read.index}; the copy at ${copy.server} is intact`);
    return copy.entry;
  }

  private entry(index: number, entry: Buffer): void {
    const header = readEntryHeader(entry);
    const broken = this.logDigest !== null && !equalBytes(this.logDigest, header.previous);
    this.logDigest = logDigestOf(entry, this.replica.control.deps.sha256);
    const { applied } = this;
    const exchanged = index === applied.index && !equalBytes(this.logDigest, applied.digest);
    if (broken || exchanged) throw new StrongroomError("LOG_HISTORY_BROKEN", `log entry ${index}`);
    const code = entry[entryHeaderBytes];
    if (header.keyId === 0) {
      if (isControlOpcode(code)) this.checkMac(index, code, header, entry);
      this.entries++;
      return;
    }
    const { session, control } = this.replica;
    // The entry has been applied, and its session and salt have been removed. It can no longer be
    // decrypted, and no restart needs it.
    if (!control.sessions.has(header.session)) return;
    const copy = Buffer.from(entry);
    try {
      session.open(header, copy);
      this.entries++;
    } finally {
      copy.fill(0);
    }
  }

  private checkMac(index: number, code: ControlOpcode, header: EntryHeader, entry: Buffer): void {
    const { macs } = this.replica.node;
    const { control, place } = this.replica;
    if (!control.bootstrapped || index < control.bootstrapIndex) return;
    const trailer = splitTrailer(entry.subarray(entryHeaderBytes + 1));
    if (trailer === null) throw new StrongroomError("FORMAT_TRUNCATED", `log entry ${index}`);
    if (verdictOn(place, { header, opcode: code }, trailer, verifierOf(macs)) === "invalid")
      throw new StrongroomError("LOG_ENTRY_FORGED", `log entry ${index}`);
  }
}

/**
 * @param bytesPerSecond - The read rate. 0 selects the default of 64 MiB.
 * @throws STORE_* if the node can no longer write.
 */
export function verifyNode(
  replica: VerifiedReplica,
  bytesPerSecond: number,
): AsyncIterable<VerifyProgress> {
  return new Verification(replica, bytesPerSecond).run();
}
