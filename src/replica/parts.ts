/**
 * The parts of a replica. Code that needs only some of them names those with `Pick`, instead of
 * depending on the class `Replica`.
 * @module
 */

import type { ControlState } from "../control/state.ts";
import type { PhysicalKeys } from "../crypto/physical-keys.ts";
import type { SealedPlace } from "../formats/sealed/place.ts";
import type { Databases } from "../state/keyspace/databases.ts";
import type { StateMachine } from "../state/machine/machine.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";
import type { GroupLog } from "../storage/log/group-log.ts";
import type { SegmentStore } from "../storage/store/segments/store.ts";
import type { GroupBackup } from "./api/backup-api.ts";
import type { ClusterRole } from "./api/cluster-role.ts";
import type { StateView } from "./api/replica-state.ts";
import type { ApplyLoop } from "./apply/apply-loop.ts";
import type { ControlExecutor } from "./apply/control-executor.ts";
import type { EntryGuard } from "./apply/entry-guard.ts";
import type { GroupEngine } from "./engine.ts";
import type { DiskSpace } from "./flush/disk-space.ts";
import type { Flusher } from "./flush/flusher.ts";
import type { PageReclaimer } from "./flush/page-reclaimer.ts";
import type { IndexBudget } from "./index-budget.ts";
import type { ReplicaJobs } from "./jobs.ts";
import type { RequestLog } from "./keystate/request-log.ts";
import type { RewriteJobs } from "./keystate/rewrites.ts";
import type { StorageKeyProvider } from "./keystate/storage-keys.ts";
import type { NodeContext } from "./node-context.ts";
import type { ClockGuard } from "./propose/clock-guard.ts";
import type { LogSession } from "./propose/log-session.ts";
import type { Proposer } from "./propose/proposer.ts";
import type { ErasureRows } from "./shared/erasure-rows.ts";

export interface ReplicaParts {
  /** The components that belong to the node rather than to the group. */
  readonly node: NodeContext;
  readonly state: StateView;
  readonly jobs: ReplicaJobs;
  /** See `Replica.crashed`. */
  readonly crashed: (error: unknown) => void;
  readonly clusterRole: ClusterRole;
  /** Null without `--backup`, and until the node starts serving. */
  readonly backup: GroupBackup | null;
  readonly place: SealedPlace;
  /** The replicated keyring and writer registry. */
  readonly control: ControlState;
  readonly session: LogSession;
  readonly storageKeys: StorageKeyProvider;
  readonly keys: PhysicalKeys;
  readonly store: SegmentStore;
  readonly log: GroupLog;
  /** The log that several nodes share, or null for an embedded log. */
  readonly cluster: ClusterLog | null;
  readonly databases: Databases;
  readonly executor: ControlExecutor;
  readonly machine: StateMachine;
  readonly flusher: Flusher;
  readonly space: DiskSpace;
  readonly indexBudget: IndexBudget;
  readonly applier: ApplyLoop;
  readonly entryGuard: EntryGuard;
  readonly proposer: Proposer;
  readonly engine: GroupEngine;
  readonly rewrites: RewriteJobs;
  readonly requests: RequestLog;
  readonly reclaimer: PageReclaimer;
  readonly erasures: ErasureRows;
  /** The clock for new entries. */
  readonly clockGuard: ClockGuard;
  /** True if the group uses queues. */
  readonly hasQueues: boolean;
  /** The reason why a write would currently be refused, or null if none is known. */
  readonly writeRefusal: Error | null;
  /**
   * True while the node has keys from a later entry than it has applied. Only that entry
   * authenticates the history before it, so the node must not become the leader or write to its
   * store.
   */
  readonly isBehindKeyring: boolean;
  /** See `Replica.noteDurable`. */
  noteDurable(index: number): Promise<void>;
}
