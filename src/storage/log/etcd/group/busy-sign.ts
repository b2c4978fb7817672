/**
 * Tells the other nodes that a node is computing, while its main thread cannot renew its liveness
 * record. This signal keeps the node alive in their view; it does not extend a leader's lease.
 * @module
 */
import type { EtcdTransaction } from "../client/requests.ts";

/**
 * This node's liveness record in etcd. It consists of plain values, so a thread can receive it.
 */
export interface OwnLiveness {
  readonly livenessKey: string;
  readonly syncedKey: string;
  readonly createRevision: number;
  /**
   * The etcd members, starting with the one that receives the renewals. There is no time to find
   * out that another one is down.
   */
  readonly endpoints: readonly string[];
}

/** Sends the busy signal from another thread. */
export interface BusySigner {
  /** Called after each renewal. */
  standFor(liveness: OwnLiveness): void;
  close(): void;
}

/**
 * Rewrites the `held` key without changing it, so a delayed duplicate of the signal is harmless.
 */
export function busySign({ livenessKey, syncedKey, createRevision }: OwnLiveness): EtcdTransaction {
  return {
    compare: [
      { key: Buffer.from(livenessKey), revision: "created", is: "equal", to: createRevision },
    ],
    success: [{ kind: "touch", key: Buffer.from(syncedKey) }],
  };
}
