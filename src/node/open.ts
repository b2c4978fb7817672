/**
 * Opens a node: it locks the directory, opens the KEKs, the keyring file and the group, replays the
 * log, registers, and starts serving. If a step fails, everything opened before it is closed in
 * reverse order. No user data is changed before all of it has been checked.
 * @module
 */

import {
  requireNoTimeline,
  requireOutsideData,
  requireOwnHead,
  requireRequiredDestination,
} from "../backup/write/start.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { TurnQueue } from "../base/turn-queue.ts";
import { ClusterTrust } from "../cluster/groups/trust.ts";
import { historiesDiffer } from "../control/document.ts";
import { identityOf } from "../control/planning.ts";
import type { Position } from "../control/positions.ts";
import { checkLogLength, confirmReplayed } from "../control/reconcile.ts";
import { type AwaitedFailures, waitForKek } from "../crypto/kek/kek-retry.ts";
import { type KekSet, openKeks } from "../crypto/kek/kek-set.ts";
import { deadlineError } from "../key-management/erasure/schedule.ts";
import { checkLockable } from "../key-management/kek-lock.ts";
import { register } from "../key-management/register.ts";
import { skipAtStart } from "../key-management/skip.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { pathError } from "../platform/disk/path-errors.ts";
import { bootId } from "../platform/process/boot-id.ts";
import { keepingAlive } from "../platform/process/scheduler.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { type GroupPlace, holdsData, keyringGroup } from "../replica/files/data-directory.ts";
import type { NodeSystem } from "../replica/node-context.ts";
import type { Replica } from "../replica/replica.ts";
import { resumeAtStore } from "../replica/resume.ts";
import { settingOf } from "../settings/options.ts";
import {
  type Close,
  checkLogMatchesStore,
  checkNewPath,
  checkPosition,
  closeAll,
  keyringFileRebuildReason,
  replayLog,
} from "./checks.ts";
import { attach, detach, type StoppedNode } from "./convert.ts";
import {
  refuseMember,
  refuseNested,
  refuseOwnLog,
  refuseUnfinished,
  requireData,
} from "./directory-kind.ts";
import { lockDirectory } from "./directory-lock.ts";
import {
  type KeyMaterial,
  type KeyMaterialDeps,
  openKeyMaterial,
  type Rebuild,
  suggestsCorruption,
} from "./key-material.ts";
import { claimKnown, type KnownData } from "./known-database.ts";
import { type OpenedGroup, openGroup } from "./open-group.ts";
import { type Joined, MemberOpening, removeLeftovers } from "./open-member.ts";
import { ServingNode, type StrongroomNode } from "./serving-node.ts";
import { settleSoleGroup } from "./sole-group.ts";
import { type NodeDeps, systemOf } from "./system.ts";

export type { StrongroomNode } from "./serving-node.ts";
export type { NodeDeps } from "./system.ts";

/**
 * A cluster member that has to wait is returned before it has joined (see `joined`).
 * @throws StrongroomError if the node cannot start. Nothing is left open.
 */
export function openNode(options: NodeOptions, deps: NodeDeps = {}): Promise<StrongroomNode> {
  return withOpening(options, deps, (opening) => opening.open(deps));
}

/**
 * Converts the directory of a stopped node: `attach` for a cluster, `detach` for a single node.
 * @returns the position of the data.
 * @throws the same errors as `attach` and `detach` of `convert.ts`, and any startup error.
 */
export function convertDirectory(
  how: "attach" | "detach",
  options: NodeOptions,
  deps: Omit<NodeDeps, "cluster"> = {},
  acceptsOlder = false,
): Promise<Position> {
  return withStoppedNode(options, deps, (stopped) =>
    how === "detach" ? detach(stopped, acceptsOlder) : attach(stopped),
  );
}

/** Locks the directory of a stopped node for `work`. @throws any startup error. */
export function withStoppedNode<T>(
  options: NodeOptions,
  deps: Omit<NodeDeps, "cluster">,
  work: (stopped: StoppedNode) => Promise<T>,
): Promise<T> {
  return withOpening(options, deps, async (opening, closers) => {
    requireData(deps.disk ?? new NodeDisk(), options.dataDir);
    const result = await work(await opening.stopped(deps));
    await closeAll(closers);
    return result;
  });
}

async function withOpening<T>(
  options: NodeOptions,
  deps: NodeDeps,
  work: (opening: Opening, closers: Close[]) => Promise<T>,
): Promise<T> {
  const closers: Close[] = [];
  try {
    return await keepingAlive(() => work(new Opening(systemOf(options, deps), closers), closers));
  } catch (error) {
    // Report the original failure rather than any cleanup errors.
    await closeAll(closers).catch(() => {});
    throw pathError(error, options.dataDir);
  }
}

/** A node's keys and its group, whose log has not been replayed yet. */
interface Opened {
  readonly material: KeyMaterial;
  readonly group: OpenedGroup;
}

class Opening {
  private readonly system: NodeSystem;
  private readonly closers: Close[];
  private trust: ClusterTrust | null = null;
  private known: KnownData | null = null;
  private served = false;
  private backupAnswers = false;
  /** True once the node is closing, which cancels any open in progress. */
  private cancelled = false;

  constructor(system: NodeSystem, closers: Close[]) {
    const stopping = (): boolean => this.cancelled || system.stopping();
    this.system = { ...system, stopping };
    this.closers = closers;
    closers.push(() => system.destination?.close());
  }

  private deadlineError(storeBytes: number): StrongroomError | null {
    const { options, destination } = this.system;
    const keepMs = destination === null ? 0 : settingOf(options, "backup-keep");
    return deadlineError(options, keepMs, storeBytes);
  }

  /** A new database has nothing to unlock, so an unusable KEK indicates a configuration error. */
  private awaitedFailures(awaitsKeyService = false): AwaitedFailures {
    const { options, disk, cluster } = this.system;
    const hasData = holdsData(disk, options.dataDir);
    if (hasData && options.lockWithoutKekMs !== undefined) return "revocations";
    return awaitsKeyService && (hasData || cluster !== null) ? "refusals" : "outages";
  }

  /** Opens the KEKs, and locks the data directory. */
  private async claim({
    awaitsKeyService,
    openKek,
    locked,
    awaitsDestination = false,
  }: NodeDeps): Promise<{ deps: KeyMaterialDeps; kekSet: KekSet }> {
    const { system, closers } = this;
    const { options, disk, random, primitives, scheduler, alarm, stopping } = system;
    checkLockable(options);
    const impossible = this.deadlineError(0);
    if (impossible !== null) throw impossible;
    const waiting = { scheduler, alarm, stopping, awaits: this.awaitedFailures(awaitsKeyService) };
    const opening = () => openKeks(options.keks, openKek);
    const kekSet = await waitForKek(opening, waiting);
    closers.push(() => kekSet.close());
    await requireOutsideData(system);
    refuseNested(disk, options.dataDir);
    const known = claimKnown(disk, options, alarm);
    this.known = known;
    closers.push(() => known.close());
    const lock = lockDirectory(disk, options.dataDir);
    closers.push(() => (this.served ? lock.release() : lock.undo()));
    refuseUnfinished(disk, options.dataDir);
    await locked?.();
    this.loadProgress(known);
    const { keks, broken } = kekSet;
    for (const { error } of broken) alarm("kek-broken", error);
    const own = { disk, random, primitives, keks, broken: broken[0]?.error ?? null, waiting };
    const mayCreate = async (): Promise<void> => {
      this.backupAnswers = await requireNoTimeline(system, keks, awaitsDestination);
    };
    return { deps: { ...own, known, mayCreate, build: system.build }, kekSet };
  }

  private loadProgress(known: KnownData): void {
    const { progress, activityFile, scrubFile, clock, disk, alarm } = this.system;
    const failed = (error: Error): void => alarm("progress-unrecorded", error);
    this.closers.push(() => progress.close());
    this.closers.push(() => activityFile.close());
    const place = { disk, bootId: bootId(disk), failed };
    progress.load({ ...place, path: known.progressPath });
    activityFile.load({ ...place, path: known.activityPath }, Math.floor(clock.nowMs()));
    this.closers.push(() => scrubFile.close());
    scrubFile.load({ disk, path: known.scrubPath, failed: (why) => alarm("scrub-failed", why) });
    const { file } = this.system.alarmCounts;
    this.closers.push(() => file.close());
    file.load({ disk, path: known.alarmsPath, failed: (why) => alarm("alarms-unrecorded", why) });
  }

  async open(given: NodeDeps): Promise<StrongroomNode> {
    const { system } = this;
    const { deps, kekSet } = await this.claim(given);
    const { cluster } = system;
    if (cluster === null) return this.openSingle(deps, kekSet);
    const joining = { ...system, cluster };
    // The etcd of a machine belongs to its data directory, so no setting can select another one.
    const isStarting = (): boolean => !this.served && cluster.machine === undefined;
    return this.openMember({ ...deps, root: cluster.root, joining, isStarting }, kekSet);
  }

  /** Opens a single node, which has its own log. */
  private async openSingle(deps: KeyMaterialDeps, kekSet: KekSet): Promise<StrongroomNode> {
    const { closers, system } = this;
    const mark = closers.length;
    const opened = await this.openKeysAndGroup(deps, kekSet);
    refuseMember(system.disk, system.options.dataDir, opened.material.document);
    const { replica } = opened.group;
    removeLeftovers(system);
    replica.space.makeRoom();
    const full = this.mayServeReads(opened) && !replica.space.allowsStart();
    const whole = await this.replay(opened, full);
    if (!whole && replica.applier.haltedAt === system.skipping.index) {
      await skipAtStart(replica);
      await closeAll(closers.splice(mark));
      return this.openSingle(deps, kekSet);
    }
    // For a new database, the destination has already been checked.
    if (whole && !opened.material.first) this.backupAnswers = await requireOwnHead(replica);
    const complete = (): Promise<void> => this.complete(opened);
    if (whole && !full) await complete();
    this.served = true;
    const later = whole && full ? complete : null;
    const node = new ServingNode(replica.node, replica, closers, later, null);
    if (this.backupAnswers) await replica.backup?.begun();
    return node;
  }

  /** Opens a cluster member. Resolves once it is following, leading or waiting. */
  private async openMember(deps: KeyMaterialDeps, kekSet: KekSet): Promise<StrongroomNode> {
    const { closers, system } = this;
    refuseOwnLog(system.disk, system.options.dataDir);
    await requireRequiredDestination(system);
    this.trust = new ClusterTrust(system, kekSet);
    const opening = new MemberOpening(system, this.trust, closers);
    const open = async (place: GroupPlace): Promise<Replica> => {
      const opened = await this.openKeysAndGroup(deps, kekSet, place);
      // A snapshot may replace the store, which has the only other copy of the node's id.
      await this.saveRebuilt(opened.material);
      opened.group.replica.space.makeRoom();
      await this.restore(opened);
      return opened.group.replica;
    };
    // A node that has to wait joins after `openNode` has returned.
    const enter = async (): Promise<Joined> => {
      const joined = await opening.enter(open).catch((error) => {
        throw pathError(error, system.options.dataDir);
      });
      this.known?.noteGroup(deps.root?.place.group);
      return joined;
    };
    const waits = new Promise<{ replica: Replica; membership: null }>((resolve) => {
      opening.onGroup = (replica) => {
        if (replica.state.waitReason !== null) resolve({ replica, membership: null });
      };
    });
    const entering = enter();
    const { replica, membership } = await Promise.race([entering, waits]);
    this.served = true;
    const cancel = (): void => {
      this.cancelled = true;
    };
    const member = { opening, membership, entering, enter, cancel };
    return new ServingNode(replica.node, replica, closers, null, member);
  }

  /** Uses the current keyring file or, if that is unusable, a rebuilt one. */
  private async openKeysAndGroup(
    deps: KeyMaterialDeps,
    kekSet: KekSet,
    place = keyringGroup(this.system.options.dataDir),
  ): Promise<Opened> {
    const { system, closers } = this;
    const { options, alarm } = system;
    const mark = closers.length;
    let former: KeyMaterial | null = null;
    const attempt = async (rebuild: Rebuild | null): Promise<Opened> => {
      const formerHistoryId = this.known?.historyId ?? "";
      const material = await openKeyMaterial(options, { ...deps, store: place.store }, rebuild);
      former = material;
      const { keystore, keeper, macs, document } = material;
      closers.push(() => keystore.close());
      // A restored directory has been moved to this path.
      if (historiesDiffer(formerHistoryId, document.historyId)) system.progress.forgetAfter(0);
      const identity = identityOf(document.nodeId);
      const { trust } = this;
      trust?.use(material);
      const keys = { identity, kekSet, keystore, keeper, macs, trust, keyTurns: new TurnQueue() };
      const notePosition = trust === null ? this.known?.notePosition.bind(this.known) : undefined;
      const group = await openGroup({ ...system, ...keys, notePosition }, place);
      closers.push(() => group.close());
      // A store that has outgrown the deadline must not keep the node down.
      const outgrown = this.deadlineError(group.replica.store.stats().bytes);
      if (outgrown !== null) system.alarm("erasure-late", outgrown, outgrown.explain());
      return { material, group };
    };
    try {
      return await attempt(null);
    } catch (error) {
      const why = keyringFileRebuildReason(error, options.rebuildSidecar === true);
      if (why === null) return await this.healKeyringFile(error, place, attempt);
      alarm("sidecar-passed-over", error as Error);
      await closeAll(closers.splice(mark));
      const known = former as KeyMaterial | null;
      const older = why === "older" ? known?.document : undefined;
      const generation = older?.generation ?? 0;
      const historyId = older?.historyId ?? "";
      return await attempt({ formerNodeId: older?.nodeId ?? null, generation, historyId });
    }
  }

  /**
   * Rebuilds a member's corrupted keyring file without an operator. Hazard: the store does not say
   * which copy of the database it belongs to, so the state directory and the group must agree.
   * @throws the given error if it has another cause, or if the file cannot be rebuilt.
   */
  private async healKeyringFile(
    error: unknown,
    place: GroupPlace,
    attempt: (rebuild: Rebuild) => Promise<Opened>,
  ): Promise<Opened> {
    const { options, alarm } = this.system;
    const historyId = this.trust === null ? "" : (this.known?.historyId ?? "");
    // The stand-in for a store that does not open cannot verify the rebuilt file.
    const hasStore = place.store === keyringGroup(options.dataDir).store;
    if (!suggestsCorruption(error) || historyId === "" || !hasStore) throw error;
    alarm("sidecar-passed-over", error);
    return attempt({ formerNodeId: null, historyId, needsGroup: true }).catch((cause) => {
      if (!isStrongroomError(cause) || cause.retryable || cause.code === "NODE_STOPPING")
        throw cause;
      const detail = `${error.detail}; it was not rebuilt because of ${cause.message}`;
      throw new StrongroomError(error.code, detail, { cause });
    });
  }

  /** Opens a directory for `convert.ts`, without joining a cluster or serving clients. */
  async stopped(given: NodeDeps): Promise<StoppedNode> {
    const { deps, kekSet } = await this.claim(given);
    const mark = this.closers.length;
    const open = async (expectsMember: boolean): Promise<Opened> => {
      await closeAll(this.closers.splice(mark));
      return this.openKeysAndGroup({ ...deps, expectsMember }, kekSet);
    };
    return {
      system: this.system,
      forgetPosition: () => this.known?.forgetPosition(),
      withStore: async () => {
        const opened = await open(this.system.options.rebuildSidecar === true);
        await this.restore(opened);
        return opened.group.replica;
      },
      withLog: async (checksBackup) => {
        const opened = await open(false);
        const { replica } = opened.group;
        replica.space.makeRoom();
        if (!(await this.replay(opened, false))) throw replica.state.haltedBy;
        if (checksBackup) await requireOwnHead(replica);
        await this.complete(opened);
        return replica;
      },
    };
  }

  /** Restores the state from the store. */
  private async restore({ material, group }: Opened): Promise<void> {
    const { keeper, document } = material;
    const { replica, reconciled } = group;
    const { executor, control } = replica;
    resumeAtStore(replica);
    if (reconciled.kind === "rewrite") {
      await executor.unwrapMissing();
      await keeper.follow(control, document.nodeId);
    }
  }

  /**
   * Restores the state up to the end of the log.
   * @param full - True if the disk has no free space. In that case the log cannot be started.
   * @returns false if an entry cannot be applied. The node then starts halted, to allow a skip.
   */
  private async replay(opened: Opened, full: boolean): Promise<boolean> {
    const { keeper } = opened.material;
    const { replica } = opened.group;
    const { log, control, store } = replica;
    await checkLogMatchesStore(log, store.durable, control.deps.sha256);
    checkLogLength(keeper.document, log.last);
    await checkPosition(this.known?.position, log, control, store.durable.appliedIndex);
    await this.restore(opened);
    // A member that is being detached has been compared with its group instead.
    if (this.known && keeper.document.generation === 0) await checkNewPath(this.known, replica);
    const { skipEntry = 0 } = this.system.options;
    // A later start would skip whichever entry gets this index.
    if (skipEntry > log.last)
      throw new StrongroomError("KEY_SKIP_REFUSED", `the log ends at entry ${log.last}`);
    if (full) log.confirmLast();
    else await log.start();
    const whole = await replayLog(replica);
    await this.saveRebuilt(opened.material);
    if (!whole) return false;
    confirmReplayed(keeper.document, control, this.system.options.encryption);
    return true;
  }

  private async saveRebuilt({ keeper, rebuilt }: KeyMaterial): Promise<void> {
    if (!rebuilt) return;
    await keeper.write(keeper.document);
    this.system.alarm("sidecar-rebuilt", "encryption/keys.json");
  }

  /** The last steps of startup, which need free disk space. */
  private async complete({ material, group }: Opened): Promise<void> {
    const { keeper, document } = material;
    const { control, log } = group.replica;
    await log.start();
    this.system.progress.forgetAfter(log.last);
    await keeper.follow(control, document.nodeId);
    await register(group.replica, this.system.options.encryption);
    await settleSoleGroup(group.replica);
    if (log.isDurable !== false) await group.replica.noteDurable(log.last);
  }

  /** False if the replay itself has to write the keyring file. */
  private mayServeReads({ material, group }: Opened): boolean {
    return !material.first && !material.rebuilt && group.reconciled.kind === "consistent";
  }
}
