/**
 * Keeps this node's view of the group up to date by reading everything in one transaction and then
 * watching from the next revision. Hazard: a watch can end, fall silent or lose events without an
 * error. The node's own renewals cause events all the time, so a silent watch must be broken.
 * @module
 */
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import type { Signal } from "../../../../base/signal.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { decodeAnswer, type EtcdChannel } from "../client/channel.ts";
import { encodeWatch, method, type Operation } from "../client/requests.ts";
import {
  decodeWatch,
  type KeyValue,
  type RangeResult,
  type TransactionResult,
  type WatchEvent,
} from "../client/responses.ts";
import { type GroupKeys, indexIn, isIn, nameIn } from "../format/keys.ts";
import { readGroup } from "./read.ts";
import type { LogTail } from "./tail.ts";
import type { GroupView } from "./view.ts";

interface ObserverDeps {
  /** Used for reads and for the watch. */
  readonly channels: { readonly control: EtcdChannel; readonly watch: EtcdChannel };
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly tail: LogTail;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** Notified after every change of the view or the tail. */
  readonly changed: Signal;
  /** Called after a change of the `leader` key or the `lost` key. */
  readonly leaderChanged: () => void;
  readonly validMs: number;
}

const timeoutMs = 1500;
const retryMs = 30;
/** Number of keys per read of the log's tail. A retry reads fewer, because the link may be slow. */
const pageKeys = { first: 1000, retry: 32 } as const;
/** More entries than can be in flight, so the log has no gap this far before its newest entry. */
const gapMax = 16;

export class Observer {
  private readonly deps: ObserverDeps;
  private running: Promise<void> = Promise.resolve();
  private next: Promise<void> | null = null;
  private endWatch: () => void = () => {};
  private heardMs = 0;
  /** The last time at which the log had no gap. */
  private completeMs = 0;
  private reading = false;
  private stopped = false;

  constructor(deps: ObserverDeps) {
    this.deps = deps;
  }

  /**
   * Rereads everything and starts a new watch. Resolves after a read that started after the call,
   * or after `stop`.
   */
  refresh(): Promise<void> {
    this.next ??= this.running.then(() => {
      this.running = this.next as Promise<void>;
      this.next = null;
      return this.readAndWatch();
    });
    return this.next;
  }

  /** Replaces a watch that has gone silent or lost an entry. Must be called regularly. */
  check(): void {
    const { clock, channels, tail, validMs } = this.deps;
    const nowMs = clock.monotonicMs();
    if (!tail.hasGap) this.completeMs = nowMs;
    if (this.reading || nowMs - Math.min(this.heardMs, this.completeMs) < validMs) return;
    this.completeMs = nowMs;
    channels.watch.moveOn();
    void this.refresh();
  }

  stop(): void {
    this.stopped = true;
    this.endWatch();
  }

  private async readAndWatch(): Promise<void> {
    this.endWatch();
    this.reading = true;
    let limit: number = pageKeys.first;
    while (this.reading && !this.stopped) {
      try {
        const revision = await this.read(limit);
        this.heardMs = this.deps.clock.monotonicMs();
        if (!this.stopped) this.watch(revision + 1);
        this.reading = false;
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        limit = pageKeys.retry;
        await this.deps.scheduler.delay(retryMs);
      }
    }
  }

  /** @returns the revision of the view. */
  private async read(limit: number): Promise<number> {
    const { channels, keys, tail } = this.deps;
    const { last } = tail;
    let from = Math.max(1, last);
    for (;;) {
      const operations: Operation[] = [
        { kind: "get", key: keys.leader },
        { kind: "get", key: keys.lost },
        { kind: "get", ...keys.livenessRecords },
        { kind: "get", ...keys.synced },
        { kind: "get", ...keys.entries, limit: 1, keysOnly: true },
        { kind: "get", key: keys.entry(last), keysOnly: true },
        { kind: "get", ...keys.entriesFrom(from), limit, keysOnly: true },
      ];
      const result = await readGroup(channels.control, keys, operations, timeoutMs);
      const [oldest, , end] = result.ranges.slice(4) as [RangeResult, RangeResult, RangeResult];
      // The log now ends before `from`. Without a second read, it would appear empty.
      if (end.found.length === 0 && from > 1 && oldest.found.length > 0) {
        from = 1;
        continue;
      }
      if (!end.more) {
        // An append was acknowledged in the meantime.
        if (tail.last !== last && !tail.owned) return this.read(limit);
        return this.loaded(result);
      }
      // This node is far behind, so use the number of entries to find where the log ends.
      const first = indexIn((oldest.found[0] ?? end.found[0]).key);
      const nearEnd = Math.max(first, first + oldest.count - gapMax);
      // More than a page of entries has been written after a gap. The next leader deletes them.
      if (nearEnd === from) return this.loaded(result);
      from = nearEnd;
    }
  }

  private loaded({ ranges, revision }: TransactionResult): number {
    const { view, tail, changed, leaderChanged } = this.deps;
    const [leader, lost, livenessRecords, synced, oldest, last, end] = ranges.map(
      ({ found }) => found,
    ) as [KeyValue[], KeyValue[], KeyValue[], KeyValue[], KeyValue[], KeyValue[], KeyValue[]];
    const first = oldest[0] === undefined ? 0 : indexIn(oldest[0].key);
    const continues = last[0] !== undefined && last[0].modRevision === tail.lastRevision;
    const entries = end.map(({ key, modRevision }) => {
      return { index: indexIn(key), revision: modRevision };
    });
    tail.load(first, entries, continues);
    view.load({ leader: leader[0], lost: lost[0], livenessRecords, synced });
    leaderChanged();
    changed.notify();
    return revision;
  }

  private watch(revision: number): void {
    const { channels, keys, tail, clock, changed } = this.deps;
    const range = tail.owned ? keys.watchedByLeader : keys.watched;
    let live = true;
    const again = (): void => {
      if (!live) return;
      this.endWatch();
      channels.watch.moveOn();
      void this.deps.scheduler.delay(retryMs).then(() => this.refresh());
    };
    const stop = channels.watch.subscribe(method.watch, encodeWatch(range, revision), {
      message: (message) => {
        if (!live) return;
        this.heardMs = clock.monotonicMs();
        if (!this.applyAll(message)) again();
        else changed.notify();
      },
      ended: again,
    });
    this.endWatch = () => {
      live = false;
      stop();
    };
  }

  /** @returns false if everything must be read again. */
  private applyAll(message: Buffer): boolean {
    try {
      const { canceled, events } = decodeAnswer(message, decodeWatch);
      return !canceled && events.every((event) => this.apply(event));
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      return false;
    }
  }

  private apply({ deleted, entry }: WatchEvent): boolean {
    const { keys, view, tail, leaderChanged } = this.deps;
    const { key, value, modRevision } = entry;
    if (keys.isStray(key)) return true;
    if (isIn(key, keys.entries)) {
      const index = indexIn(key);
      if (!deleted) return tail.added({ index, revision: modRevision, value });
      return tail.removed(index);
    }
    if (isIn(key, keys.livenessRecords)) {
      if (deleted) view.livenessRecords.delete(nameIn(key));
      else view.livenessChanged(entry);
    } else if (isIn(key, keys.synced)) {
      if (deleted) view.synced.delete(nameIn(key));
      else view.syncedChanged(entry);
    } else if (key.equals(keys.leader)) {
      view.leaderChanged(deleted ? undefined : entry);
      tail.termBegan(modRevision);
      leaderChanged();
    } else if (key.equals(keys.lost)) {
      view.lost = !deleted;
      leaderChanged();
    }
    return true;
  }
}
