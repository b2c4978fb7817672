/**
 * Follows the source's stream of changes. If the connection breaks, it continues where it was.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type Endpoint, RedisClient, sideError } from "../client.ts";
import { checkStop, type Report } from "../report.ts";
import { ChangeReader } from "./changes.ts";
import type { ChangesTarget } from "./changes-target.ts";
import { ReplicationSource } from "./source.ts";

const lookMs = 500;
/** The source may be away for this time, for example for a restart. */
const awayMsMax = 300_000;
/** Looks at a source that changes although the import should end. */
const changesMax = 20;

export interface FollowRequest {
  readonly source: Endpoint;
  readonly target: ChangesTarget;
  readonly takesFunctions: boolean;
  /** End when the source has no more changes. */
  readonly finishes: boolean;
  readonly report: Report;
}

/** Position of the newest change. */
async function newestPosition(source: RedisClient): Promise<number> {
  const info = String(await source.call("INFO", "replication"));
  const found = /^master_repl_offset:(\d+)/m.exec(info);
  if (found === null) throw sideError("source", "INFO does not show its replication offset");
  return Number(found[1]);
}

export class SourceFollower {
  functionsLeftOut = 0;
  private readonly request: FollowRequest;
  private commands = 0;
  private source: ReplicationSource | null = null;
  /** Set when `run` has to end. `error` is null if the target has everything. */
  private end: { readonly error: unknown } | null = null;

  constructor(request: FollowRequest) {
    this.request = request;
  }

  /**
   * Returns when the target has all changes, if the import is to finish. Otherwise it ends with an
   * error, at the latest when the user stops it.
   * @param source - The connection on which the changes follow; null: open one.
   */
  async run(source: ReplicationSource | null): Promise<void> {
    this.source = source;
    const watching = this.watch().then(
      () => this.stop(null),
      (error) => this.stop(error),
    );
    let awaySinceMs = 0;
    while (this.end === null) {
      try {
        this.source ??= await this.reconnect();
        awaySinceMs = 0;
        await this.apply(this.source);
      } catch (error) {
        this.source?.close();
        this.source = null;
        awaySinceMs ||= Date.now();
        const isAway = isStrongroomError(error, "IMPORT_SOURCE_FAILED");
        if (!isAway || Date.now() - awaySinceMs > awayMsMax) this.stop(error);
        else if (this.end === null) await delay(lookMs);
      }
    }
    await watching;
    if (this.end.error !== null) throw this.end.error;
  }

  private stop(error: unknown): void {
    this.end ??= { error };
    this.source?.close();
  }

  private async reconnect(): Promise<ReplicationSource> {
    const { target } = this.request;
    const source = await ReplicationSource.open(this.request.source);
    const { isFull, stream } = await source.sync(target.record);
    if (!isFull) {
      // The id changes when a replica becomes the new master.
      target.record = { ...target.record, stream };
      return source;
    }
    source.close();
    // Not IMPORT_SOURCE_FAILED: another attempt cannot help.
    throw new StrongroomError(
      "IMPORT_TARGET_FILLED",
      "the source no longer has the changes since the interruption",
    );
  }

  private async apply(source: ReplicationSource): Promise<void> {
    const { target, takesFunctions } = this.request;
    const { position, database } = target.record;
    const reader = new ChangeReader(position, database, takesFunctions);
    for (;;) {
      const parts = reader.add(await source.read(), Date.now());
      this.functionsLeftOut += reader.takeLeftOut();
      if (parts.length === 0) continue;
      await target.apply(parts);
      this.commands += parts.reduce((sum, { commands }) => sum + commands.length, 0);
      source.report(target.record.position);
    }
  }

  /** Looks at the source regularly. Returns when the target has all its changes. */
  private async watch(): Promise<void> {
    const { report, target, finishes } = this.request;
    let client: RedisClient | null = null;
    let last = -1;
    let changed = 0;
    try {
      while (this.end === null) {
        checkStop(report);
        await target.checkOwner();
        client ??= await RedisClient.open(this.request.source, "source").catch(() => null);
        const newest = client === null ? -1 : await newestPosition(client).catch(() => -1);
        if (newest < 0) {
          client?.close();
          client = null;
        }
        const { position } = target.record;
        if (finishes && newest >= 0 && newest === last && position === newest) return;
        if (finishes && position >= last && ++changed > changesMax)
          throw new StrongroomError("IMPORT_SOURCE_CHANGES");
        const behind =
          newest < 0 ? "the source does not answer" : `${newest - position} bytes behind`;
        report.progress(`following the source: ${this.commands} commands, ${behind}`);
        last = newest;
        await delay(lookMs);
      }
    } finally {
      client?.close();
    }
  }
}
