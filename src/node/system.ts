/**
 * Assembles the resources of a node, or of a replica that a restore opens without serving it.
 * @module
 */

import { hostname } from "node:os";
import { type Audit, noAudit } from "../audit/event.ts";
import { openDestination } from "../backup/write/start.ts";
import type { AlarmListener } from "../base/alarm.ts";
import type { StrongroomError } from "../base/errors.ts";
import { type Build, thisBuild } from "../base/feature-level.ts";
import type { Clock, Disk, Random, Scheduler, Volumes, Watchdog } from "../base/ports.ts";
import type { OpenKek } from "../crypto/kek/kek-set.ts";
import { loadPrimitives, type Primitives } from "../platform/crypto/primitives.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { nativeEntries } from "../platform/native/entries.ts";
import type { ObjectStore } from "../platform/objects/objects.ts";
import { systemClock } from "../platform/process/clock.ts";
import { memoryBytes } from "../platform/process/memory.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { systemVolumes } from "../platform/volumes/volumes.ts";
import { Activity } from "../replica/api/activity.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { Observers } from "../replica/api/observers.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import { ProgressFile } from "../replica/apply/progress-file.ts";
import { AlarmCounts } from "../replica/counters/alarms.ts";
import { CommandProbe } from "../replica/counters/latency-probe.ts";
import { ActivityFile } from "../replica/files/activity-file.ts";
import { ScrubFile } from "../replica/files/scrub-file.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import { Peers } from "../replica/peers/peers.ts";
import { NodeClock } from "../replica/propose/node-clock.ts";
import { openScripts } from "../replica/scripts.ts";
import { NodeSettings } from "../replica/settings.ts";
import type { EntriesNative } from "../state/keyspace/resident/ports.ts";

/** Overrides for system resources, used by tests and host programs. */
export interface NodeDeps {
  /** Overrides the supported feature levels in order to simulate another version. */
  readonly build?: Build;
  /** The program version, which is recorded in each base backup. */
  readonly version?: string;
  /** The host name, which is recorded in the backup. */
  readonly host?: string;
  /** Overrides the destination given by `backup`. */
  readonly destination?: ObjectStore;
  /** A new database waits for a destination that does not answer. By default, its start fails. */
  readonly awaitsDestination?: boolean;
  readonly clock?: Clock;
  readonly disk?: Disk;
  readonly volumes?: Volumes;
  readonly random?: Random;
  readonly scheduler?: Scheduler;
  readonly primitives?: Primitives;
  /** If null, the node runs every command in TypeScript, even if the addon is loaded. */
  readonly nativeEntries?: EntriesNative | null;
  /** Makes the node a member of a cluster. Without it, the node has its own log. */
  readonly cluster?: ClusterParts;
  /** Overrides the memory of the machine or container. */
  readonly memoryBytes?: number;
  /** The part of that memory which belongs to the machine's own member of etcd. */
  readonly etcdBytes?: number;
  /** Reports a problem to the operator. The message contains no keys and no user data. */
  readonly alarm?: AlarmListener;
  /** Records halts and automatic key rotations. */
  readonly audit?: Audit;
  /** Called when a client sends SHUTDOWN. */
  readonly shutdown?: () => Promise<void>;
  /** See `NodeSystem.revoked`. It must close the node. */
  readonly revoked?: (error: StrongroomError) => void;
  /**
   * Called after an unexpected error in background work, which has halted the node. It must close
   * the node. Without it, such an error is left uncaught, and ends the process.
   */
  readonly crashed?: (error: StrongroomError) => void;
  /** If false, the node does not check its KEKs periodically. Only tests turn this off. */
  readonly checksKeks?: boolean;
  /** If true, the start of an existing database also waits while its key service refuses. */
  readonly awaitsKeyService?: boolean;
  /** Opens the KEK that a spec describes. */
  readonly openKek?: OpenKek;
  /** True once the node has been asked to stop, which cancels a startup that is waiting. */
  readonly stopping?: () => boolean;
  /** Called once no other process can use the data directory. Startup waits for it. */
  readonly locked?: () => Promise<void>;
  /** Lets the node terminate the process if a request is stuck or has failed halfway. */
  readonly watchdog?: Watchdog;
  /** Called often while a large index is loaded, with the bytes of the store that it covers. */
  readonly loading?: (done: number, total: number) => void;
  /** Called during startup, before each log entry is applied. */
  readonly replaying?: (index: number, last: number) => void;
  /** Called with the bytes of a snapshot that have arrived. `total` is 0 if it is unknown. */
  readonly copying?: (done: number, total: number) => void;
}

/** The node's resources, which are the system's unless `deps` overrides them. */
export function systemOf(options: NodeOptions, deps: NodeDeps): NodeSystem {
  const { scheduler = systemScheduler, audit = noAudit } = deps;
  const clock = new NodeClock(deps.clock ?? systemClock);
  const alarmCounts = new AlarmCounts(clock, audit, deps.alarm);
  const disk = deps.disk ?? new NodeDisk();
  const observers = new Observers(alarmCounts.alarm);
  const activity = new Activity();
  const skipping = {
    index: options.skipEntry ?? 0,
    clear(): void {
      skipping.index = 0;
    },
  };
  const memory = deps.memoryBytes ?? memoryBytes(disk);
  return {
    options,
    build: deps.build ?? thisBuild,
    version: deps.version ?? "",
    host: deps.host ?? hostname(),
    destination: openDestination(options, deps.destination),
    startedMs: clock.monotonicMs(),
    disk,
    volumes: deps.volumes ?? systemVolumes,
    clock,
    random: deps.random ?? systemRandom,
    scheduler,
    primitives: deps.primitives ?? loadPrimitives(),
    nativeEntries: deps.nativeEntries === undefined ? nativeEntries : deps.nativeEntries,
    settings: new NodeSettings(options, memory, clock),
    etcdBytes: deps.etcdBytes ?? 0,
    scripts: openScripts(memory),
    observers,
    probe: new CommandProbe(observers),
    alarm: alarmCounts.alarm,
    alarmCounts,
    audit,
    cluster: deps.cluster ?? null,
    peers: deps.cluster?.peers ?? new Peers({ clock, scheduler }, null),
    stopping: deps.stopping ?? (() => false),
    checksKeks: deps.checksKeks ?? true,
    skipping,
    progress: new ProgressFile(),
    activity,
    activityFile: new ActivityFile(activity),
    scrubFile: new ScrubFile(),
    watchdog: deps.watchdog ?? null,
    loading: deps.loading ?? (() => {}),
    replaying: deps.replaying ?? (() => {}),
    copying: deps.copying ?? (() => {}),
    shutdown: deps.shutdown ?? (() => Promise.resolve()),
    revoked: deps.revoked ?? (() => {}),
    crashed: deps.crashed ?? null,
  };
}
