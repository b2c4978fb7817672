/**
 * Ensures that only one node of a group at a time replaces its store with a snapshot (a copy of
 * another node's store). The node must first get a permission, called the *turn*, from the node
 * that will send the snapshot.
 *
 * Hazard: the receiver deletes its store before the snapshot arrives, so two simultaneous transfers
 * would leave a group of three with a single copy of its data. A sender therefore refuses the turn
 * in two cases:
 * - Another running node says that it holds the turn or has no store. The sender asks the nodes
 *   each time, so this works even if the sender has restarted, or if another sender granted the
 *   turn.
 * - The node to which the sender last granted the turn is down, but has been so for less than a
 *   minute, and may restart to finish its copy.
 *
 * A node without a store needs no turn, and a node that is waiting for the turn blocks nobody, so
 * there can be no deadlock. See docs/design/storage.md#corruption.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import { TurnQueue } from "../../../base/turn-queue.ts";
import { folders } from "../../../replica/files/data-directory.ts";
import type { NodeSystem } from "../../../replica/node-context.ts";
import { definePeerCall } from "../../../replica/peers/peer-call.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { Member } from "../../../storage/log/cluster-log.ts";
import { receivedName } from "./files.ts";

/**
 * If a node goes down while replacing its store, the other nodes wait this long for it to return
 * before one of them may replace its own.
 */
const downMsMax = 60_000;

/**
 * Whether a node has the turn, which is the exclusive permission to replace its store. `asking`
 * means that it has requested the turn, and the sending node may already have granted it.
 */
type TurnState = "idle" | "asking" | "holding" | "no-store";

interface TurnRequest {
  readonly nodeId: string;
  /**
   * `take` requests the permission to replace the store, and `return` gives it back. `check` fails
   * whenever `take` would, but grants nothing. `measure` only asks for the size of the sender's
   * store.
   */
  readonly step: "measure" | "check" | "take" | "return";
}

interface TurnContext {
  readonly turns: StoreTurns;
  readonly replica: Replica;
}

const stateCall = definePeerCall(
  "store-turn-state",
  { idempotent: true, timeoutMs: 3000 },
  async ({ turns }: TurnContext): Promise<TurnState> => turns.state,
);

/** Asks the node that would send its store for permission to copy it. Returns the store's size. */
const turnCall = definePeerCall(
  "store-turn",
  { idempotent: true, timeoutMs: 10_000 },
  async ({ turns, replica }: TurnContext, request: TurnRequest): Promise<number> => {
    if (request.step !== "measure") await turns.answer(replica, request);
    return bytesIn(replica.node, folders.store);
  },
);

export const turnCalls = [stateCall, turnCall];

function bytesIn({ disk, options }: NodeSystem, folder: string): number {
  const path = `${options.dataDir}/${folder}`;
  const sizes = disk.list(path).map((name) => disk.status(`${path}/${name}`)?.bytes ?? 0);
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}

function noAnswer(error: unknown): null {
  if (!isStrongroomError(error)) throw error;
  return null;
}

/**
 * Manages the turn, which permits one node at a time to replace its store. This object requests the
 * turn for this node and grants it to others, and is kept when the node reopens its store.
 */
export class StoreTurns {
  state: TurnState = "idle";
  private readonly system: NodeSystem;
  /** The node that this node has asked for permission to replace its store, and this node's id. */
  private taken: { readonly sender: Member; readonly nodeId: string } | null = null;
  /** The node to which this node has granted the turn, and since when it has been down. */
  private holder: { readonly nodeId: string; downSinceMs: number | null } | null = null;
  private readonly requests = new TurnQueue();

  constructor(system: NodeSystem) {
    this.system = system;
  }

  /**
   * Asks `sender` whether this node could replace its store now, and checks that the sender's store
   * would fit on this node's disk.
   * @throws STORE_REPAIR_QUEUED, STORE_REPAIR_SPACE, and the errors of the call.
   */
  async check(sender: Member, nodeId: string, step: TurnRequest["step"] = "check"): Promise<void> {
    const { peers, disk, options } = this.system;
    const bytes = await peers.atNode(sender, turnCall, { nodeId, step });
    // Count the space that replacing the store will free. The files from an earlier transfer may be
    // hard links into the store, so take the larger of the two directories instead of their sum.
    const own = [folders.store, `${folders.snapshot}/${receivedName}`];
    const ownBytes = Math.max(...own.map((folder) => bytesIn(this.system, folder)));
    const lacking = bytes - ownBytes - disk.freeBytes(options.dataDir);
    if (lacking <= 0) return;
    const detail = `a copy needs ${Math.ceil(lacking / 2 ** 20)} MiB more`;
    throw new StrongroomError("STORE_REPAIR_SPACE", detail);
  }

  /**
   * Checks which senders' stores would fit on this node's disk, for a node that may replace its
   * store without permission. Without this check, a copy that is too large would fill the disk
   * again and again.
   * @returns the senders whose store may fit, or STORE_REPAIR_SPACE if all are too large.
   */
  async fitting(senders: readonly Member[], nodeId: string): Promise<Member[] | StrongroomError> {
    const refusals = await Promise.all(
      senders.map((sender) =>
        this.check(sender, nodeId, "measure").then(
          () => null,
          (error) => (isStrongroomError(error, "STORE_REPAIR_SPACE") ? error : noAnswer(error)),
        ),
      ),
    );
    const fit = senders.filter((_, n) => refusals[n] === null);
    return fit.length > 0 ? fit : (refusals[0] ?? []);
  }

  /**
   * Gets the exclusive permission to replace this node's store, which lasts until `end` is called.
   * @throws the errors of `check`.
   */
  async take(sender: Member, nodeId: string): Promise<void> {
    this.state = "asking";
    this.taken = { sender, nodeId };
    try {
      await this.check(sender, nodeId, "take");
      this.state = "holding";
    } catch (error) {
      this.end();
      throw error;
    }
  }

  /** Gives back the permission to replace the store. Call this once the store is usable again. */
  end(): void {
    const { taken } = this;
    this.state = "idle";
    this.taken = null;
    if (taken === null) return;
    const request = { nodeId: taken.nodeId, step: "return" } as const;
    // This call may be lost without harm: when another node asks the sender for permission, the
    // sender asks this node, and learns that it has finished.
    void this.system.peers.atNode(taken.sender, turnCall, request).catch(noAnswer);
  }

  /**
   * Handles another node's request for permission to replace its store with a copy of this node's.
   * @throws STORE_REPAIR_QUEUED.
   */
  answer(replica: Replica, { nodeId, step }: TurnRequest): Promise<void> {
    return this.requests.run(async () => {
      if (this.holder?.nodeId === nodeId) this.holder = null;
      if (step === "return") return;
      const others = (replica.cluster?.members ?? []).filter(
        (one) => one.alive && one.nodeId !== nodeId && one.nodeId !== replica.node.identity.id,
      );
      await this.requireFree(others);
      this.holder = step === "take" ? { nodeId, downSinceMs: null } : null;
    });
  }

  private async requireFree(running: readonly Member[]): Promise<void> {
    const { peers, clock } = this.system;
    const { holder } = this;
    const queued = (detail: string) => new StrongroomError("STORE_REPAIR_QUEUED", detail);
    const states = await Promise.all(
      running.map((member) => peers.atNode(member, stateCall).catch(noAnswer)),
    );
    const ofHolder = states.filter((_, n) => running[n].nodeId === holder?.nodeId);
    if (holder !== null && !ofHolder.includes("idle")) {
      const nowMs = clock.monotonicMs();
      holder.downSinceMs = ofHolder.length > 0 ? null : (holder.downSinceMs ?? nowMs);
      if (holder.downSinceMs === null) throw queued(`node ${holder.nodeId} goes first`);
      if (nowMs - holder.downSinceMs < downMsMax)
        throw queued(`node ${holder.nodeId} has stopped during its copy, and may restart`);
    }
    const busy = running.find((_, n) => states[n] === "holding" || states[n] === "no-store");
    if (busy !== undefined) throw queued(`node ${busy.nodeId} goes first`);
  }
}
