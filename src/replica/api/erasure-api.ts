/**
 * The erasure interface for the admin service, the metrics and the library. Only the request
 * contains key prefixes. Times are milliseconds since 1970, or 0 if there is none. See
 * docs/operations/erasure.md.
 * @module
 */
import type { Applied, RequestId } from "./key-api.ts";

interface EraseRequest {
  /**
   * Prefixes must not be empty. Without prefixes, the request only asks for a cycle and its
   * certificate.
   */
  readonly prefixes: readonly Uint8Array[];
  /** Start a cycle as soon as the keys are deleted. */
  readonly urgent: boolean;
  /** Start a cycle in the same way, and then delete all older backups. */
  readonly now: boolean;
}

/**
 * `deleting`: the leader is searching for the keys. `confirming`: it waits for the other groups,
 * and for a backup that lists the erasure. `deleted`: neither clients nor restores can see the
 * keys. `erasing`: a cycle removes them from the files. `expiring`: only backups have them.
 * `erased`: certified.
 */
export type ErasureState =
  "deleting" | "confirming" | "deleted" | "erasing" | "expiring" | "erased";

export interface ErasureInfo {
  readonly id: string;
  readonly state: ErasureState;
  readonly requestedMs: number;
  /** The number of prefixes, and the number of keys found in this group. */
  readonly prefixes: number;
  readonly keys: number;
  /** The number of its cycle and certificate, or 0 until the keys are deleted. */
  readonly cycle: number;
  /** The time at which its certificate is expected. Set while it is `expiring`. */
  readonly expectedMs: number;
  /** The reason why it cannot make progress, or empty if nothing is blocking it. */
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
  /** The value of `--erase-within` on this node; 0 if it is not set. */
  readonly deadlineMs: number;
  /**
   * All data that was deleted before this time has been erased. It is initially the creation time
   * of the first key.
   */
  readonly erasedBeforeMs: number;
  /** The scheduled start time of the next cycle. */
  readonly nextCycleMs: number;
  /**
   * The number and step of the most recently started cycle. Before the first cycle, they are 0 and
   * `done`.
   */
  readonly cycle: number;
  readonly step: CycleStep;
  /** Number of the last certificate. */
  readonly certificate: number;
  /** Erasures that have no certificate yet. */
  readonly open: number;
  /** The reason why the leader cannot continue; empty if it can. */
  readonly problem: string;
  /** True if a cycle or a certificate is taking longer than the deadline allows. */
  readonly late: boolean;
  /**
   * The KEKs that are still in use, although they can decrypt erased data in etcd's files. Empty on
   * a single node.
   */
  readonly keksToReplace: readonly string[];
}

export interface ErasureStatus extends ErasureSummary {
  readonly group: number;
  /**
   * The public key that verifies this group's certificates, as 64 hex digits. Empty without
   * encryption.
   */
  readonly publicKey: string;
  /** The public keys for certificates from before a rotation of the signing key, newest first. */
  readonly formerPublicKeys: readonly string[];
  /** The fraction of key names that the current search has scanned, from 0 to 1. */
  readonly searched: number;
  /** Bytes that the slowest node still has to copy in the step `rewrite`. */
  readonly bytesLeft: number;
  /** The places that the requested erasure's certificate, or else the last one, does not cover. */
  readonly unchecked: readonly string[];
  /** At most 1000 entries, oldest first. */
  readonly erasures: readonly ErasureInfo[];
}

/**
 * These calls are answered by the leader of the node's group. All may throw CLUSTER_NO_LEADER or
 * PEER_UNREACHABLE.
 */
export interface ErasureOperations {
  /**
   * Begins an erasure in all groups. The id of the request is the id of the erasure.
   * @throws ERASE_REFUSED, ADMIN_REQUEST_ID_REUSED.
   */
  erase(request: RequestId, what: EraseRequest): Promise<Applied>;
  /** @param id - List only this erasure, or all if it is empty. */
  status(id: string): Promise<ErasureStatus>;
  /**
   * This group's signed part of a certificate, as JSON.
   * @param id - An erasure id, a cycle number, or `latest`.
   * @throws ERASE_UNKNOWN, ERASE_NOT_CERTIFIED.
   */
  statement(id: string): Promise<string>;
}
