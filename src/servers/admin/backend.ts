/**
 * The methods of a node that the admin service uses.
 * @module
 */

import type { VerifyProgress } from "../../key-management/verify-node.ts";
import type { StrongroomNode } from "../../node/serving-node.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import type { ErasureOperations } from "../../replica/api/erasure-api.ts";
import type { KeyOperations } from "../../replica/api/key-api.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import type { NodeMetrics } from "../../replica/metrics.ts";

export interface AdminBackend {
  readonly keys: KeyOperations;
  readonly erasure: ErasureOperations;
  status(): NodeStatus | Promise<NodeStatus>;
  /** Flushes all applied changes to the store. */
  checkpoint(): Promise<unknown>;
  /**
   * Decrypts all data while the node is serving. The last progress report has the phase `done`.
   * @param bytesPerSecond - If 0, the node's default is used.
   */
  verify(bytesPerSecond: number): AsyncIterable<VerifyProgress>;
  openBackup: StrongroomNode["openBackup"];
  reportBackupCorruption: StrongroomNode["reportBackupCorruption"];
  acknowledgeAlarm: StrongroomNode["acknowledgeAlarm"];
  readPastKeys: StrongroomNode["readPastKeys"];
  /** The values from which metrics are computed. */
  metrics(): NodeMetrics;
  /** Null if the node is not a member of a cluster. */
  readonly cluster: ClusterMembership | null;
  readonly engine: Pick<
    Engine,
    "shutdown" | "users" | "userBarrier" | "attach" | "read" | "known" | "hasCaughtUp"
  >;
}
