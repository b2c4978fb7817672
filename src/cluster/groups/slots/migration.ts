/**
 * Migrates hash slots to another group (shard) while clients are using them. The leader of the
 * source group drives the migration. Each step is a log entry in one of the two groups
 * (`keyspace/slots/steps.ts`), so if either group's leader dies, the source group's current leader
 * can complete the migration or roll it back.
 *
 * Hazards: a write during the copy must reach the target group, so keys that change are copied
 * again. The last changed keys are copied during the *handover*, in which all clients of the source
 * group are paused. The source group gives up the slots only if no key has changed since that last
 * copy. Clients can write faster than keys are copied, so their writes are throttled if the
 * migration would otherwise never end. A copy can take hours, so the preconditions of the migration
 * are checked again before the handover.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../base/ports.ts";
import { isRetryable } from "../../../base/retry.ts";
import { difference, formatSlots, haveCommon } from "../../../base/slots.ts";
import { withTimeout } from "../../../base/timeout.ts";
import { waitUntil } from "../../../base/wait-until.ts";
import type { MovedKey } from "../../../state/commands/server/moved-keys.ts";
import {
  type OutgoingMigration,
  removedRow,
  type SlotTable,
  setupRow,
} from "../../../state/keyspace/slots/state.ts";
import * as steps from "../../../state/keyspace/slots/steps.ts";
import type { SlotCopies } from "./copies.ts";
import type { GroupSide, OwnSide } from "./group-side.ts";
import { PartSender } from "./part-sender.ts";

export interface MigrationDeps {
  /** The number of the source group, which this node leads. */
  readonly source: number;
  readonly own: OwnSide;
  readonly group: (number: number) => GroupSide;
  /** Starts tracking changes to the keys in these slots. */
  readonly watch: (slots: SlotTable) => SlotCopies;
  readonly unwatch: (copies: SlotCopies) => void;
  /** Pauses all of this node's clients until the returned function is called. */
  readonly hold: () => () => void;
  /** Like `hold`, but pauses only writes. */
  readonly holdWrites: () => () => void;
  /**
   * True while an erasure of a customer's data is searching for keys to delete. Slots must not
   * change owner during that search, or it could miss their keys.
   */
  readonly isErasing: () => boolean;
  /**
   * @throws SLOTS_OTHER_DATABASE if a database other than 0 has keys, because only database 0 is
   *   migrated, and those keys would be left behind.
   */
  readonly requireOneDatabase: () => void;
  /**
   * Resolves once this node redirects clients to the new owner of the migrated slots, or when the
   * signal is aborted.
   */
  readonly isKnown: (migration: OutgoingMigration, signal: AbortSignal) => Promise<void>;
  readonly scheduler: Scheduler;
  readonly clock: Clock;
}

/**
 * Throws if the target group of a slot migration is not fit to take the slots, for example because
 * its ACL users differ from those of the source group.
 */
type TargetCheck = () => Promise<void>;

/**
 * A slot migration pauses clients for its final step when about this many keys remain to be copied.
 * If it cannot get that far, it makes one last attempt with more keys.
 */
const lastKeysMax = 200;
/**
 * Keys that change during a slot migration are normally copied again after the first pass over all
 * keys. If more than this many are waiting, they are copied at once, to limit memory use.
 */
const waitingKeysMax = 200_000;
/**
 * A slot migration counts as stalled if the number of changed keys that it still has to copy has
 * not reached a new low for this long.
 */
const stallMsMax = 30_000;
/**
 * After this many periods of `stallMsMax` without progress, a slot migration concludes that clients
 * write faster than it can copy. A single write of a huge value can cause one such period.
 */
const stallsMax = 3;
/** The maximum time for which clients are paused in each step of handing slots over. */
const holdMsMax = 3000;
/**
 * A slot migration fails if it has paused the clients this many times without managing to copy the
 * last changed keys during the pause.
 */
const handoversMax = 5;
/**
 * While a slot migration throttles writes, clients may change this many keys for each key that it
 * copies, so that the number of keys left to copy shrinks.
 */
const refillShare = 2 / 3;
/** The maximum time for which a slot migration delays a client's write in order to catch up. */
const throttleMsMax = 1000;
/**
 * How long a slot migration waits before it rolls back, if the two groups have different users,
 * functions or settings, or if checking them fails temporarily. This gives an operator time to send
 * the same command to each group.
 */
const unfitMsMax = 30_000;
const pollMs = 1;
/** The delay before the next attempt to reach the target group of a slot migration. */
const retryMs = 100;

const tooFast = "keys are changing too fast";
const noResponse = "a group did not respond in time";
const failed = (why: string): StrongroomError => new StrongroomError("SLOTS_MOVE_FAILED", why);
const undone = (): StrongroomError => failed("another node has rolled back the migration");
const newLeader = (): StrongroomError => failed("the group's leader has changed");

/** Drives one slot migration from start to finish. */
class Migration {
  private readonly deps: MigrationDeps;
  private readonly migration: OutgoingMigration;
  private readonly target: GroupSide;
  private readonly copies: SlotCopies;
  private readonly sender: PartSender;

  constructor(deps: MigrationDeps, migration: OutgoingMigration, copies: SlotCopies) {
    this.deps = deps;
    this.migration = migration;
    this.target = deps.group(migration.target);
    this.copies = copies;
    const check = (): void => this.check();
    this.sender = new PartSender({ ...deps, target: this.target, check }, migration);
  }

  async run(checkTarget: TargetCheck): Promise<void> {
    const { copies } = this;
    let part = await copies.next();
    await this.sender.requireRoom(copies.keyCountMin);
    for (; part !== null; part = await copies.next()) {
      await this.send(part);
      await this.limitBacklog();
    }
    for (let left = handoversMax; left > 0; left--) {
      const hasCaughtUp = await this.approachHandover(checkTarget);
      if (await this.handOver()) return;
      if (!hasCaughtUp) break;
    }
    throw failed(copies.changes > 0 ? tooFast : noResponse);
  }

  /**
   * Copies changed keys until so few remain that clients can be paused to hand the slots over. The
   * target group's users, functions and settings are checked just before the pause, because that
   * check runs commands that the pause would block.
   * @returns false if clients change keys faster than they can be copied.
   */
  private async approachHandover(checkTarget: TargetCheck): Promise<boolean> {
    const { copies, deps } = this;
    let unfitSinceMs: number | null = null;
    for (;;) {
      if (deps.isErasing()) unfitSinceMs = null;
      else {
        const hasCaughtUp = await this.catchUp(lastKeysMax);
        // Wait until the target group has applied all keys sent so far, so that clients are not
        // paused while that group is still electing a leader.
        await this.sender.applied;
        try {
          await checkTarget();
          return hasCaughtUp;
        } catch (error) {
          if (!isStrongroomError(error)) throw error;
          const nowMs = deps.clock.monotonicMs();
          unfitSinceMs ??= nowMs;
          const mayPass = isRetryable(error) || error.code === "SLOTS_GROUPS_DIFFER";
          if (!mayPass || nowMs - unfitSinceMs >= unfitMsMax) throw error;
        }
      }
      await this.limitBacklog();
      await this.send(await copies.nextChanged());
      await deps.scheduler.delay(retryMs);
    }
  }

  /**
   * Copies changed keys ahead of schedule if tracking them uses too much memory, or if edits of
   * large values have filled the send queue.
   */
  private async limitBacklog(): Promise<void> {
    const { changes, changedKeyCount, blockingChanges } = this.copies;
    const excess = Math.max(0, changedKeyCount - waitingKeysMax) + blockingChanges;
    if (!(await this.catchUp(Math.max(lastKeysMax, changes - excess)))) throw failed(tooFast);
  }

  /**
   * Copies changed keys to the target group until at most `keysMax` remain.
   * @returns false if clients change keys faster than they can be copied.
   */
  private async catchUp(keysMax: number): Promise<boolean> {
    const { copies, deps } = this;
    // Let the number of changed keys grow a little before throttling clients, so that a short burst
    // of writes is not slowed down.
    let limit = copies.changes + keysMax / 4;
    let copied = copies.copiedChanges;
    let best = { changes: Number.POSITIVE_INFINITY, atMs: 0 };
    let stalls = 0;
    for (let { changes } = copies; changes > keysMax; { changes } = copies) {
      const atMs = deps.clock.monotonicMs();
      if (changes < best.changes) best = { changes, atMs };
      if (atMs - best.atMs >= stallMsMax) {
        if (++stalls === stallsMax) return false;
        best = { changes, atMs };
      }
      await this.send(await copies.nextChanged());
      limit = Math.max(keysMax, limit - (copies.copiedChanges - copied) * (1 - refillShare));
      copied = copies.copiedChanges;
      if (copies.changes > limit) await this.throttle(limit);
      // If throttling did not bring the amount left to copy below the limit, raise the limit.
      // Otherwise, one large value would block all writes until it was copied.
      limit = Math.max(limit, copies.changes);
    }
    return true;
  }

  /**
   * Delays clients' writes for a limited time, and meanwhile copies changed keys to the target
   * group until at most `keysMax` remain.
   */
  private async throttle(keysMax: number): Promise<void> {
    const release = this.deps.holdWrites();
    let copying = Promise.resolve();
    await withTimeout(this.deps.scheduler, throttleMsMax, (signal) => {
      copying = this.copyChanges(keysMax, signal);
      return copying;
    }).finally(release);
    await copying;
  }

  private async copyChanges(keysMax: number, signal: AbortSignal): Promise<void> {
    const { copies } = this;
    while (copies.changes > keysMax && !signal.aborted) await this.send(await copies.nextChanged());
  }

  private check(): void {
    this.deps.own.requireLeader();
    this.deps.requireOneDatabase();
    if (this.copies.isFlushed) throw failed("all keys were deleted during the migration");
    if (this.copies.hasOverflowed) throw failed(tooFast);
  }

  private send(keys: readonly MovedKey[]): Promise<void> {
    this.check();
    return this.sender.send(keys);
  }

  /**
   * Pauses all clients, copies the last changed keys, and gives the slots to the target group.
   * @returns false if the caller must try again, because the pause timed out before the last keys
   *   were copied, or because an erasure of data has begun.
   */
  private async handOver(): Promise<boolean> {
    const { scheduler } = this.deps;
    const release = this.deps.hold();
    let preparing = Promise.resolve(false);
    let giving = Promise.resolve(false);
    try {
      // Each step has a timeout, so that clients do not stay paused if a group stops responding.
      const isReady = await withTimeout(scheduler, holdMsMax, (signal) => {
        preparing = this.prepare(signal);
        return preparing;
      });
      if (isReady === true) {
        // If giving up the slots times out, clients resume, but the migrating slots stay
        // unavailable until this node learns who owns them. That can take as long as a network
        // partition lasts.
        const isGiven = await withTimeout(scheduler, holdMsMax, (signal) => {
          giving = this.give(signal);
          return giving;
        });
        if (isGiven === true)
          await withTimeout(scheduler, holdMsMax, (signal) => this.taken(signal));
      }
    } finally {
      release();
    }
    if (await giving) return true;
    // Once the target group has been told that it has all keys, it accepts no more of them, so the
    // migration must fail instead of trying again.
    if (await preparing) throw failed(noResponse);
    return false;
  }

  /**
   * Copies the last changed keys while clients are paused, and then tells the target group that it
   * has all keys.
   * @returns false if the pause has timed out, or an erasure of data has begun. The target group
   *   then still accepts keys, so the caller can try again.
   */
  private async prepare(signal: AbortSignal): Promise<boolean> {
    const { deps, copies, migration, sender } = this;
    // Append a log entry as a barrier: once it is applied, so are all writes that clients sent
    // before they were paused.
    if (!(await deps.own.change(steps.confirmMigration(await deps.own.state(), migration))))
      throw undone();
    do {
      await this.copyChanges(0, signal);
      await sender.applied;
      if (signal.aborted) return false;
      if (copies.changes === 0) copies.values.completeAll();
    } while (copies.changes > 0);
    await this.awaitExpiries(signal);
    if (signal.aborted || deps.isErasing()) return false;
    if (!(await sender.complete())) throw undone();
    return true;
  }

  /**
   * If a copied key has expired in the source group, waits until the target group's clock has
   * caught up with the source's. Otherwise, the key would reappear when the target takes the slots.
   */
  private async awaitExpiries(signal: AbortSignal): Promise<void> {
    const { own, scheduler } = this.deps;
    const nowMs = await own.nowMs();
    while (this.copies.values.firstExpiryMs <= nowMs && !signal.aborted) {
      const behindMs = nowMs - (await this.target.nowMs());
      if (behindMs <= 0) return;
      if (behindMs >= holdMsMax)
        throw failed(`the clock of group ${this.migration.target} is ${behindMs} ms behind`);
      await scheduler.delay(behindMs);
    }
  }

  /**
   * Records in the source group's log that the slots now belong to the target group. This is a
   * compare-and-set, which is retried if another migration changes the source's slots concurrently.
   * @returns false if the clients' pause has ended first, so they may have written to the slots.
   */
  private async give(signal: AbortSignal): Promise<boolean> {
    const { deps, copies, migration } = this;
    for (;;) {
      const state = await deps.own.state();
      if (state.outgoing?.number !== migration.number || state.outgoing.state !== "copying")
        throw undone();
      // There must be no `await` between these checks and the log entry that gives up the slots, or
      // a client's write could slip in between and be lost.
      this.check();
      if (signal.aborted) return false;
      if (copies.changes > 0) throw failed("a key changed during the handover");
      if (deps.isErasing()) throw failed("an erasure started during the handover");
      if (await deps.own.change(steps.giveSlots(state, migration))) return true;
    }
  }

  /**
   * Resolves once the target group owns the slots, and this node can redirect clients to that
   * group.
   */
  private async taken(signal: AbortSignal): Promise<void> {
    const { deps } = this;
    const given = (await deps.own.state()).outgoing as OutgoingMigration;
    await waitUntil(deps, { pollMs, signal }, () => isSettled(deps, given));
    await deps.isKnown(given, signal);
  }
}

/**
 * Records the start of a slot migration in the source group's log.
 * @throws SLOTS_MOVE_RUNNING, SLOTS_NOT_OWNED, NODE_NOT_LEADER.
 */
export async function beginMigration(
  { own }: MigrationDeps,
  target: number,
  slots: SlotTable,
): Promise<OutgoingMigration> {
  const state = await own.state();
  const { outgoing, owned } = state;
  if (state.isStandalone) throw new StrongroomError("SLOTS_STANDALONE");
  if (outgoing !== null && outgoing.state !== "ended")
    throw new StrongroomError("SLOTS_MOVE_RUNNING", `to group ${outgoing.target}`);
  const missing = difference(slots, owned);
  if (missing.includes(1)) throw new StrongroomError("SLOTS_NOT_OWNED", formatSlots(missing));
  if (!(await own.change(steps.beginMigration(state, target, slots))))
    throw new StrongroomError("SLOTS_MOVE_RUNNING");
  return (await own.state()).outgoing as OutgoingMigration;
}

/**
 * Runs a slot migration that `beginMigration` has recorded. If the migration fails, the source
 * group keeps the slots, and records the reason in its log.
 * @throws NODE_NOT_LEADER, after which the next leader completes or rolls back the migration.
 */
export async function runMigration(
  deps: MigrationDeps,
  migration: OutgoingMigration,
  checkTarget: TargetCheck,
): Promise<void> {
  let copies: SlotCopies | null = null;
  try {
    // The target group may need hours to delete old keys before it accepts new ones. Tracking
    // changed keys takes memory, so it starts only after that wait.
    await awaitTarget(deps, migration);
    copies = deps.watch(migration.slots);
    await new Migration(deps, migration, copies).run(checkTarget);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    await undo(deps.own, migration.number, error.message);
  } finally {
    if (copies !== null) deps.unwatch(copies);
  }
  await finishMigration(deps);
}

/**
 * Resolves once the target group is ready to receive keys. It first has to delete any keys that
 * earlier migrations have left behind in the same slots.
 */
async function awaitTarget(deps: MigrationDeps, migration: OutgoingMigration): Promise<void> {
  const target = deps.group(migration.target);
  await waitUntil(deps, { pollMs: retryMs }, async () => {
    deps.own.requireLeader();
    const state = await target.state();
    // This node may have been deposed, and its successor may already have ended this migration.
    if ((state.incoming(deps.source)?.number ?? 0) >= migration.number) throw undone();
    if (state.rows.has(removedRow)) throw failed("the target was removed from the cluster");
    // A new group admits no clients yet. If it got the last slots, no group would be left from
    // which it could copy the users.
    if (state.rows.has(setupRow))
      throw new StrongroomError("GROUP_SETUP_PENDING", `group ${migration.target}`);
    const changes = steps.receiveSlots(state, deps.source, migration);
    const isClean = !haveCommon(state.leftover, migration.slots);
    return isClean && target.change(changes);
  });
}

/** Rolls back a slot migration, unless the source group has already given up the slots. */
async function undo(own: GroupSide, number: number, problem: string): Promise<void> {
  for (;;) {
    const state = await own.state();
    const migration = state.outgoing;
    if (migration?.number !== number || migration.state !== "copying") return;
    await own.change(steps.undoMigration(state, migration, problem));
  }
}

/**
 * Finishes this group's last outgoing slot migration. If this group has already given up the slots,
 * the target group is told to take them, and otherwise the migration is rolled back. Retries until
 * the target group responds.
 * @throws NODE_NOT_LEADER, after which the next leader finishes the migration.
 */
export async function finishMigration(deps: MigrationDeps): Promise<void> {
  const { own, scheduler } = deps;
  for (;;) {
    const state = await own.state();
    const migration = state.outgoing;
    if (migration === null || migration.state === "ended") return;
    if (migration.state === "copying") await undo(own, migration.number, newLeader().message);
    else if (await isSettled(deps, migration))
      await own.change(steps.endMigration(state, migration));
    else await scheduler.delay(retryMs);
  }
}

/**
 * Tells the target group of a slot migration whether to take the slots or to discard their keys.
 * @returns true if the target group has recorded the outcome.
 */
async function isSettled(
  { group, source }: MigrationDeps,
  migration: OutgoingMigration,
): Promise<boolean> {
  try {
    const side = group(migration.target);
    const state = await side.state();
    const known = state.incoming(source);
    const number = known?.number ?? 0;
    if (number > migration.number) return true;
    if (number === migration.number && (known?.state === "taken" || known?.state === "dropped"))
      return true;
    // If the target group has since been recovered from older data, it lacks some of the copied
    // keys, and must not take the slots.
    const isComplete = known?.state === "complete" && number === migration.number;
    return await side.change(
      migration.state === "given" && isComplete
        ? steps.takeSlots(state, source, known)
        : steps.dropMigration(state, source, migration),
    );
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return false;
  }
}
