/**
 * Appends records to a timeline, one at a time. Each name can be created only once, so if there are
 * two writers, only one of them continues the chain. After any failure the head is unknown, so the
 * upload attempt is aborted, and the next one rereads the head and starts a new writer epoch.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { parseError, StrongroomError } from "../../base/errors.ts";
import { makeRoom } from "../../base/garbage.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import type { Content, DataKey, Origin, Progress } from "../../formats/backup/content.ts";
import { recordName } from "../../formats/backup/names.ts";
import { recordDigest, recordSaltBytes, sealRecord } from "../../formats/backup/record.ts";
import { keyBytes } from "../../platform/crypto/primitives.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { writeTimelineRow } from "../timeline-row.ts";
import { authorOf, freshMsMax } from "./author.ts";
import { type Scope, uploadDeadlineMs } from "./context.ts";
import { openSessions } from "./sessions.ts";
import { successorBeside } from "./successor.ts";
import type { Timeline } from "./timeline.ts";
import { keksOfKeyring, wrapKey } from "./wrapped-keys.ts";

/**
 * Entries wait while a writer epoch starts, so a slow KEK wraps the key later if another KEK has
 * responded. The timeout doubles each time that none responds in time.
 */
const kekTimeoutMs = exponentialBackoff(700, 5600);

interface OwnWriterEpoch {
  readonly number: number;
  readonly key: Buffer;
  readonly keyIds: ReadonlySet<number>;
}

/**
 * `optional` gives up quickly if no KEK responds. `skip` continues after the last applied entry,
 * which starts a timeline or a gap.
 */
type WriterEpochMode = "optional" | "needed" | "skip";

/** Resolves when the group's row is durable. */
export function noteInRow(
  scope: Scope,
  row: { timeline: string; writerEpoch: number; timeMs?: number },
  retired: readonly number[] = [],
  origin?: Origin,
): Promise<void> {
  const { replica, counts } = scope.context;
  scope.signal.throwIfAborted();
  counts.rowWrites++;
  return scope.abortable(writeTimelineRow(replica, row, retired, origin)).catch((error) => {
    throw error instanceof CommandError ? (parseError(error.message) ?? error) : error;
  });
}

export class Chain {
  readonly scope: Scope;
  readonly timeline: Timeline;
  /** Serializes all changes to the timeline. */
  readonly turns = new TurnQueue();
  /** Called when a writer epoch has started, with the ids of the KEKs that have wrapped its key. */
  onNewKey: (kekIds: readonly string[]) => void = () => {};
  /** True from a writer epoch that skips entries until the next writer epoch or base. */
  isSkip = false;
  private own: OwnWriterEpoch | null = null;
  private appendedMs: number;
  private kekTimeouts = 0;

  constructor(scope: Scope, timeline: Timeline) {
    this.scope = scope;
    this.timeline = timeline;
    this.appendedMs = scope.monotonicMs;
  }

  /** The current writer epoch. `newWriterEpoch` must have been called first. */
  get writerEpoch(): Omit<OwnWriterEpoch, "key"> {
    assert(this.own !== null, "a record requires a writer epoch");
    return this.own;
  }

  /** The fields that the next record repeats, unless it changes them. */
  get progress(): Progress {
    assert(this.timeline.progress !== null, "the timeline has no records yet");
    return this.timeline.progress;
  }

  /** Appends entries or a base backup under the current writer epoch. */
  async append(content: Content): Promise<void> {
    assert(this.own !== null, "a record requires a writer epoch");
    const { number, key } = this.own;
    await this.orEnd(this.put({ ...content, usedWriterEpoch: number }, number, key));
    if (content.kind === "base") this.isSkip = false;
  }

  private async orEnd(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      this.scope.abort(error as Error);
      throw error;
    }
  }

  /** True if this writer has added no record for as long as a recovery waits. */
  private get wasSilent(): boolean {
    const { monotonicMs, context } = this.scope;
    return this.own !== null && monotonicMs - context.destination.appendedMs > 2 * freshMsMax;
  }

  /** A recovery with its own timeline causes no conflict, and the next record would hide it. */
  private async requireNoSuccessor(): Promise<void> {
    const { scope, timeline, progress } = this;
    const { replica } = scope.context;
    const looking = successorBeside(replica, scope.reader, timeline.place, progress.timeMs);
    if ((await scope.abortable(looking)) !== null)
      throw new StrongroomError("BACKUP_CONFLICT", "a recovery has started another timeline");
  }

  private async put(content: Content, writerEpoch: number, key: Buffer): Promise<void> {
    const { scope, timeline } = this;
    const { primitives, random } = scope.context.replica.node;
    const { place } = timeline;
    const isPaused = (): boolean => scope.monotonicMs - this.appendedMs > 2 * uploadDeadlineMs;
    if (!isPaused() && this.wasSilent) await this.requireNoSuccessor();
    // The key is zeroed once the scope is aborted.
    scope.signal.throwIfAborted();
    if (isPaused()) throw new StrongroomError("BACKUP_CONFLICT", "the writer was paused");
    const number = timeline.number + 1;
    const salt = random.public(recordSaltBytes);
    const header = { ...place, number, previous: timeline.digest, writerEpoch, salt };
    const record = sealRecord(primitives, key, header, content);
    makeRoom(record.length);
    const sentMs = scope.monotonicMs;
    await scope.upload(scope.context.jobs.entries, recordName(place, number), record);
    scope.signal.throwIfAborted();
    this.appendedMs = scope.monotonicMs;
    scope.context.destination.appendedMs = sentMs;
    const toMs = scope.timeMs;
    const fromMs = timeline.progress?.timeMs ?? toMs;
    if (toMs - fromMs > freshMsMax)
      timeline.silence = { fromMs: timeline.silence?.fromMs ?? fromMs, toMs };
    timeline.useRecord(number, recordDigest(primitives, record), content);
  }

  /**
   * Starts a writer epoch with a new backup key, and records it in the group's row.
   * @throws KEK_*, in which case nothing has changed. Any other error also aborts the scope.
   */
  async newWriterEpoch(mode: WriterEpochMode): Promise<void> {
    const { scope, timeline } = this;
    const { replica } = scope.context;
    const number = timeline.number + 1;
    const key = replica.node.random.secret(keyBytes, "backup-key");
    const keys: DataKey[] = [];
    try {
      const wrappedKeys = await this.wrappedKeys(number, key, mode);
      const upload = ({ name, bytes }: (typeof wrappedKeys)[0]) =>
        scope.upload(scope.context.jobs.entries, name, bytes);
      const write = async (): Promise<void> => {
        await Promise.all(wrappedKeys.map(upload));
        const progress = mode === "skip" ? this.skipped() : this.progress;
        const rows = [...replica.control.keys.values()];
        const retired = rows.filter(({ state }) => state === "retired").map(({ id }) => id);
        await Promise.all(this.dataKeys(keys, retired));
        const author = authorOf(replica);
        // A recovery may take place while the upload is stalled, so the time is taken first.
        const row = {
          timeline: timeline.place.timeline,
          writerEpoch: number,
          timeMs: scope.timeMs,
        };
        await this.put({ ...progress, kind: "writer-epoch", author, keys }, number, key);
        await noteInRow(scope, row, retired);
      };
      await this.orEnd(write());
      this.close();
      this.own = { number, key, keyIds: new Set(keys.map(({ keyId }) => keyId)) };
      this.isSkip = mode === "skip";
      this.onNewKey(wrappedKeys.map(({ kekId }) => kekId));
    } finally {
      for (const { raw } of keys) raw.fill(0);
      if (this.own?.key !== key) key.fill(0);
    }
  }

  /** Copies all keys that are not retired into `keys`, synchronously. */
  private dataKeys(keys: DataKey[], retired: readonly number[]): Promise<unknown>[] {
    const { node } = this.scope.context.replica;
    const held = node.keystore.list();
    return held
      .filter(({ keyId }) => !retired.includes(keyId))
      .map(({ keyId, purpose }) =>
        node.keystore.lend(keyId, async (raw) =>
          keys.push({ keyId, purpose, raw: Uint8Array.from(raw) }),
        ),
      );
  }

  private skipped(): Progress {
    const { scope, timeline } = this;
    const { replica } = scope.context;
    const before = timeline.progress;
    const end = before?.base ? { index: before.lastIndex, timeMs: before.timeMs } : null;
    return {
      timeMs: Math.max(scope.timeMs, before?.timeMs ?? 0),
      lastIndex: replica.machine.appliedIndex,
      logDigest: replica.control.logDigest,
      base: before?.base ?? 0,
      usedWriterEpoch: before?.usedWriterEpoch ?? 0,
      gapFrom: before?.gapFrom ?? end,
      sessions: openSessions(replica),
    };
  }

  private async wrappedKeys(writerEpoch: number, key: Buffer, mode: WriterEpochMode) {
    const { scope, timeline } = this;
    const { node, control } = scope.context.replica;
    const keks = keksOfKeyring(control, node.kekSet.keks);
    const made: { kekId: string; name: string; bytes: Buffer }[] = [];
    const errors: Error[] = [];
    for (const kek of keks) {
      // A slow KEK may still be using its copy after the writer epoch has ended.
      const copy = Buffer.alloc(keyBytes, key);
      void wrapKey({ ...timeline.place, writerEpoch }, copy, kek, node.random)
        .then(
          (wrap) => made.push({ ...wrap, kekId: kek.id }),
          (error: Error) => errors.push(error),
        )
        .then(() => {
          copy.fill(0);
          scope.context.wake.notify();
        });
    }
    const lateMs = scope.monotonicMs + kekTimeoutMs(this.kekTimeouts + 1);
    const isLate = (): boolean =>
      scope.monotonicMs > lateMs && (made.length > 0 || mode === "optional");
    await scope.until(() => made.length + errors.length === keks.length || isLate());
    if (made.length + errors.length === 0) this.kekTimeouts++;
    const none = keks.length === 0 ? "KEK_NOT_CONFIGURED" : "KEK_UNAVAILABLE";
    if (made.length === 0) throw errors[0] ?? new StrongroomError(none, "for a backup key");
    return [...made];
  }

  /** Zeroes the backup key. */
  close(): void {
    this.own?.key.fill(0);
  }
}
