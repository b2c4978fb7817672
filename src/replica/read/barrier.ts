/**
 * Decides when a read is linearizable. The node must be sure that it still leads, and a new leader
 * must have committed an entry of its own term, as in section 8 of the Raft paper.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { ReplicatedLog } from "../../storage/log/log.ts";
import type { StateView } from "../api/replica-state.ts";

/** A read waits no longer for a takeover than for a barrier in etcd. */
const takeoverMsMax = 5000;

interface BarrierDeps {
  readonly log: Pick<ReplicatedLog, "mayRead" | "barrier">;
  readonly state: StateView;
}

export const mayReadNow = ({ log, state }: BarrierDeps): boolean =>
  log.mayRead && !state.isTakingOver;

/**
 * Resolves when a read that has already arrived may run.
 * @throws if the log is closed or silent, or if this node is not the leader in the end.
 */
export function untilReadable(deps: BarrierDeps & { scheduler: Scheduler }): Promise<void> {
  const { log, state, scheduler } = deps;
  if (!state.isTakingOver) return log.barrier();
  return untilTakenOver(state, scheduler).then(() => (log.mayRead ? undefined : log.barrier()));
}

async function untilTakenOver(state: StateView, scheduler: Scheduler): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const unwatch = state.onChange(resolve);
  if (!state.isStopping) await withTimeout(scheduler, takeoverMsMax, promise);
  unwatch();
  state.requireLeader();
}
