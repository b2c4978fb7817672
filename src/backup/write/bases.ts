/**
 * Decides when the leader takes a base backup, and responds to the callers that wait for one.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { BasePlace } from "../../formats/backup/content.ts";
import type { GroupBackup } from "../../replica/api/backup-api.ts";
import { BaseAttempt } from "./base.ts";
import type { Chain } from "./chain.ts";
import type { BackupContext, Scope } from "./context.ts";
import { groupKeepMs } from "./group-retention.ts";
import type { KeyCoverage } from "./key-coverage.ts";
import { holdsRetiredWrappedKeys } from "./links.ts";
import type { LogRetention } from "./log-retention.ts";
import { OtherGroups } from "./other-groups.ts";
import { isBaseDue } from "./retention.ts";
import type { Shipper } from "./shipper.ts";
import { wallTimeOf } from "./wall-time.ts";

/** Dead segments are uploaded first, so they may briefly exceed the log retention limit. */
const excessMsMax = 3000;
const usualLagMsMax = 1300;
/**
 * A purge of a retired key's wrapped copies is reported as a failure if it takes longer than this.
 */
const purgeMsMax = 600_000;

interface Request {
  readonly pruneBeforeMs: number | null;
  readonly sinceMs: number;
  readonly resolve: (place: BasePlace) => void;
  readonly reject: (error: Error) => void;
}

export class Bases {
  /** The attempt that is in progress. */
  attempt: BaseAttempt | null = null;
  /** The number of attempts that have linked the store's files. */
  linkCount = 0;
  readonly others: OtherGroups;
  private readonly context: BackupContext;
  private readonly logRetention: LogRetention;
  private readonly coverage: KeyCoverage;
  private readonly settings: Pick<GroupBackup, "keepMs" | "erasures">;
  private readonly free: Buffer[] = [];
  private readonly requests = new Set<Request>();
  /** True if a base backup is due although no caller is waiting for it. */
  private isWanted = false;
  private withinRetentionMs = 0;
  /** The number of client writes, and a time that is not earlier than the last one. */
  private writes = { count: -1, timeMs: 0 };

  constructor(
    context: BackupContext,
    logRetention: LogRetention,
    coverage: KeyCoverage,
    settings: Bases["settings"],
  ) {
    this.context = context;
    this.logRetention = logRetention;
    this.coverage = coverage;
    this.settings = settings;
    this.others = new OtherGroups(context.replica.node);
  }

  /** Resolves with the next base backup that starts after this call. */
  request(pruneBeforeMs: number | null): Promise<BasePlace> {
    return new Promise((resolve, reject) => {
      const sinceMs = this.context.replica.node.clock.monotonicMs();
      this.requests.add({ pruneBeforeMs, sinceMs, resolve, reject });
      this.context.jobs.base.runNow();
    });
  }

  want(): void {
    this.isWanted = true;
    this.context.jobs.base.tick();
  }

  /**
   * Rejects requests that are at least this old. Their base is still taken, but nothing is pruned
   * for them.
   */
  refuse(error: Error, ageMsMin = 0): void {
    const nowMs = this.context.replica.node.clock.monotonicMs();
    for (const request of this.requests) {
      if (nowMs - request.sinceMs < ageMsMin) continue;
      this.requests.delete(request);
      this.isWanted = true;
      request.reject(error);
    }
  }

  /** Aborts the current attempt, which removes its links. The next attempt starts immediately. */
  restart(): void {
    this.attempt?.scope.abort(new StrongroomError("BACKUP_BASE_WAITS", "it is being restarted"));
  }

  /** Must be called a few times per second. */
  tick(): void {
    const { logRetention } = this;
    const nowMs = this.context.replica.node.clock.monotonicMs();
    // A caller that waits for a base does not have to sit out the backoff.
    if (this.requests.size > 0) this.context.jobs.base.runNow();
    this.lastWriteMs();
    const deadBytes = this.attempt?.deadBytes ?? 0;
    if (deadBytes === 0 || deadBytes + logRetention.bytes <= logRetention.bytesMax)
      this.withinRetentionMs = nowMs;
    if (nowMs - this.withinRetentionMs > excessMsMax || (deadBytes > 0 && logRetention.isDiskShort))
      this.restart();
  }

  private lastWriteMs(): number {
    const { replica, counts } = this.context;
    const { proposer, machine } = replica;
    const count = proposer.written - counts.rowWrites;
    // A write is counted when it is proposed, but its time is known only once it is applied.
    if (count !== this.writes.count || this.writes.timeMs === Number.POSITIVE_INFINITY)
      this.writes = {
        count,
        timeMs: proposer.writes > 0 ? Infinity : wallTimeOf(replica, machine.timeMs),
      };
    return this.writes.timeMs;
  }

  isDue({ timeline, scope }: Chain): boolean {
    const { base, bases, bytesSinceBase } = timeline;
    const { node, control } = this.context.replica;
    if (base === null || timeline.needsBase || this.isWanted || this.requests.size > 0) return true;
    // A different version may replay the entries differently.
    if (base.version !== node.version || base.featureLevel !== control.featureLevel) return true;
    if (base.generation !== node.keeper.document.generation) return true;
    const isListed = (one: (typeof base.others)[0]): boolean =>
      base.others.some(({ timeline }) => timeline === one.timeline);
    const others = this.others.list(base.others);
    if (others.length < base.others.length || !others.every(isListed)) return true;
    if (bases.length < base.bases.length) return true;
    return isBaseDue(scope.timeMs - base.timeMs, bytesSinceBase, this.settings.keepMs);
  }

  /** Takes base backups for as long as one is due. @param taken - Called after each one. */
  async run(chain: Chain, shipper: Shipper, taken: (place: BasePlace) => void): Promise<void> {
    const { scope } = chain;
    while (this.isDue(chain)) {
      await this.untilPurged(scope);
      try {
        await this.take(chain, shipper, taken);
        this.context.jobs.base.progressed();
      } catch (error) {
        scope.signal.throwIfAborted();
        if (!isStrongroomError(error, "BACKUP_BASE_WAITS")) {
          this.refuse(error as Error);
          throw error;
        }
        await scope.delay(1);
      }
    }
  }

  /** A base must not contain the wrapped copies of a retired key. */
  private untilPurged(scope: Scope): Promise<void> {
    const { jobs, replica } = this.context;
    const lateMs = scope.monotonicMs + purgeMsMax;
    return scope.until(() => {
      if (!holdsRetiredWrappedKeys(replica)) return true;
      if (scope.monotonicMs > lateMs)
        jobs.base.noteFailure(new StrongroomError("BACKUP_BASE_WAITS"));
      return false;
    });
  }

  private async take(chain: Chain, shipper: Shipper, taken: (place: BasePlace) => void) {
    const { settings, free, isWanted } = this;
    const requests = [...this.requests];
    const beforeMs = (): number | null => {
      const waiting = requests.filter((request) => this.requests.has(request));
      const times = waiting.flatMap(({ pruneBeforeMs }) => pruneBeforeMs ?? []);
      return times.length === 0 ? null : Math.max(...times);
    };
    const attempt = new BaseAttempt(chain, shipper, {
      needsWriterEpoch: requests.length > 0,
      coverage: this.coverage,
      keepMs: () => groupKeepMs(this.context.replica.node, settings.keepMs),
      pruneBeforeMs: beforeMs,
      lastWriteMs: () => this.lastWriteMs(),
      others: () => this.others.list(chain.timeline.base?.others ?? []),
      erasures: () => settings.erasures(),
      isBehind: () => this.logRetention.lagMs > usualLagMsMax,
      linked: () => {
        this.linkCount++;
        this.context.wake.notify();
      },
      free,
    });
    this.attempt = attempt;
    this.isWanted = false;
    try {
      const place = await attempt.run();
      taken(place);
      for (const request of requests) if (this.requests.delete(request)) request.resolve(place);
    } catch (error) {
      this.isWanted ||= isWanted;
      const { signal } = attempt.scope;
      throw signal.aborted ? signal.reason : error;
    } finally {
      attempt.scope.abort(new StrongroomError("BACKUP_BASE_WAITS"));
      this.attempt = null;
    }
  }
}
