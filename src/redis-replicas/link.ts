/**
 * Sends the replication protocol to one client: a snapshot unless the client can continue, and
 * then the stream of changes. It follows replication.c of Redis 7.0.
 *
 * Hazard: a slow replica must never delay writes or use unbounded memory. A link therefore holds
 * only an offset into the shared backlog, and is closed when it falls too far behind.
 * @module
 */

import type { StrongroomError } from "../base/errors.ts";
import type { Clock } from "../base/ports.ts";
import { abortable } from "../base/timeout.ts";
import type {
  RedisReplicaLimits,
  RedisReplicaLink,
  RedisReplicaSink,
  RedisReplicaStatus,
  RedisSyncRequest,
} from "../replica/api/redis-replicas-api.ts";
import type { Dialect } from "../state/commands/rdb/timed-hash.ts";
import { type Feature, tooSlow, unsupported } from "./errors.ts";
import type { Recording } from "./recording.ts";

/** What a replica can store. */
export interface Abilities {
  /** The encoding of field expiries in its snapshot, or null if it does not support them. */
  readonly dialect: Dialect | null;
  /** The command groups of the module types that it has. */
  readonly types: readonly string[];
}

interface LinkOwner {
  readonly clock: Clock;
  sent(bytes: number): void;
  closed(link: Link, error: StrongroomError | null): void;
}

/** The most that is written before waiting for the connection. */
const turnBytesMax = 256 * 1024;
/** While a snapshot is being prepared, a line feed at this interval keeps the replica waiting. */
const keepAliveMs = 1000;
const lineFeed = Buffer.from("\n");

export class Link implements RedisReplicaLink {
  readonly request: RedisSyncRequest;
  readonly abilities: Abilities;
  state: RedisReplicaStatus["state"] = "waiting";
  /** The offset of the next byte of the stream to send, or null if the link needs none yet. */
  offset: number | null = null;
  /** Null until the replica has acknowledged an offset. */
  acknowledged: number | null = null;
  private readonly sink: RedisReplicaSink;
  private readonly owner: LinkOwner;
  private readonly stopper = new AbortController();
  private wake: (() => void) | null = null;
  /** Times on the monotonic clock. The first two are null while the condition does not hold. */
  private blockedSinceMs: number | null = null;
  private overSoftSinceMs: number | null = null;
  private heardMs: number;
  private heardBytes = 0;

  constructor(
    owner: LinkOwner,
    request: RedisSyncRequest,
    abilities: Abilities,
    sink: RedisReplicaSink,
  ) {
    this.owner = owner;
    this.request = request;
    this.abilities = abilities;
    this.sink = sink;
    this.heardMs = owner.clock.monotonicMs();
  }

  /** Aborted when the link is closed. */
  get signal(): AbortSignal {
    return this.stopper.signal;
  }

  close(error: StrongroomError | null): void {
    if (this.signal.aborted) return;
    this.stopper.abort();
    this.wake?.();
    this.owner.closed(this, error);
    this.sink.ended(error);
  }

  acknowledge(offset: number): void {
    if (this.state === "waiting" || this.offset === null) return;
    this.acknowledged = Math.min(offset, this.offset);
    this.wake?.();
  }

  /** Returns a feature that the replica lacks and that the stream requires after an offset. */
  missingFeature({ featureEnds }: Recording, offset: number): Feature | null {
    const { dialect, types } = this.abilities;
    for (const [feature, end] of featureEnds) {
      const isAble = feature === "field-expiry" ? dialect !== null : types.includes(feature);
      if (end > offset && !isAble) return feature;
    }
    return null;
  }

  /** Called when the stream has grown. */
  appended(recording: Recording, { hardBytes }: RedisReplicaLimits): void {
    const { offset } = this;
    if (offset === null) return;
    const missing = this.missingFeature(recording, offset);
    if (missing !== null) this.close(unsupported(missing));
    else if (recording.backlog.end - offset > hardBytes)
      this.close(tooSlow("its unsent changes exceed the hard limit"));
    else this.wake?.();
  }

  /** Call a few times per second. @param end - The end of the stream. */
  tick(nowMs: number, end: number, { softBytes, softMs, timeoutMs }: RedisReplicaLimits): void {
    const { sink, state, offset } = this;
    const isOverSoft = softBytes > 0 && offset !== null && end - offset > softBytes;
    this.overSoftSinceMs = isOverSoft ? (this.overSoftSinceMs ?? nowMs) : null;
    if (state === "waiting") this.keepAlive(nowMs);
    else if (!this.mustBeHeard || sink.receivedBytes !== this.heardBytes) this.heardMs = nowMs;
    this.heardBytes = sink.receivedBytes;
    if (nowMs - (this.overSoftSinceMs ?? nowMs) > softMs)
      this.close(tooSlow("its unsent changes have exceeded the soft limit for too long"));
    else if (state === "sending" && nowMs - (this.blockedSinceMs ?? nowMs) > timeoutMs)
      this.close(tooSlow("it has not read the snapshot within repl-timeout"));
    else if (state !== "waiting" && nowMs - this.heardMs > timeoutMs)
      this.close(tooSlow("it has been silent for longer than repl-timeout"));
  }

  /** A replica sends line feeds while it loads, and then acknowledgements unless it used SYNC. */
  private get mustBeHeard(): boolean {
    return this.state === "loading" || (this.state === "online" && this.request.position !== null);
  }

  private keepAlive(nowMs: number): void {
    if (nowMs - this.heardMs < keepAliveMs) return;
    this.heardMs = nowMs;
    this.sink.write(lineFeed);
  }

  private start(resync: "full" | "partial", reply: string): void {
    this.signal.throwIfAborted();
    this.state = resync === "full" ? "sending" : "online";
    this.heardMs = this.owner.clock.monotonicMs();
    this.sink.started(resync);
    if (this.request.position !== null) this.write(Buffer.from(`+${reply}\r\n`));
  }

  private write(bytes: Buffer): void {
    this.signal.throwIfAborted();
    this.sink.write(bytes);
    this.owner.sent(bytes.length);
  }

  private async untilReady(): Promise<void> {
    this.blockedSinceMs = this.owner.clock.monotonicMs();
    await abortable(this.sink.ready(), this.signal);
    this.blockedSinceMs = null;
  }

  private async untilWoken(): Promise<void> {
    this.signal.throwIfAborted();
    await new Promise<void>((resolve) => {
      this.wake = resolve;
    });
    this.wake = null;
    this.signal.throwIfAborted();
  }

  /** Accepts a partial resynchronization at an offset of the backlog. */
  continueAt({ id }: Recording, offset: number): void {
    this.offset = this.acknowledged = offset;
    this.start("partial", `CONTINUE ${id}`);
  }

  /**
   * Sends a snapshot. The reply to PSYNC waits for its first byte, so that it can be an error.
   * @param id - The id of the stream that continues the snapshot at `offset`.
   */
  async sendSnapshot(id: string, chunks: AsyncIterable<Buffer>): Promise<void> {
    for await (const chunk of chunks) {
      for (let at = 0; at < chunk.length; at += turnBytesMax) {
        if (this.state === "waiting") this.start("full", `FULLRESYNC ${id} ${this.offset ?? 0}`);
        else await this.untilReady();
        this.write(chunk.subarray(at, at + turnBytesMax));
      }
    }
    this.state = "loading";
  }

  /** Sends the stream until the link is closed. */
  async sendChanges({ backlog }: Recording): Promise<never> {
    // The replica recognizes the end marker only if no other bytes arrive together with it.
    while (this.request.acceptsEndMarker && this.acknowledged === null) await this.untilWoken();
    this.state = "online";
    for (;;) {
      this.signal.throwIfAborted();
      let offset = this.offset as number;
      if (offset === backlog.end) {
        await this.untilWoken();
        continue;
      }
      for (const end = Math.min(backlog.end, offset + turnBytesMax); offset < end;) {
        const bytes = backlog.read(offset);
        this.write(bytes);
        offset += bytes.length;
      }
      this.offset = offset;
      await this.untilReady();
    }
  }
}
