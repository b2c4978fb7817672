/**
 * Tells the other nodes that a leader is computing, while its main thread cannot renew its liveness
 * record. This signal only delays their takeover; it does not extend the leader lease.
 * @module
 */
import type { EtcdTransaction } from "../client/requests.ts";

/**
 * The liveness record of a leader in etcd. It consists of plain values, so a thread can receive it.
 */
export interface LeadingLiveness {
  readonly livenessKey: string;
  readonly syncedKey: string;
  readonly createRevision: number;
}

/** Sends the busy signal from another thread. */
export interface BusySigner {
  /** @param liveness - Null while this node is not the leader. */
  standFor(liveness: LeadingLiveness | null): void;
  close(): void;
}

/**
 * Rewrites the `held` key without changing it, so a delayed duplicate of the signal is harmless.
 */
export function busySign({
  livenessKey,
  syncedKey,
  createRevision,
}: LeadingLiveness): EtcdTransaction {
  return {
    compare: [
      { key: Buffer.from(livenessKey), revision: "created", is: "equal", to: createRevision },
    ],
    success: [{ kind: "touch", key: Buffer.from(syncedKey) }],
  };
}
