/**
 * Keeps a read of the backup from undoing an erasure. Hazard: the backup lists an erasure only some
 * time after its request, and a hostile destination can hide that record. So the erasures that the
 * running database knows decide whether the backup may be used, and a new one aborts the read.
 * @module
 */
import type { Cut } from "../../backup/read/plan.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { readListed } from "../../key-management/erasure/backups.ts";
import type { ErasureOperations, ErasureStatus } from "../../replica/api/erasure-api.ts";

const checkEveryMs = 1000;

const pending = (why: string) => new StrongroomError("PAST_ERASURE_PENDING", why);

export class ErasureGuard implements AsyncDisposable {
  private readonly erasure: ErasureOperations;
  private readonly first: ErasureStatus;
  private readonly failed = new AbortController();
  private readonly ended = new AbortController();
  private readonly watching: Promise<void>;

  private constructor(erasure: ErasureOperations, scheduler: Scheduler, first: ErasureStatus) {
    this.erasure = erasure;
    this.first = first;
    this.watching = this.watch(scheduler).catch((error) => {
      if (!this.ended.signal.aborted) this.failed.abort(error);
    });
  }

  /** Call before the backup is read. @throws PAST_ERASURE_PENDING, CLUSTER_NO_LEADER. */
  static async start(erasure: ErasureOperations, scheduler: Scheduler): Promise<ErasureGuard> {
    const status = await erasure.status("");
    const open = status.erasures.find(
      ({ state }) => state === "deleting" || state === "confirming",
    );
    if (open !== undefined) throw pending(`erasure ${open.id} is still ${open.state}`);
    return new ErasureGuard(erasure, scheduler, status);
  }

  /** Aborted, with the error as its reason, once a check has failed. */
  get signal(): AbortSignal {
    return this.failed.signal;
  }

  /** @throws PAST_ERASURE_PENDING unless the cut lists every erasure that came after it. */
  requireListed({ erasures, timeMs }: Pick<Cut, "erasures" | "timeMs">): void {
    const listed = new Set(erasures.map((one) => readListed(one).order.id));
    const missing = this.first.erasures.find(
      ({ id, prefixes, requestedMs }) => prefixes > 0 && requestedMs > timeMs && !listed.has(id),
    );
    if (missing !== undefined) throw pending(`the backup does not list erasure ${missing.id}`);
    if (this.first.certificate > 0 && timeMs < this.first.erasedBeforeMs)
      throw new StrongroomError("BACKUP_TIME_UNAVAILABLE", "the data of that time has been erased");
  }

  /**
   * A cycle and its certificate vouch for the node's files, so they also end the read.
   * @throws PAST_ERASURE_PENDING, CLUSTER_NO_LEADER.
   */
  async check(): Promise<void> {
    const { first } = this;
    const { erasures, cycle, certificate } = await this.erasure.status("");
    const known = new Set(first.erasures.map(({ id }) => id));
    const isSame = cycle === first.cycle && certificate === first.certificate;
    if (!isSame || erasures.some(({ id }) => !known.has(id)))
      throw pending("an erasure has begun or ended in the meantime");
  }

  private async watch(scheduler: Scheduler): Promise<void> {
    while (!this.ended.signal.aborted) {
      await scheduler.delay(checkEveryMs, this.ended.signal);
      await this.check();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.ended.abort();
    return this.watching;
  }
}
