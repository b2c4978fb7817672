/**
 * Maintains the old objects of a timeline: it prunes them, and updates the wrapped copies of backup
 * keys. These operations run one at a time, so that no wrapped key is added to a writer epoch that
 * is being deleted.
 * @module
 */
import { withTimeout } from "../../base/timeout.ts";
import { TurnQueue } from "../../base/turn-queue.ts";
import type { Kek } from "../../control/deks.ts";
import type { Pruned } from "../../replica/api/key-api.ts";
import type { Scope } from "./context.ts";
import { Pruning } from "./prune.ts";
import { keptFrom } from "./retention.ts";
import type { Timeline } from "./timeline.ts";
import { changeWrappedKeys, keksOfKeyring, requireOthersOpen, wasRemoved } from "./wrapped-keys.ts";

/** How long an operator waits for the deletion of objects that no key can decrypt any longer. */
const restMsMax = 15_000;

export class Maintenance {
  private readonly scope: Scope;
  private readonly timeline: Timeline;
  private readonly keyTurns = new TurnQueue();
  private readonly restTurns = new TurnQueue();
  /** Everything before this writer epoch has been deleted. */
  private prunedTo = 0;
  private wrappedKeysAreDue = true;

  /** @param scope - Aborted when the leadership or the timeline ends. */
  constructor(scope: Scope, timeline: Timeline) {
    this.scope = scope;
    this.timeline = timeline;
  }

  /** Schedules a comparison of the wrapped keys with the keyring. */
  checkWrappedKeys(): void {
    this.wrappedKeysAreDue = true;
  }

  private get canPrune(): boolean {
    if (this.scope.context.replica.node.options.backupAppendOnly === true) return false;
    return (this.timeline.bases[0]?.writerEpoch ?? 0) > this.prunedTo;
  }

  get isDue(): boolean {
    return this.canPrune || this.wrappedKeysAreDue;
  }

  /** One run of the job `backup-maintenance`. */
  async run(): Promise<void> {
    try {
      if (this.canPrune) await (await this.startPruning())?.rest;
    } finally {
      // A destination that denies deletions must still get the keys for a new KEK.
      if (this.wrappedKeysAreDue) await this.followKeyring();
    }
  }

  /** Resolves once the keys have been deleted. */
  private async startPruning() {
    const [oldest] = this.timeline.bases;
    if (oldest === undefined) return null;
    const pruning = new Pruning(this.scope.reader, this.timeline, oldest);
    await this.keyTurns.run(() => pruning.deleteKeys());
    const rest = this.restTurns.run(async () => {
      // A later pruning may have deleted the record of this base.
      if (oldest.writerEpoch > this.prunedTo) await pruning.deleteRest();
      this.prunedTo = Math.max(this.prunedTo, oldest.writerEpoch);
    });
    return { rest };
  }

  /** Deletes everything that the newest base backup does not list. */
  async prune(): Promise<Pruned> {
    const { scheduler } = this.scope.context.replica.node;
    const rest = (await this.startPruning())?.rest ?? Promise.resolve();
    const isComplete = (await withTimeout(scheduler, restMsMax, rest, () => "late")) !== "late";
    const { bases } = this.timeline;
    return { oldestMs: bases[0]?.timeMs ?? 0, bases: bases.length, isComplete };
  }

  /**
   * Discards old base backups without taking a new one, for which a full destination has no space.
   * Until the next base is taken, the newest one lists bases that no longer exist.
   */
  discardOldBases(beforeMs: number, basesMin: number): void {
    const { timeline } = this;
    const [oldest] = keptFrom(timeline, beforeMs, basesMin).bases;
    timeline.floor = Math.max(timeline.floor, oldest?.writerEpoch ?? 0);
  }

  /** @param renewed - The id of a KEK whose current wrapped keys are to be replaced. */
  async followKeyring(renewed?: string): Promise<void> {
    const { scope, timeline } = this;
    const { control, node } = scope.context.replica;
    this.wrappedKeysAreDue = false;
    try {
      await this.keyTurns.run(() => {
        const removed = new Map<string, boolean>();
        const isRemoved = (kekId: string): boolean => {
          if (!removed.has(kekId)) removed.set(kekId, wasRemoved(control, kekId));
          return kekId === renewed || removed.get(kekId) === true;
        };
        const keks = keksOfKeyring(control, node.kekSet.keks);
        const change = { keks, isRemoved, verifies: false };
        return changeWrappedKeys(scope.reader, node.random, timeline.place, change);
      });
    } catch (error) {
      this.wrappedKeysAreDue = true;
      throw error;
    }
  }

  /** Makes every backup key readable with these KEKs, even if others or deletions are failing. */
  addWrappedKeys(keks: readonly Kek[]): Promise<void> {
    const { scope, timeline } = this;
    const { random } = scope.context.replica.node;
    const change = { keks, isRemoved: () => false, verifies: false };
    return this.keyTurns.run(() => changeWrappedKeys(scope.reader, random, timeline.place, change));
  }

  /** `GroupBackup.prepareRemoval`. */
  prepareRemoval(kekId: string, keks: readonly Kek[]): Promise<void> {
    const { scope, timeline } = this;
    const { random } = scope.context.replica.node;
    const reader = { ...scope.reader, keks: [...new Set([...scope.reader.keks, ...keks])] };
    return this.keyTurns.run(async () => {
      const remaining = keks.map(({ id }) => id);
      await requireOthersOpen(reader, timeline.place, kekId, remaining);
      const change = { keks, isRemoved: () => false, verifies: true };
      await changeWrappedKeys(reader, random, timeline.place, change);
    });
  }
}
