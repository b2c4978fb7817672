/**
 * Delivers the group's entries in order. A follower takes most of them from its watch, and reads
 * the others from etcd in pages. When it has delivered everything and there is no leader, it tries
 * to take over, so a node that is not following or not keeping up never becomes the leader.
 * @module
 */

import type { LogIndex } from "../../../base/brand.ts";
import { type ErrorCode, isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../base/ports.ts";
import { retry } from "../../../base/retry.ts";
import type { Signal } from "../../../base/signal.ts";
import { GrpcError } from "../../../platform/net/grpc.ts";
import type { LogEntry } from "../log.ts";
import type { EtcdChannel } from "./client/channel.ts";
import type { KeyValue } from "./client/responses.ts";
import { GrowingTimeout } from "./client/timeouts.ts";
import { entryIn } from "./copies.ts";
import { type GroupKeys, indexIn } from "./format/keys.ts";
import type { EtcdLogLimits } from "./format/limits.ts";
import type { Transact } from "./format/parts.ts";
import { type Continuity, compareWithLog, type Held } from "./group/position.ts";
import { readGroup } from "./group/read.ts";
import type { LogTail } from "./group/tail.ts";
import type { GroupView } from "./group/view.ts";
import type { EtcdLeader } from "./leader/lead.ts";

interface FollowerDeps {
  readonly channel: EtcdChannel;
  /** Used for pages and parts, which would delay renewals on the other connection. */
  readonly pages: EtcdChannel;
  readonly clock: Clock;
  readonly keys: GroupKeys;
  readonly tail: LogTail;
  readonly view: GroupView;
  readonly leadership: EtcdLeader;
  readonly scheduler: Scheduler;
  readonly changed: Signal;
  readonly closed: () => boolean;
  readonly validMs: number;
  readonly limits: Pick<EtcdLogLimits, "entryBytesMax">;
}

const firstTimeoutMs = 3000;
const retryMs = 50;
/**
 * Approximate page size in bytes, which is halved after each timeout. The first page of an
 * iteration, and the first after a timeout, has only a few entries.
 */
const pageBytes = 4 << 20;
const firstPageKeys = 16;
/** etcd limits a page only by its keys, and each of the next entries may have a mebibyte. */
const pageKeysMax = 32;

interface Delivered extends Held {
  readonly entry: Buffer;
  readonly isStored?: boolean;
}

export class Follower {
  private readonly deps: FollowerDeps;
  /** For each iteration, the index of its next entry. */
  private readonly readers = new Set<{ next: number }>();
  private readonly timeout = new GrowingTimeout(firstTimeoutMs);

  constructor(deps: FollowerDeps) {
    this.deps = deps;
  }

  /** The first entry that an iteration still needs. */
  get needed(): number {
    let needed = Number.POSITIVE_INFINITY;
    for (const { next } of this.readers) needed = Math.min(needed, next);
    return needed;
  }

  async *follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry> {
    const reader = { next: from as number };
    this.readers.add(reader);
    try {
      const entries =
        to === undefined
          ? this.untilLeading(reader)
          : this.read(from, Math.min(to, this.deps.tail.last));
      for await (const { index, revision, entry, isStored = false } of entries) {
        this.deps.tail.held = { index, revision };
        yield { index: index as LogIndex, entry, isStored };
        reader.next = index + 1;
      }
    } finally {
      this.readers.delete(reader);
    }
  }

  private async *untilLeading(reader: { next: number }): AsyncGenerator<Delivered> {
    const { tail, view, leadership, changed, validMs } = this.deps;
    let held = this.heldBefore(reader.next);
    let generation = -1;
    try {
      for (;;) {
        this.requireOpen();
        if (generation !== tail.generation) {
          ({ generation } = tail);
          held = await this.compare(held);
        }
        if (held.index < tail.last) {
          for await (const entry of this.read(held.index + 1, tail.last, true)) {
            held = entry;
            yield entry;
          }
        } else if (view.lost) throw new StrongroomError("LOG_LOST", `after entry ${held.index}`);
        else if (leadership.mayAppend) return;
        else if (leadership.term !== 0) {
          leadership.begin();
          return;
        } else if (leadership.waitMs > 0) {
          await changed.wait(Math.min(leadership.waitMs, validMs));
        } else if (!(await leadership.takeOver(held))) await changed.wait(retryMs);
      }
    } finally {
      // The caller does not want to become the leader.
      if (leadership.term !== 0 && !leadership.mayAppend) void leadership.resign(Promise.resolve());
    }
  }

  private heldBefore(next: number): Held {
    const { held } = this.deps.tail;
    return held.index === next - 1 ? held : { index: next - 1, revision: 0 };
  }

  private requireOpen(): void {
    if (this.deps.closed()) throw new StrongroomError("LOG_CLOSED");
  }

  /**
   * Checks that the log follows on from the caller's last entry.
   * @throws LOG_TRUNCATED, LOG_LOST, LOG_REPLACED.
   */
  private async compare(held: Held): Promise<Held> {
    const { channel, keys } = this.deps;
    const { continuity, revision } = await this.retry(() => compareWithLog(channel, keys, held));
    if (continuity === "continues") return { index: held.index, revision };
    throw new StrongroomError(errorOf[continuity], `entry ${held.index + 1}`);
  }

  /**
   * Reads entries that the log holds.
   * @param watched - Use the entries that the watch delivered. Only one iteration may do that.
   * @throws LOG_TRUNCATED.
   */
  private async *read(from: number, to: number, watched = false): AsyncGenerator<Delivered> {
    const { tail } = this.deps;
    let limit = firstPageKeys;
    for (let next = from; next <= to;) {
      const known = watched ? tail.take(next) : null;
      if (known?.value != null) {
        yield await this.deliver(next, known.revision, known.value);
        next++;
        continue;
      }
      const page = await this.page(next, to, limit);
      let bytes = 0;
      for (const { key, value, modRevision } of page) {
        if (indexIn(key) !== next) throw new StrongroomError("LOG_TRUNCATED", `entry ${next}`);
        bytes += value.length;
        yield { ...(await this.deliver(next, modRevision, value)), isStored: true };
        next++;
      }
      const wanted = pageBytes >> this.timeout.doublings;
      const fitting = Math.floor((wanted * page.length) / Math.max(1, bytes));
      limit = Math.min(pageKeysMax, 4 * page.length, Math.max(1, fitting));
    }
  }

  private async page(from: number, to: number, limit: number): Promise<readonly KeyValue[]> {
    const { pages, keys, tail } = this.deps;
    this.requireOpen();
    // etcd counts all keys of a range, regardless of the limit.
    const end = Math.min(to + 1, from + limit);
    const get = { kind: "get" as const, ...keys.entriesFrom(from, end), limit };
    const halve = (): void => {
      get.limit = Math.min(firstPageKeys, Math.ceil(Math.min(get.limit, to + 1 - from) / 2));
    };
    const { ranges } = await this.transfer((ms) => readGroup(pages, keys, [get], ms), halve);
    const found = ranges[0]?.found ?? [];
    if (from < tail.first || found.length === 0)
      throw new StrongroomError("LOG_TRUNCATED", `entry ${from}`);
    return found;
  }

  /**
   * A value that was not written by a leader becomes an empty entry. The caller cannot apply it and
   * halts at its index, where an operator can discard it.
   * @throws LOG_TRUNCATED, LOG_CLOSED.
   */
  private async deliver(index: number, revision: number, value: Buffer): Promise<Delivered> {
    try {
      return { index, revision, entry: await this.entryIn(index, value) };
    } catch (error) {
      if (!isStrongroomError(error) || error.code.startsWith("LOG_")) throw error;
      return { index, revision, entry: Buffer.alloc(0) };
    }
  }

  private async entryIn(index: number, value: Buffer): Promise<Buffer> {
    const { pages } = this.deps;
    const transact: Transact = (read) => this.transfer((ms) => pages.transact(read, ms));
    const entry = await entryIn(this.deps, transact, index, value);
    if (entry === null) throw new StrongroomError("LOG_TRUNCATED", `entry ${index}`);
    return entry;
  }

  /** Repeats a large read until etcd answers, with a longer time-out after each `timedOut`. */
  private transfer<T>(read: (timeoutMs: number) => Promise<T>, timedOut = () => {}): Promise<T> {
    const { timeout } = this;
    const { clock } = this.deps;
    return this.retry(async () => {
      const beganMs = clock.monotonicMs();
      try {
        const result = await read(timeout.msFor(pageBytes));
        timeout.answered(pageBytes, clock.monotonicMs() - beganMs);
        return result;
      } catch (error) {
        if (timeout.failed(error)) timedOut();
        throw error;
      }
    });
  }

  /** Retries a read until etcd responds. */
  private retry<T>(read: () => Promise<T>): Promise<T> {
    const retryIf = (error: Error): boolean => error instanceof GrpcError;
    return retry(this.deps, { backoff: retryMs, retryIf, onRetry: () => this.requireOpen() }, () =>
      read(),
    );
  }
}

const errorOf: Readonly<Record<Exclude<Continuity, "continues">, ErrorCode>> = {
  behind: "LOG_TRUNCATED",
  ahead: "LOG_LOST",
  differs: "LOG_REPLACED",
};
