/**
 * Changes the role of a replica. `api/replica-state.ts` defines the allowed transitions, and each
 * method here makes one of them together with its effect on the proposer:
 *
 * | Method                    | New writes of clients | Batches that have not been sent        |
 * |---------------------------|-----------------------|----------------------------------------|
 * | `follow`, `wait`, `leave` | are refused           | fail, after those that have been sent  |
 * | `takeOver`                | are accepted          | are held, except control entries       |
 * | `lead`                    | are accepted          | are proposed                           |
 * | `handOver`                | are refused           | are still proposed                     |
 *
 * A cluster member goes round in this cycle, and a single node leads from `serve` on:
 *
 * ```
 * following ──takeOver──► taking-over ──lead──► leading ──handOver──► handing-over
 *     ▲                        │                   │                        │
 *     └────────────────────────┴───── follow ──────┴────────────────────────┘
 * ```
 *
 * Invariants:
 *
 * 1. The state and the proposer change in the same synchronous step, so no write finds one of them
 *    in the old role and the other in the new one.
 * 2. A new leader proposes no write before its session is registered. Each term has a new session
 *    and therefore a new subkey, so it cannot repeat a nonce of an earlier term.
 * 3. A new leader ends the waits of the previous leader's blocked clients before any client's
 *    write. A push would otherwise give its element to a client that can no longer receive it.
 * 4. A new leader answers no read before it is registered either. See `read/barrier.ts`.
 * 5. A handover refuses only new writes, so it leaves no accepted write in doubt.
 *
 * Example: a node wins an election, and `takeOver` lets a client's SET into a held batch. The node
 * is deposed before its registration is applied, so `follow` is called instead of `lead`. The batch
 * has never been sent. It fails with CLUSTERDOWN once the outcome of the registration is known, and
 * the client can safely send its SET to the next leader.
 *
 * See docs/architecture.md#the-state-of-a-replica.
 * @module
 */

import { assert } from "../base/assert.ts";
import type { StrongroomError } from "../base/errors.ts";
import type { StateHolder } from "./api/replica-state.ts";
import { reportDrop } from "./dropped-entries.ts";
import type { ReplicaParts } from "./parts.ts";
import type { CommandBlocks } from "./shared/command-blocks.ts";

type RoleDeps = Pick<ReplicaParts, "node" | "machine" | "proposer" | "engine" | "entryGuard">;

export class Role {
  /** How often this replica has begun to propose writes as the leader. */
  timesLed = 0;
  private readonly state: StateHolder;
  private readonly deps: RoleDeps;
  private readonly blocks: CommandBlocks;

  constructor(state: StateHolder, deps: RoleDeps, blocks: CommandBlocks) {
    this.state = state;
    this.deps = deps;
    this.blocks = blocks;
  }

  /** Completes startup. A single node becomes the leader, and a cluster member a follower. */
  serve(): void {
    this.state.change({ kind: "serve" });
  }

  /** Refuses all writes, including those not yet proposed, because this node is not the leader. */
  follow(error: StrongroomError): void {
    this.refuse("follow", error);
  }

  /** Like `follow`, for a member that cannot join its group yet. */
  wait(reason: StrongroomError): void {
    this.refuse("wait", reason);
  }

  /** Like `follow`, for a running member whose data the log no longer continues. */
  leave(reason: StrongroomError): void {
    // Another node may have applied an entry that the log has lost, so no client gets an error.
    this.deps.proposer.abandon();
    this.refuse("leave", reason);
  }

  private refuse(kind: "follow" | "wait" | "leave", error: StrongroomError): void {
    this.state.change({ kind, error });
    this.deps.proposer.refuse(error);
    this.deps.proposer.hold(false);
  }

  /** Refuses new writes from clients, lets pending ones finish, and ends all waits. Idempotent. */
  handOver(error: StrongroomError): void {
    if (this.state.clientRefusal !== null) return;
    this.state.change({ kind: "hand-over", error });
    this.deps.engine.blocked.moveAll();
  }

  /**
   * Accepts writes, but holds them until `lead`. Only control entries are proposed in the meantime.
   * @returns the promise of `endOldWaits`, whose entry precedes all writes.
   */
  takeOver(): Promise<void> {
    const { proposer, engine } = this.deps;
    engine.nodeUsers?.useOwn();
    proposer.hold(true);
    proposer.refuse(null);
    const ended = this.endOldWaits();
    // If this fails, the next leader retries.
    engine.slots.claim(this.mayBeAlone).catch(() => {});
    // If this fails, the job `identity` retries, and reports the error.
    engine.identity.found().catch(() => {});
    this.state.change({ kind: "take-over" });
    return ended;
  }

  /** See `GroupSlots.claim`. */
  get mayBeAlone(): boolean {
    const { node, machine } = this.deps;
    return node.cluster?.groups?.own === 0 && machine.timeMs > 0;
  }

  /** Releases the held writes. Call once this node is registered as the leader. */
  lead(): void {
    assert(this.deps.entryGuard.omittedFrom === 0, "the leader's verdict is not in the log");
    this.state.change({ kind: "lead" });
    this.timesLed++;
    this.deps.proposer.hold(false);
  }

  /** Makes a replica that has replayed a backup the leader of its own log. It has no clients. */
  promote(): void {
    this.deps.proposer.refuse(null);
    this.state.change({ kind: "take-over" });
    this.lead();
  }

  /**
   * Unblocks clients that no longer exist: those of an earlier process or leader, or from before a
   * halt. Must be called before any client's write is proposed, because a push would otherwise give
   * its element to a client that can no longer receive it.
   * @throws StrongroomError if the log refuses the entry.
   */
  async endOldWaits(): Promise<void> {
    const { node, machine, engine } = this.deps;
    const old = machine.waiting.queue.all();
    if (old.length > 0) await engine.blocked.endOld(node.identity.fullNodeId, old);
  }

  /** See `reportDrop` in `dropped-entries.ts`. A new leader calls it once it is registered. */
  reportDrop(): Promise<void> {
    return reportDrop(this.deps.node, this.deps.entryGuard, this.blocks);
  }
}
