/**
 * The parts of a node that all its groups share: the system's resources, the KEKs, the keyring file
 * and the settings. The node opens them before its groups, and closes them after its groups.
 * @module
 */

import type { Audit } from "../audit/event.ts";
import type { Alarm } from "../base/alarm.ts";
import type { StrongroomError } from "../base/errors.ts";
import type { Build } from "../base/feature-level.ts";
import type { Clock, Disk, Random, Scheduler, Volumes, Watchdog } from "../base/ports.ts";
import type { TurnQueue } from "../base/turn-queue.ts";
import type { KeyringFileKeeper } from "../control/keeper.ts";
import type { MacSource } from "../control/macs.ts";
import type { NodeIdentity } from "../control/planning.ts";
import type { KnownPosition } from "../control/positions.ts";
import type { KekSet } from "../crypto/kek/kek-set.ts";
import type { Keystore } from "../crypto/keystore.ts";
import type { Primitives } from "../platform/crypto/primitives.ts";
import type { ObjectStore } from "../platform/objects/objects.ts";
import type { EntriesNative } from "../state/keyspace/resident/ports.ts";
import type { ScriptRuntime } from "../state/lua/runtime.ts";
import type { Activity } from "./api/activity.ts";
import type { NodeOptions } from "./api/api.ts";
import type { Observers } from "./api/observers.ts";
import type { ClusterParts, NodeTrust } from "./api/peer-api.ts";
import type { ProgressFile } from "./apply/progress-file.ts";
import type { AlarmCounts } from "./counters/alarms.ts";
import type { CommandProbe } from "./counters/latency-probe.ts";
import type { ActivityFile } from "./files/activity-file.ts";
import type { ScrubFile } from "./files/scrub-file.ts";
import type { Peers } from "./peers/peers.ts";
import type { NodeSettings } from "./settings.ts";

/** System resources, and callbacks into the host program. */
export interface NodeSystem {
  readonly options: NodeOptions;
  readonly build: Build;
  /** The program version, or empty if it is unknown. */
  readonly version: string;
  /** The name of this machine. */
  readonly host: string;
  /** Measured on the monotonic clock. */
  readonly startedMs: number;
  /** For the data and state directories only. */
  readonly disk: Disk;
  readonly volumes: Volumes;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly primitives: Primitives;
  /** The addon's bulk cache operations, or null if the addon is not loaded. */
  readonly nativeEntries: EntriesNative | null;
  readonly settings: NodeSettings;
  /** The memory that is set aside for a member of etcd on this machine. */
  readonly etcdBytes: number;
  /** The Lua interpreter. */
  readonly scripts: ScriptRuntime;
  /** The front ends. */
  readonly observers: Observers;
  /** Selects the commands that are timed. */
  readonly probe: CommandProbe;
  /** Reports a problem to the operator. The message contains no keys and no user data. */
  readonly alarm: Alarm;
  /** Counts the calls to `alarm`. */
  readonly alarmCounts: AlarmCounts;
  readonly audit: Audit;
  /** Null for a node with an embedded log. */
  readonly cluster: ClusterParts | null;
  /** Sends calls to other nodes or to this one. It is available even without a cluster. */
  readonly peers: Peers;
  /** The backup destination, or null if none is configured. */
  readonly destination: ObjectStore | null;
  /** True once the node has been asked to stop, even during startup. */
  readonly stopping: () => boolean;
  /** True if the node checks its KEKs periodically. */
  readonly checksKeks: boolean;
  /** The index given by `--skip-entry`, until that entry has been skipped. Otherwise it is 0. */
  readonly skipping: { readonly index: number; clear(): void };
  /** Records the node's position in the log for the next start. */
  readonly progress: ProgressFile;
  readonly activity: Activity;
  /** Records `activity` for the next start, and has the crashes of earlier processes. */
  readonly activityFile: ActivityFile;
  readonly scrubFile: ScrubFile;
  /** Null if the node must not terminate the process. */
  readonly watchdog: Watchdog | null;
  /** Called often while a large index is loaded, with the bytes of the store that it covers. */
  readonly loading: (done: number, total: number) => void;
  /** Called during startup, before each log entry is applied. */
  readonly replaying: (index: number, last: number) => void;
  /** Called with the bytes of a snapshot that have arrived. `total` is 0 if it is unknown. */
  readonly copying: (done: number, total: number) => void;
  /** Called when a client sends SHUTDOWN. */
  readonly shutdown: () => Promise<void>;
  /**
   * Called when no KEK has been able to unwrap the keys for too long, or when the node's group
   * has been removed. The host then closes the node.
   */
  readonly revoked: (error: StrongroomError) => void;
  /** See `Replica.crashed`. Null if such an error ends the process. */
  readonly crashed: ((error: StrongroomError) => void) | null;
}

export interface NodeContext extends NodeSystem {
  readonly identity: NodeIdentity;
  readonly kekSet: KekSet;
  readonly keystore: Keystore;
  readonly macs: MacSource;
  /** Owns the keyring file. */
  readonly keeper: KeyringFileKeeper;
  /** Null for a node with an embedded log. */
  readonly trust: NodeTrust | null;
  /** Runs key operations one at a time, so that each sees the result of the previous one. */
  readonly keyTurns: TurnQueue;
  /**
   * Makes later starts refuse data that lacks this entry, which must already be durable. Absent in
   * a cluster and during a restore.
   */
  readonly notePosition?: ((position: KnownPosition) => Promise<void>) | undefined;
}
