/**
 * The read barrier for the ACL users, which every port passes before it trusts a login. See
 * docs/design/clients.md#logins.
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";

/**
 * How long to wait for the leader. `brief` is one attempt, for a caller that can continue without
 * an answer. `failover` is as long as any other command waits for a leader.
 */
export type LeaderWait = "brief" | "failover";

export interface UserBarrier {
  /** True if the users contain every acknowledged change. Check it again after each `await`. */
  readonly isCurrent: boolean;
  /**
   * Brings the users up to date. Never rejects.
   * @returns null if they contain every change that was acknowledged before the call. Otherwise
   *   CLUSTER_NO_LEADER, or NODE_HALTED on a single node.
   */
  pass(wait: LeaderWait): Promise<StrongroomError | null>;
}

/** For users that are not replicated. */
export const noUserBarrier: UserBarrier = { isCurrent: true, pass: async () => null };
