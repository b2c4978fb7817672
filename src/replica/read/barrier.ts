/**
 * Decides when a read is linearizable. The node must be sure that it still leads, and a new leader
 * must have committed an entry of its own term, as in section 8 of the Raft paper.
 * @module
 */
import type { ReplicatedLog } from "../../storage/log/log.ts";
import type { StateView } from "../api/replica-state.ts";

interface BarrierDeps {
  readonly log: Pick<ReplicatedLog, "mayRead" | "barrier">;
  readonly state: StateView;
}

export const mayReadNow = ({ log, state }: BarrierDeps): boolean =>
  log.mayRead && !state.isTakingOver;

/**
 * Resolves when a read that has already arrived may run.
 * @throws if the log is closed, or if another node is the leader.
 */
export function untilReadable({ log, state }: BarrierDeps): Promise<void> {
  if (!state.isTakingOver) return log.barrier();
  return state.untilTakenOver().then(() => (log.mayRead ? undefined : log.barrier()));
}
