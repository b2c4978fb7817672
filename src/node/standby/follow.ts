/**
 * Runs a standby until it is stopped. It polls for the next record by name, which is cheap and does
 * not depend on the order in which objects arrive. It lists the destination only when no record has
 * come for longer than an idle primary takes, in order to find out why.
 *
 * Hazard: a standby that is stuck looks like one whose primary is idle. The lag therefore comes
 * from the primary's own timestamps, and grows unless new records are applied.
 * @module
 */
import { idleMsMax } from "../../backup/read/authorship.ts";
import { Timelines } from "../../backup/read/timeline.ts";
import { watchMs } from "../../backup/write/old-timelines.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import { closingAfter } from "../restore/replay.ts";
import { type RestoreDeps, withSystems } from "../restore/system.ts";
import { Standby, type StandbyRequest } from "./standby.ts";

const pollMs = 500;
/** After this time, a missing object is bypassed if there is a later base backup. */
const lateMsMax = 60_000;
const backoff = exponentialBackoff(1000, 30_000);
/**
 * Any other error ends a standby that has no data yet, because its settings are probably wrong. A
 * wrong KEK cannot be told from one whose key object a replicated bucket has not delivered yet.
 */
const passing = [
  "BACKUP_NOT_FOUND",
  "BACKUP_OBJECT_MISSING",
  "BACKUP_OBJECT_DAMAGED",
  "DESTINATION_UNREACHABLE",
  "KEK_UNAVAILABLE",
  "KEK_WRONG",
] as const;
const ifKekIsWrong =
  "the standby continues once a key for its KEK arrives; unless the bucket's replication is " +
  "behind, check the standby's KEK, and that the primary has added it and can use it";

function withAdvice(problem: StrongroomError): StrongroomError {
  const { code, detail, facts } = problem;
  if (code !== "KEK_WRONG") return problem;
  return new StrongroomError(code, detail, { facts, todo: ifKekIsWrong });
}

export interface StandbyStatus {
  /** Empty until there is a copy. */
  readonly timeline: string;
  /** The last entry that has been applied. */
  readonly index: number;
  /** The standby has every write up to this time, in milliseconds since 1970; 0 if unknown. */
  readonly timeMs: number;
  /** The age of `timeMs`, less the usual pause of an idle primary. Infinite if it is unknown. */
  readonly lagMs: number;
  /** True until it has applied the records that existed at its start. */
  readonly isStarting: boolean;
  /** Why it cannot continue, or null. */
  readonly problem: StrongroomError | null;
  /** As for a node. Absent while no copy is open. */
  readonly disk?: { readonly freeBytes: number; readonly reserveBytes: number } | undefined;
}

export class Follower {
  private readonly request: StandbyRequest;
  private readonly deps: RestoreDeps;
  private standby: Standby | null = null;
  private isStarting = true;
  /** A problem ends when the standby gets past the record at which it occurred. */
  private stall: {
    readonly problem: StrongroomError;
    readonly record?: number | undefined;
  } | null = null;

  constructor(request: StandbyRequest, deps: RestoreDeps) {
    this.request = request;
    this.deps = deps;
  }

  get status(): StandbyStatus {
    const { standby, stall, isStarting } = this;
    const { position, index = 0 } = standby ?? {};
    const timeline = standby?.directory.marker?.timeline ?? "";
    const problem = stall !== null && stall.record === position?.record ? stall.problem : null;
    if (!standby || !position)
      return { timeline, index, timeMs: 0, lagMs: Infinity, isStarting, problem };
    const { timeMs, isIdle } = position;
    // The silence counts even if this machine's clock is behind the primary's.
    const ageMs = Math.max(standby.clock.nowMs() - timeMs, standby.silentMs);
    const lagMs = Math.max(0, ageMs - (isIdle ? idleMsMax : 0));
    const disk = standby.copy?.replica.space.usage;
    return { timeline, index, timeMs, lagMs, isStarting, problem, disk };
  }

  /**
   * Resolves after the source's signal, when all applied entries are durable.
   * @throws the errors of `StandbyDirectory`, and any lasting error before there is a copy.
   */
  run(): Promise<void> {
    const { request, deps } = this;
    return withSystems(request, deps, (systemAt) =>
      closingAfter(async (closers) => {
        const standby = new Standby(request, deps, systemAt);
        const { directory } = standby;
        closers.push(
          () => directory[Symbol.dispose](),
          () => standby.closeCopy(),
        );
        if (directory.marker?.promoted !== undefined)
          throw new StrongroomError("STANDBY_NOT_FOUND", "finish its promotion with --promote");
        this.standby = standby;
        await this.follow(standby).catch((error: unknown) => {
          if (!deps.source.signal.aborted) throw error;
        });
        const { position, silentMs: ms } = standby;
        const { marker } = directory;
        if (marker === null) return;
        const reachedMs = Math.max(position?.timeMs ?? 0, marker.reachedMs ?? 0) + ms;
        const silence = position === null ? {} : { silence: { record: position.record, ms } };
        directory.mark({ ...marker, ...silence, reachedMs });
      }),
    );
  }

  private async follow(standby: Standby): Promise<void> {
    const { scheduler, signal } = this.deps.source;
    for (let failures = 1; ; failures++) {
      const problem = await standby.orProblem(this.examine(standby));
      if (problem && !standby.hasWantedCopy && !isStrongroomError(problem, ...passing))
        throw problem;
      const record = standby.position?.record;
      this.stall = problem ? { problem: withAdvice(problem), record } : null;
      this.isStarting &&= standby.copy === null;
      await this.poll(standby);
      if (!problem || standby.position?.record !== record) failures = 1;
      await scheduler.delay(standby.copy === null ? backoff(failures) : 0, signal);
    }
  }

  /** @throws the reason why the standby is not following the primary. */
  private async examine(standby: Standby): Promise<void> {
    await using timelines = new Timelines(this.deps.source);
    const overview = await standby.orProblem(standby.overview(timelines));
    // The records before an unreadable head may be readable.
    if (overview instanceof StrongroomError && standby.copy === null)
      await standby.orProblem(standby.open());
    const problem =
      overview instanceof StrongroomError
        ? overview
        : ((await standby.orProblem(standby.sync(overview, lateMsMax))) ?? overview.headCorruption);
    const isSilent = standby.silentMs >= watchMs;
    if (isSilent) await standby.refuseNewerTimeline(standby.position?.timeMs ?? 0);
    const mayBeLate =
      standby.copy !== null && isStrongroomError(problem, "BACKUP_OBJECT_MISSING", "KEK_WRONG");
    if (problem !== null && (isSilent || !mayBeLate)) throw problem;
  }

  /** Applies records as they arrive. Returns after a silence, or when the copy has failed. */
  private async poll(standby: Standby): Promise<void> {
    const { scheduler, signal } = this.deps.source;
    const { clock } = standby;
    const beganMs = clock.monotonicMs();
    const isSilent = () => Math.min(clock.monotonicMs() - beganMs, standby.silentMs) >= watchMs;
    while (standby.copy !== null && !isSilent()) {
      await scheduler.delay(pollMs, signal);
      await standby.catchUp(Number.POSITIVE_INFINITY);
    }
  }
}
