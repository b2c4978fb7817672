/**
 * Erasure, as the admin service, the metrics and the library see it. Nothing here names a prefix,
 * except the request. Times are milliseconds since 1970, and 0 if there is none.
 * docs/operations/erasure.md.
 * @module
 */
import type { Applied, RequestId } from "./key-api.ts";

export interface EraseRequest {
  /** None is empty. Without prefixes, the request only asks for a cycle and its certificate. */
  readonly prefixes: readonly Uint8Array[];
  /** Begin a cycle as soon as the keys are deleted. */
  readonly urgent: boolean;
  /** The same, and then delete all older backups. */
  readonly now: boolean;
}

/**
 * `deleting`: the leader searches the keys. `confirming`: it waits for the other groups, and for a
 * backup that lists the erasure. `deleted`: no client and no restore gets the keys. `erasing`: a
 * cycle removes them from the files. `expiring`: only backups have them. `erased`: certified.
 */
export type ErasureState =
  | "deleting"
  | "confirming"
  | "deleted"
  | "erasing"
  | "expiring"
  | "erased";

export interface ErasureInfo {
  readonly id: string;
  readonly state: ErasureState;
  readonly requestedMs: number;
  /** Numbers of prefixes, and of keys that were found in this group. */
  readonly prefixes: number;
  readonly keys: number;
  /** Number of its cycle and its certificate; 0 until it is deleted. */
  readonly cycle: number;
  /** The expected time of its certificate, while it is `expiring`. */
  readonly expectedMs: number;
  /** The reason why it cannot leave its state; else "". */
  readonly problem: string;
}

/** In order. */
export const cycleSteps = [
  "prepare",
  "flush",
  "rotate",
  "rewrite",
  "retire",
  "backup",
  "done",
] as const;
export type CycleStep = (typeof cycleSteps)[number];

/** The state of one group, for metrics. */
export interface ErasureSummary {
  /** The value of `--erase-within` on this node; 0: none. */
  readonly deadlineMs: number;
  /** All data that was deleted before this time is erased. At first, the time of the first key. */
  readonly erasedBeforeMs: number;
  /** The time at which the schedule begins the next cycle. */
  readonly nextCycleMs: number;
  /** Number and step of the last cycle that has begun; 0 and `done` before the first one. */
  readonly cycle: number;
  readonly step: CycleStep;
  /** Number of the last certificate. */
  readonly certificate: number;
  /** Erasures without a certificate. */
  readonly open: number;
  /** The reason why the leader cannot continue; else "". */
  readonly problem: string;
  /** True if a cycle or a certificate takes longer than the deadline allows for. */
  readonly late: boolean;
}

export interface ErasureStatus extends ErasureSummary {
  readonly group: number;
  /** Verifies the certificates of this group: 64 hex digits. Empty without encryption. */
  readonly publicKey: string;
  /** Verify the stored certificates from before a rotation of the signing key. Newest first. */
  readonly formerPublicKeys: readonly string[];
  /** The part of the key names that the present search has read, from 0 to 1. */
  readonly searched: number;
  /** Bytes that the slowest node still has to copy in the step `rewrite`. */
  readonly bytesLeft: number;
  /** The newest last; at most 1000. */
  readonly erasures: readonly ErasureInfo[];
}

/** The leader of the node's group answers. All throw CLUSTER_NO_LEADER, PEER_UNREACHABLE. */
export interface ErasureOperations {
  /**
   * Begins an erasure in all groups. The id of the request is the id of the erasure.
   * @throws ERASE_REFUSED, ADMIN_REQUEST_ID_REUSED.
   */
  erase(request: RequestId, what: EraseRequest): Promise<Applied>;
  /** @param id - List only this erasure; "": all. */
  status(id: string): Promise<ErasureStatus>;
  /**
   * This group's signed part of a certificate, as JSON.
   * @param id - That of an erasure, the number of a cycle, or `latest`.
   * @throws ERASE_UNKNOWN, ERASE_NOT_CERTIFIED.
   */
  statement(id: string): Promise<string>;
}
