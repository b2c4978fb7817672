/**
 * Follows the source's replication stream, and resumes where it left off if the connection breaks.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type Failures, retry } from "../../base/retry.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler, keepAliveTime } from "../../platform/process/scheduler.ts";
import { RedisClient, sideError } from "../client.ts";
import type { Findings } from "../findings.ts";
import { checkStop, type Report } from "../report.ts";
import { locate, type Shard, withClient } from "../shards.ts";
import { ChangeReader, type Changes } from "./changes.ts";
import type { ChangesTarget } from "./changes-target.ts";
import { ReplicationSource, type StreamPosition, streamPositionIn } from "./source.ts";
import {
  commandsFor,
  destinationsOf,
  readSourceValues,
  type SourceValue,
} from "./source-values.ts";
import type { SuspectKeys } from "./suspect-keys.ts";

const pollMs = 500;
/** The source may be unreachable for this long, for example during a restart. */
const outageMsMax = 300_000;
/** Maximum number of polls at the end of an import, in case the source keeps changing. */
const changesMax = 20;
const fetchesAtOnce = 200;
const failedFetchesMax = 3;

interface FollowRequest {
  readonly master: Shard;
  readonly target: ChangesTarget;
  readonly findings: Findings;
  /** True to finish once the source has no more changes. */
  readonly finishes: boolean;
  readonly report: Report;
  /**
   * Called regularly.
   * @param commands - The number applied since the last call.
   * @param behind - The replication lag in bytes, or null if the source is not responding.
   */
  looked(commands: number, behind: number | null): void;
}

/** The position of the newest change, or null if the server does not know it. */
async function newestPlace(source: RedisClient): Promise<StreamPosition | null> {
  const info = String(await source.call("INFO", "replication"));
  // The master of such a replica may have further changes.
  return /^master_link_status:down/m.test(info) ? null : streamPositionIn(info);
}

export class SourceFollower {
  private readonly request: FollowRequest;
  private commands = 0;
  /** Values read from the source, which are held until the target reaches their positions. */
  private sourceValues: SourceValue[] = [];
  /** The earliest time at which more values may be requested from the source. */
  private nextFetchMs = 0;
  private failedFetches = 0;
  private source: ReplicationSource | null = null;
  /** Set when `run` has to stop. `error` is null if the target has all changes. */
  private end: { readonly error: unknown } | null = null;

  constructor(request: FollowRequest) {
    this.request = request;
  }

  /**
   * If the import is to finish, returns once the target has all changes. Otherwise it runs until it
   * fails or the user stops it.
   * @param source - The connection that delivers the changes, or null to open one.
   */
  async run(source: ReplicationSource | null): Promise<void> {
    this.source = source;
    const watching = this.watch().then(
      () => this.stop(null),
      (error) => this.stop(error),
    );
    const retryIf = (error: Error, { failingMs }: Failures): boolean =>
      isStrongroomError(error, "IMPORT_SOURCE_FAILED") && failingMs <= outageMsMax && !this.end;
    await retry(keepAliveTime, { backoff: pollMs, retryIf }, async (progressed) => {
      if (this.end !== null) return;
      try {
        this.source ??= await this.reconnect();
        progressed();
        await this.apply(this.source);
      } finally {
        this.source?.close();
        this.source = null;
      }
    }).catch((error) => this.stop(error));
    await watching;
    if (this.end?.error) throw this.end.error;
  }

  private stop(error: unknown): void {
    this.end ??= { error };
    this.source?.close();
  }

  private async reconnect(): Promise<ReplicationSource> {
    const { target, master } = this.request;
    const source = await ReplicationSource.open(await locate(master, "source"));
    // `stop` may have run before this connection existed.
    this.source = source;
    if (this.end !== null) throw sideError("source", "the connection is closed");
    const { isFull, stream } = await source.sync(target.record);
    if (!isFull) {
      // The replication id changes when a replica is promoted.
      target.record = { ...target.record, stream };
      return source;
    }
    source.close();
    throw new StrongroomError("IMPORT_CHANGES_MISSING");
  }

  private async apply(source: ReplicationSource): Promise<void> {
    const { target, findings } = this.request;
    const reader = new ChangeReader(target.record, target.route, findings);
    let parts: Changes[] = [];
    let reading: Promise<Buffer> | null = null;
    this.sourceValues = [];
    for (;;) {
      await this.settleSuspectKeys();
      if (parts.length === 0) {
        reading ??= source.read();
        // A quiet source must not delay the next check of the suspect keys.
        const bytes: Buffer | null = target.storesSuspectKeys
          ? await withTimeout(keepAliveScheduler, pollMs, reading, () => null)
          : await reading;
        if (bytes === null && target.suspectKeys.length === 0) await target.save();
        if (bytes === null) continue;
        reading = null;
        parts = reader.add(bytes, Date.now());
      }
      const end = this.sourceValues[0]?.position ?? Number.POSITIVE_INFINITY;
      const count = parts.findLastIndex(({ position }) => position <= end) + 1;
      const due = parts.splice(0, Math.max(1, count));
      if (due.length === 0) continue;
      await target.apply(due);
      this.commands += due.reduce((sum, { commands }) => sum + commands.length, 0);
      source.report(target.record.position);
    }
  }

  /** Fetches suspect keys from the source, and stores those that belong at the current position. */
  private async settleSuspectKeys(): Promise<void> {
    const { target, findings } = this.request;
    const { suspectKeys } = target;
    if (
      this.sourceValues.length === 0 &&
      suspectKeys.length > 0 &&
      Date.now() >= this.nextFetchMs
    ) {
      this.sourceValues = await this.ask(suspectKeys.slice(0, fetchesAtOnce));
      // A key that keeps becoming suspect must not keep the source busy.
      if (suspectKeys.length <= fetchesAtOnce) this.nextFetchMs = Date.now() + pollMs;
    }
    const { stream, position } = target.record;
    while (this.sourceValues[0]?.position <= position) {
      const original = this.sourceValues.shift() as SourceValue;
      if (original.stream !== stream || original.position !== position) continue;
      const commands = await commandsFor(original, findings);
      await target.settle(original.suspectKey, commands, destinationsOf(original));
    }
  }

  private async ask(suspectKeys: SuspectKeys): Promise<SourceValue[]> {
    const opening = RedisClient.open(await locate(this.request.master, "source"), "source");
    try {
      const sourceValues = await withClient(opening, (client) =>
        readSourceValues(client, suspectKeys),
      );
      this.failedFetches = 0;
      return sourceValues;
    } catch (error) {
      // A value may be too large for a reply, and each attempt blocks the source.
      if (
        !isStrongroomError(error, "IMPORT_SOURCE_FAILED") ||
        ++this.failedFetches < failedFetchesMax
      )
        throw error;
      throw new StrongroomError("IMPORT_DUMP_REFUSED", error.detail);
    }
  }

  /** Polls the source. Returns when the target has all its changes. */
  private async watch(): Promise<void> {
    const { report, target, finishes, master } = this.request;
    let client: RedisClient | null = null;
    let last = -1;
    let changed = 0;
    try {
      while (this.end === null) {
        checkStop(report);
        await target.checkOwner();
        client ??= await RedisClient.open(await locate(master, "source"), "source").catch(
          () => null,
        );
        const place = client === null ? null : await newestPlace(client).catch(() => null);
        // A position in a different stream is meaningless, for example after a restart without
        // data.
        const newest =
          place !== null && place.stream === target.record.stream ? place.position : -1;
        if (newest < 0) {
          client?.close();
          client = null;
        }
        const { position } = target.record;
        this.request.looked(this.commands, newest < 0 ? null : Math.max(0, newest - position));
        this.commands = 0;
        const isQuiet = newest === last;
        if (finishes && isQuiet && position === newest && target.suspectKeys.length === 0) return;
        if (finishes && !isQuiet && last >= 0 && position >= last && ++changed > changesMax)
          throw new StrongroomError("IMPORT_SOURCE_CHANGES");
        last = newest;
        await delay(pollMs);
      }
    } finally {
      client?.close();
    }
  }
}
