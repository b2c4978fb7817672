/**
 * Tells the other nodes that a leader is computing, while its main thread cannot renew its liveness
 * record. The sign only delays their takeover. It does not extend the period in which the leader
 * may read.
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

/** Sends the sign from another thread. */
export interface BusySigner {
  /** @param liveness - Null while this node does not lead. */
  standFor(liveness: LeadingLiveness | null): void;
  close(): void;
}

/** Writes the `held` key again without a change, so a late copy of the sign does no harm. */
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
