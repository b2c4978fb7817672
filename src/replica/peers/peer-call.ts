/**
 * Defines a call between nodes. `peers.ts` sends and answers such calls, and
 * docs/development/recipes.md explains how to add one.
 * @module
 */

interface PeerCallProperties {
  /**
   * True if running the handler twice has the same effect and result as running it once. Only such
   * a call is retried after an unknown outcome.
   */
  readonly idempotent: boolean;
  /** How long the caller waits for another node's reply. Default: one minute. */
  readonly timeoutMs?: number;
}

/**
 * Runs on the called node. The request and the result must consist of JSON values and Buffers. The
 * sender is an authenticated node of any group, but the types of its request are not checked.
 * @param context - The object that was registered with `Peers.serve`.
 * @param signal - Aborted when the caller has received the reply or has given up.
 * @throws StrongroomError, whose code and detail reach the caller. A remote caller sees any other
 *   error as ADMIN_INTERNAL.
 */
type PeerHandler<Context, Request, Result> = (
  context: Context,
  request: Request,
  signal: AbortSignal,
) => Promise<Result>;

export interface PeerCall<Context, Request, Result> extends Required<PeerCallProperties> {
  readonly name: string;
  readonly run: PeerHandler<Context, Request, Result>;
}

/** Long enough to cover one flush of the store. */
const callMsMax = 60_000;
/** For calls that may read or copy large parts of the store. */
export const longCallMsMax = 600_000;

/** @param name - Identifies the call on the wire, so it must be unique and must never change. */
export function definePeerCall<Context, Request, Result>(
  name: string,
  { idempotent, timeoutMs = callMsMax }: PeerCallProperties,
  run: PeerHandler<Context, Request, Result>,
): PeerCall<Context, Request, Result> {
  return { name, idempotent, timeoutMs, run };
}
