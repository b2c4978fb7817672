/**
 * Moves slots to another group while clients use them. The leader of the source drives the move.
 * Each step is a log entry of one of the groups (`keyspace/slots/steps.ts`), so after the death of
 * either leader the next leader of the source completes the move or undoes it.
 *
 * Hazards: a write during the copy must reach the target, so changed keys are copied again. The
 * last ones are copied while all clients of the source wait. The source gives the slots up only if
 * no key has changed since.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { difference, formatSlots, haveCommon } from "../../base/slots.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { MovedKey } from "../../state/commands/server/moved-keys.ts";
import {
  type IncomingMove,
  type OutgoingMove,
  removedRow,
  SlotState,
  type SlotTable,
} from "../../state/keyspace/slots/state.ts";
import * as steps from "../../state/keyspace/slots/steps.ts";
import type { SlotCopies } from "./copies.ts";
import type { GroupSide } from "./group-side.ts";

export interface MoveDeps {
  /** Number of the source, which this node leads. */
  readonly source: number;
  readonly own: GroupSide;
  readonly group: (number: number) => GroupSide;
  /** Begins to note changes of keys in these slots. */
  readonly watch: (slots: SlotTable) => SlotCopies;
  readonly unwatch: (copies: SlotCopies) => void;
  /** Lets all clients of this node wait until the returned function is called. */
  readonly hold: () => () => void;
  /** True while an erasure searches the keys. Its keys must not leave with their slots. */
  readonly isErasing: () => boolean;
  /** Resolves when this node would send clients to the new owner. */
  readonly isKnown: (move: OutgoingMove) => Promise<void>;
  readonly scheduler: Scheduler;
  readonly monotonicMs: () => number;
}

/** Clients wait only for about this many keys. */
const lastKeysMax = 200;
/** Time to copy changed keys again, until there are so few. */
const catchUpMsMax = 30_000;
/** Longest time that clients wait. */
const holdMsMax = 3000;
/** Pause between two parts, in which clients are served. */
const pauseMs = 1;
/** Pause before another attempt to reach the target. */
const retryMs = 100;

const tooFast = "the keys change too fast";
const failed = (why: string): StrongroomError => new StrongroomError("SLOTS_MOVE_FAILED", why);
const undone = (): StrongroomError => failed("another node has undone the move");
const newLeader = (): StrongroomError => failed("the leader of the group has changed");

/** One move, from its first step to its last. */
class Move {
  private readonly deps: MoveDeps;
  private readonly move: OutgoingMove;
  private readonly target: GroupSide;
  private readonly copies: SlotCopies;
  /** The row of the target while it accepts keys of this move. */
  private incoming: IncomingMove;
  /** True once the clients do not wait any more. */
  private isOver = false;

  constructor(deps: MoveDeps, move: OutgoingMove, copies: SlotCopies) {
    this.deps = deps;
    this.move = move;
    this.target = deps.group(move.target);
    this.copies = copies;
    const { number, slots } = move;
    this.incoming = { number, state: "receiving", slots, parts: 0 };
  }

  /** The state that the target has, unless another node has ended the move. */
  private get expected(): SlotState {
    const { name, to } = new SlotState(new Map()).setIncoming(this.deps.source, this.incoming);
    return new SlotState(new Map([[name, to]]));
  }

  async run(): Promise<void> {
    const { copies, deps } = this;
    await this.receive();
    for (let part = copies.next(); part !== null; part = copies.next()) {
      await this.send(part);
      await deps.scheduler.delay(pauseMs);
    }
    while (deps.isErasing()) {
      await this.send(copies.nextChanged());
      await deps.scheduler.delay(copies.changes > 0 ? pauseMs : retryMs);
    }
    const end = deps.monotonicMs() + catchUpMsMax;
    while (copies.changes > lastKeysMax && deps.monotonicMs() < end)
      await this.send(copies.nextChanged());
    await this.handOver();
  }

  /** The target first deletes keys that it has from earlier times. */
  private async receive(): Promise<void> {
    const { deps, move, target } = this;
    for (;;) {
      const state = await target.state();
      // The next leader of the source may have ended this move already.
      if ((state.incoming(deps.source)?.number ?? 0) >= move.number) throw undone();
      if (state.rows.has(removedRow)) throw failed("the target was removed from the cluster");
      const changes = steps.receiveSlots(state, deps.source, move);
      const isClean = !haveCommon(state.leftover, move.slots);
      if (isClean && (await target.change(changes))) return;
      await deps.scheduler.delay(retryMs);
    }
  }

  private async send(keys: readonly MovedKey[]): Promise<void> {
    if (this.copies.isFlushed) throw failed("all keys were deleted meanwhile");
    if (keys.length === 0) return;
    const next = { ...this.incoming, parts: this.incoming.parts + 1 };
    if (!(await this.target.write(this.expected.setIncoming(this.deps.source, next), keys)))
      throw failed("the keys at the target were deleted meanwhile");
    this.incoming = next;
  }

  private async handOver(): Promise<void> {
    const { deps, copies } = this;
    const end = deps.monotonicMs() + holdMsMax;
    const release = deps.hold();
    try {
      // A group that does not answer must not make the clients wait longer.
      const isReady = await withTimeout(deps.scheduler, holdMsMax, () => this.prepare(end));
      if (!isReady) throw failed(copies.changes > 0 ? tooFast : "a group does not answer in time");
      await this.give();
      await withTimeout(deps.scheduler, holdMsMax, this.taken());
    } finally {
      this.isOver = true;
      release();
    }
  }

  /** Makes both groups equal while clients wait. @returns false if it takes until `endMs`. */
  private async prepare(endMs: number): Promise<boolean> {
    const { deps, copies, move, target } = this;
    // The log then has every write that a client sent before.
    if (!(await deps.own.change(steps.confirmMove(await deps.own.state(), move)))) throw undone();
    for (;;) {
      if (this.isOver) return false;
      if (copies.changes === 0) copies.values.end();
      if (copies.changes === 0) break;
      await this.send(copies.nextChanged(holdMsMax));
    }
    await this.awaitExpiries(endMs);
    const { expected, incoming } = this;
    if (!(await target.change(steps.completeMove(expected, deps.source, incoming)))) throw undone();
    return true;
  }

  /** A copied key that has expired here must not return because the target's clock is behind. */
  private async awaitExpiries(endMs: number): Promise<void> {
    const { own, scheduler, monotonicMs } = this.deps;
    const nowMs = await own.nowMs();
    while (this.copies.values.firstExpiryMs <= nowMs) {
      const behindMs = nowMs - (await this.target.nowMs());
      if (behindMs <= 0) return;
      if (monotonicMs() + behindMs > endMs)
        throw failed(`the clock of group ${this.move.target} is ${behindMs} ms behind`);
      await scheduler.delay(behindMs);
    }
  }

  /** Another move may change the slots of this group at the same time. */
  private async give(): Promise<void> {
    const { deps, copies, move } = this;
    for (;;) {
      const state = await deps.own.state();
      if (state.outgoing?.number !== move.number || state.outgoing.state !== "copying")
        throw undone();
      // Nothing may run between this check and the proposal.
      if (copies.changes > 0 || copies.isFlushed) throw failed("a key has changed at the end");
      if (deps.isErasing()) throw failed("an erasure has begun at the end");
      if (await deps.own.change(steps.giveSlots(state, move))) return;
    }
  }

  /** Resolves when the target owns the slots, and this node can send clients there. */
  private async taken(): Promise<void> {
    const { deps } = this;
    const given = (await deps.own.state()).outgoing as OutgoingMove;
    while (!(await isSettled(deps, given))) await deps.scheduler.delay(pauseMs);
    await deps.isKnown(given);
  }
}

/**
 * Records a new move in the log.
 * @throws SLOTS_MOVE_RUNNING, SLOTS_NOT_OWNED, NODE_NOT_LEADER.
 */
export async function beginMove(
  { own }: MoveDeps,
  target: number,
  slots: SlotTable,
): Promise<OutgoingMove> {
  const state = await own.state();
  const { outgoing, owned } = state;
  if (outgoing !== null && outgoing.state !== "ended")
    throw new StrongroomError("SLOTS_MOVE_RUNNING", `to group ${outgoing.target}`);
  const missing = difference(slots, owned);
  if (missing.includes(1)) throw new StrongroomError("SLOTS_NOT_OWNED", formatSlots(missing));
  if (!(await own.change(steps.beginMove(state, target, slots))))
    throw new StrongroomError("SLOTS_MOVE_RUNNING");
  return (await own.state()).outgoing as OutgoingMove;
}

/**
 * Carries out a move that has begun. If it fails, the source keeps the slots and notes the reason.
 * @throws NODE_NOT_LEADER: the next leader completes the move or undoes it.
 */
export async function runMove(deps: MoveDeps, move: OutgoingMove): Promise<void> {
  const copies = deps.watch(move.slots);
  try {
    await new Move(deps, move, copies).run();
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    await undo(deps.own, move.number, error.message);
  } finally {
    deps.unwatch(copies);
  }
  await finishMove(deps);
}

/** Undoes a move, unless its slots were given away already. */
async function undo(own: GroupSide, number: number, problem: string): Promise<void> {
  for (;;) {
    const state = await own.state();
    const move = state.outgoing;
    if (move?.number !== number || move.state !== "copying") return;
    await own.change(steps.undoMove(state, move, problem));
  }
}

/**
 * Ends the last move of this group: undoes it, or lets the target take the slots that were given.
 * Tries until the target answers.
 * @throws NODE_NOT_LEADER: the next leader does it.
 */
export async function finishMove(deps: MoveDeps): Promise<void> {
  const { own, scheduler } = deps;
  for (;;) {
    const state = await own.state();
    const move = state.outgoing;
    if (move === null || move.state === "ended") return;
    if (move.state === "copying") await undo(own, move.number, newLeader().message);
    else if (await isSettled(deps, move)) await own.change(steps.endMove(state, move));
    else await scheduler.delay(retryMs);
  }
}

/** Tells the target the result. @returns whether the target has noted it. */
async function isSettled({ group, source }: MoveDeps, move: OutgoingMove): Promise<boolean> {
  try {
    const side = group(move.target);
    const state = await side.state();
    const known = state.incoming(source);
    const number = known?.number ?? 0;
    if (number > move.number) return true;
    if (number === move.number && (known?.state === "taken" || known?.state === "dropped"))
      return true;
    if (move.state === "undone") return await side.change(steps.dropMove(state, source, move));
    return known?.state === "complete" && number === move.number
      ? await side.change(steps.takeSlots(state, source, known))
      : false;
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return false;
  }
}
