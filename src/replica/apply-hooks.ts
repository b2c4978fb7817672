/**
 * Connects the apply loop with the rest of the replica. It paces a replay, applies backpressure to
 * the entries of other nodes, and reports a halt to clients and operators.
 * @module
 */

import type { StrongroomError } from "../base/errors.ts";
import { refusalText } from "./api/refusal-text.ts";
import type { ApplyObserver } from "./apply/apply-loop.ts";
import { fetchForEntry } from "./apply/entry-fetch.ts";
import { ReplayPacing } from "./apply/pacing.ts";
import type { Maintenance } from "./maintenance.ts";
import type { ReplicaParts } from "./parts.ts";
import { reportCorruption } from "./scrubber.ts";

type HookedReplica = ReplicaParts & { readonly maintenance: Maintenance };

export class ApplyHooks implements ApplyObserver {
  private readonly replica: HookedReplica;
  private readonly pacing: ReplayPacing;
  private readonly listeners = new Set<() => void>();

  constructor(replica: HookedReplica) {
    this.replica = replica;
    this.pacing = new ReplayPacing(replica.node);
  }

  /** See `Replica.afterEntry`. */
  afterEntry(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  /** Start a flush first if one is due, because it may relieve the backpressure. */
  applied(): void {
    if (this.listeners.size > 0) for (const listener of this.listeners) listener();
    this.replica.engine.nodeUsers?.progressed();
    this.replica.maintenance.keepUp();
    this.replica.engine.progressed();
  }

  next(index: number): Promise<void> {
    const { state, clusterRole, node, log } = this.replica;
    const { isStarting } = state;
    // A member follows the log before it has joined, and can get stuck in an entry at that stage.
    if (isStarting || index <= clusterRole.joinsAt) node.replaying(index, log.last);
    return this.pacing.before(isStarting);
  }

  get heldEntry(): number {
    const { state, node } = this.replica;
    return state.isStarting ? node.skipping.index : 0;
  }

  get fetch(): ((payload: Buffer) => Promise<void>) | null {
    const { store, engine } = this.replica;
    return store.isCold
      ? (payload) => fetchForEntry(store.fetcher, engine.cold.named, payload)
      : null;
  }

  entryFailed(): void {
    for (const observer of this.replica.node.observers.all) observer.entryFailed?.();
  }

  reread(detail: string): void {
    this.replica.node.alarm("log-entry-corrupted", detail);
  }

  diskFull(): void {
    this.replica.space.full();
  }

  /** Other nodes' entries also wait for the flusher, because their changes use memory too. */
  room(): Promise<void> | null {
    return this.mustWait ? this.untilRoom() : null;
  }

  private get mustWait(): boolean {
    const { state, flusher, storageKeys } = this.replica;
    if (!state.isServing || !flusher.backpressure) return false;
    return storageKeys.mayWrite || this.awaitsRegistration;
  }

  /** Without a leader, or with an old key, this node must read further before it can register. */
  private get awaitsRegistration(): boolean {
    const { cluster, clusterRole, isBehindKeyring } = this.replica;
    const leader = cluster?.leader ?? null;
    const isOther = leader?.alive === true && leader.incarnation !== cluster?.self.incarnation;
    return isOther && !clusterRole.knowsOldKey && !isBehindKeyring;
  }

  private async untilRoom(): Promise<void> {
    const { state, flusher, node } = this.replica;
    while (this.mustWait && state.isRunning) {
      // The node may have been registered in the meantime.
      flusher.tick();
      await node.scheduler.delay(1);
    }
  }

  halted(error: StrongroomError): void {
    const { applier, node, state, entryGuard, proposer, engine } = this.replica;
    const { haltedAt, haltReason } = applier;
    const detail = haltedAt === 0 ? haltReason : `entry ${haltedAt}: ${error.explain()}`;
    if (error.code === "NODE_LEFT_BEHIND") node.alarm("left-behind", error, detail);
    else if (error.code === "NODE_RESYNC_NEEDED") node.alarm("resync", error, detail);
    else if (error.code === "STORE_TAIL_CHANGED" && node.cluster !== null)
      reportCorruption(node, error);
    else if (error.code !== "NODE_STOPPING" && error !== state.waitReason)
      node.alarm("halted", error, detail);
    if (entryGuard.remedy === "restart") this.restartProcess();
    proposer.refuse(error);
    engine.blocked.fail(refusalText(error));
    engine.progressed();
  }

  /**
   * Terminates the process, so that the next start drops the failed entry. When running as a
   * library, the node stays halted instead.
   */
  private restartProcess(): void {
    const { node, log } = this.replica;
    const kill = (): void => node.watchdog?.kill();
    // With `everysec`, acknowledged entries may not be on the disk yet.
    if (log.untilDurable === undefined) kill();
    else log.untilDurable().then(kill, kill);
  }
}
