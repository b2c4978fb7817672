/**
 * Opens a cluster member. If its next entry is no longer in the shared log, the node first copies a
 * snapshot from another node. If the log does not continue its data, it waits. The same steps
 * recover a running node that can no longer follow the log.
 * @module
 */

import { isRecovering } from "../backup/write/author.ts";
import { checkRecovery } from "../backup/write/recovery.ts";
import { requireCurrentLog, requireNoSuccessor } from "../backup/write/start.ts";
import { assert } from "../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { refusalOf } from "../cluster/groups/removed-groups.ts";
import type { ClusterTrust } from "../cluster/groups/trust.ts";
import { peerKeyIdOf, requirePeerKey } from "../cluster/keyring/document.ts";
import { Membership } from "../cluster/membership.ts";
import { requireNoOldNodes } from "../cluster/old-nodes.ts";
import { PeerService, serviceCalls } from "../cluster/peer-service.ts";
import { isDeparture } from "../cluster/recovery/leave-log.ts";
import { type Entrance, Waiting } from "../cluster/recovery/waiting.ts";
import { snapshotSecretOf } from "../cluster/repair/snapshot/chunks.ts";
import { fetchSnapshot, type Senders } from "../cluster/repair/snapshot/fetch.ts";
import { ReceivedFiles, receivedName } from "../cluster/repair/snapshot/files.ts";
import { discardIncoming, type Receiver } from "../cluster/repair/snapshot/receive.ts";
import { removeFolder } from "../cluster/repair/snapshot/send.ts";
import { turnCalls } from "../cluster/repair/snapshot/turns.ts";
import { StoreReplacement } from "../cluster/repair/store-repair.ts";
import { MemberView } from "../cluster/view.ts";
import type { KeyringFileDocument } from "../control/document.ts";
import { confirmReplayed } from "../control/reconcile.ts";
import { diesInOwnWork } from "../replica/crash-reports.ts";
import {
  folders,
  type GroupPlace,
  keyringGroup,
  markFlushed,
  markUnflushed,
} from "../replica/files/data-directory.ts";
import type { NodeContext, NodeSystem } from "../replica/node-context.ts";
import type { LocalPeer } from "../replica/peers/peer-network.ts";
import type { Replica } from "../replica/replica.ts";
import { scrubKeyringFile } from "../replica/scrubber.ts";
import type { ClusterLog, Member } from "../storage/log/cluster-log.ts";
import { type Close, closeAll } from "./checks.ts";
import { SharedDocument } from "./group-document.ts";
import { joinLog } from "./open-group.ts";
import { serveReplicaCalls } from "./peer-calls.ts";
import { removeTree } from "./restore/new-directory.ts";
import { watchWork } from "./watched-work.ts";

/**
 * Number of failure timeouts after which a terminated process of this node no longer appears alive.
 */
const formerLivenessTimeouts = 3;
const pollMs = 50;
const replayPauseMs = 1000;
/** A poll that takes longer than this indicates that the process was paused. */
const pollMsMax = 500;

/**
 * Deletes what a snapshot, a base backup or a read of earlier keys has left behind.
 * @param kept - The name of a folder in `snapshot` that stays.
 */
export function removeLeftovers({ disk, options }: NodeSystem, kept = ""): void {
  const sent = `${options.dataDir}/${folders.snapshot}`;
  for (const name of disk.list(sent)) if (name !== kept) removeFolder(disk, `${sent}/${name}`);
  if (disk.list(sent).length === 0) removeFolder(disk, sent);
  removeTree(disk, `${options.dataDir}/${folders.past}`);
}

/** A node that has joined, as a follower or as the leader. */
export interface Joined {
  readonly replica: Replica;
  readonly membership: Membership;
}

export class MemberOpening {
  readonly view: MemberView;
  readonly replacement: StoreReplacement;
  /** Called with each replica that has to wait, or that is about to follow the log. */
  onGroup: (replica: Replica) => void = () => {};
  private readonly system: NodeSystem;
  private readonly trust: ClusterTrust;
  private readonly closers: Close[];
  /** Number of closers that stay registered for the whole lifetime of the node. */
  private readonly kept: number;
  /**
   * A second membership, which shows that this node is running while it opens a snapshot. A purge
   * keeps entries only for running nodes.
   */
  private holder: ClusterLog | null = null;
  /** They stay until the node has caught up, because the log may move on before that. */
  private readonly received: ReceivedFiles;
  /** True once the node has joined. From then on, only a leader compares itself with the backup. */
  private hasJoined = false;
  /** The replica that last followed the log, if it reached the end. */
  private caughtUp: Replica | null = null;

  constructor(system: NodeSystem, trust: ClusterTrust, closers: Close[]) {
    const { cluster } = system;
    assert(cluster !== null);
    this.system = system;
    this.received = new ReceivedFiles(system, system.options.dataDir);
    this.replacement = new StoreReplacement(system);
    this.trust = trust;
    this.closers = closers;
    closers.push(() => trust.close());
    closers.push(() => cluster.groups?.close());
    this.view = new MemberView(cluster, trust);
    closers.push(() => cluster.root.close());
    closers.push(() => cluster.peers.network?.close());
    closers.push(() => this.release());
    closers.push(() => this.noteCleanStop());
    this.kept = closers.length;
  }

  /** Runs after the last flush. An interrupted replay may lack what an earlier process applied. */
  private noteCleanStop(): void {
    if (this.caughtUp === null) return;
    const { store, machine, node } = this.caughtUp;
    if (store.durable.appliedIndex === machine.appliedIndex)
      markFlushed(node.disk, node.options.dataDir);
  }

  private async release(): Promise<void> {
    await this.holder?.close();
    this.holder = null;
  }

  /**
   * Opens the node and follows the log until it is the leader or has caught up. Closes whatever an
   * earlier call opened, and starts over if the log stops continuing the node's data in the
   * meantime.
   * @param open - Opens the keys and the group, and restores the state from the store.
   * @throws The errors of `open`, `Waiting.entrance` and `Membership.join`; NODE_ID_TAKEN,
   *   GROUP_REMOVED, CLUSTER_VERSIONS_MIXED.
   */
  async enter(open: (place: GroupPlace) => Promise<Replica>): Promise<Joined> {
    const { system } = this;
    const former = this.view.service?.replica;
    // The group that this call replaces may have failed at an entry that other nodes have applied.
    let copyFrom = former?.entryGuard.copyFrom ?? 0;
    if (former !== undefined) this.replacement.closing(former);
    // A replay would end in the same way, whereas a copy needs no flush.
    else if (diesInOwnWork(system.activityFile.crashes)) copyFrom = system.progress.formerIndex;
    let lossCause = "";
    for (;;) {
      await closeAll(this.closers.splice(this.kept));
      this.replacement.closed();
      removeLeftovers(system, receivedName);
      if (await discardIncoming(system, system.options.dataDir)) copyFrom ||= 1;
      const replica = await open(this.place).catch(async (error) => {
        // A received file may be the cause.
        if (!isStrongroomError(error, "NODE_STOPPING")) await this.received.remove();
        this.replacement.openingFailed(error);
        return null;
      });
      if (replica === null) continue;
      await this.release();
      const entrance = await this.entrance(replica, copyFrom, lossCause).catch((error) => {
        this.replacement.openingFailed(error);
        return "reopen" as const;
      });
      if (entrance === "reopen") continue;
      if (entrance !== "follow") {
        if (await this.copy(replica, entrance)) copyFrom = 0;
        continue;
      }
      this.replacement.kept();
      try {
        return { replica, membership: await this.join(replica) };
      } catch (error) {
        if (!isDeparture(error)) this.replacement.openingFailed(error);
        lossCause = isStrongroomError(error, "LOG_LOST") ? error.detail : "";
        // Until there is a sender, each replay ends at the same entry.
        if (copyFrom > 1 && copyFrom === replica.entryGuard.copyFrom)
          await system.scheduler.delay(replayPauseMs);
        copyFrom = replica.entryGuard.copyFrom;
        if (copyFrom > 0) await this.received.remove();
      }
    }
  }

  /** The files of a store that does not open stay untouched, so the group gets an empty one. */
  private get place(): GroupPlace {
    const { dataDir } = this.system.options;
    const place = keyringGroup(dataDir);
    if (this.replacement.corruption === null) return place;
    return { ...place, store: `${dataDir}/${folders.snapshot}/empty` };
  }

  /** Announces the node to the others, and waits until it can join the group. */
  private async entrance(replica: Replica, copyFrom: number, lossCause: string): Promise<Entrance> {
    const { cluster: log, node } = replica;
    assert(log !== null);
    // Other nodes may still consider this one the leader, and ask it to propose entries.
    replica.role.follow(new StrongroomError("NODE_NOT_LEADER", "this node has not joined yet"));
    const checkBackup = (ignoresBackup: boolean) => checkRecovery(replica, ignoresBackup);
    const waiting = new Waiting(replica, new SharedDocument(node), checkBackup, this.replacement);
    waiting.lossCause = lossCause;
    this.view.entered(log);
    // The group may have rotated its peer key while this node was away.
    this.trust.reread();
    await this.trust.settled("home");
    requirePeerKey(this.trust.keysOf()?.active ?? 0, node.options);
    // This stops the log here if the group has been recovered in another etcd.
    await node.cluster?.groups?.directory?.copy();
    await log.refresh();
    await requireOwnId(node, log);
    await node.cluster?.root.enroll(log.self);
    if (await hasOtherNodes(replica)) replica.clockGuard.expectOthers();
    await this.connect(replica, waiting);
    if (!this.hasJoined) await requireNoOldNodes(replica, this.view);
    let isShown = false;
    return waiting.entrance(copyFrom, () => {
      if (!isShown) this.onGroup(replica);
      isShown = true;
    });
  }

  /**
   * Replaces the store with a snapshot from one of these nodes. @returns false if none sent one.
   */
  private async copy(replica: Replica, senders: Senders): Promise<boolean> {
    const { node, cluster: log, store, place, position } = replica;
    const { disk, primitives, options } = node;
    assert(log !== null);
    const shared = new SharedDocument(node);
    // The new store may use keys that the cluster added while this node was down.
    const take = async (document: KeyringFileDocument | null, index: number): Promise<void> => {
      // A store from before the storage cutover does not open with a later document.
      if (document !== null && document.storageCutover <= index) await shared.take(document);
    };
    const receiverFor = (sender: Member): Receiver => ({
      disk,
      scheduler: node.scheduler,
      senderId: sender.nodeId,
      keys: node.keystore,
      primitives,
      dataDir: options.dataDir,
      ...place,
      position,
      cluster: node.keeper.document.cluster,
      secret: snapshotSecretOf(node),
      replacing: async (index) => {
        await this.replacement.discarded();
        await take(await shared.readAt(sender), index);
      },
    });
    await store.close();
    const fetched = await fetchSnapshot(node, log, senders, receiverFor);
    if (fetched === null) return false;
    await this.replacement.replaced(fetched.corrupted);
    await take(await shared.read(), fetched.index);
    this.holder = await joinLog(node);
    return true;
  }

  /** Starts accepting calls from other nodes, which the current replica answers. */
  private async connect(replica: Replica, waiting: Waiting): Promise<void> {
    const { view } = this;
    const { node } = replica;
    serveReplicaCalls(replica);
    node.peers.serve({ turns: this.replacement.turns, replica }, turnCalls);
    if (view.service !== null) {
      view.service.attach(replica, waiting);
      return;
    }
    const service = new PeerService(replica, snapshotSecretOf(node));
    service.attach(replica, waiting);
    view.service = service;
    node.peers.serve(service, serviceCalls);
    const local: Omit<LocalPeer, "answer"> = {
      nodeId: node.identity.id,
      group: view.groups?.own ?? 0,
      keys: this.trust,
      snapshots: service,
      refusalOf: (caller) => refusalOf(view.groups, this.trust.removed, caller),
    };
    await node.peers.open(local, view);
  }

  private async join(replica: Replica): Promise<Membership> {
    const { node, cluster, control } = replica;
    const { view } = this;
    const { service, changed } = view;
    assert(node.cluster !== null && cluster !== null && service !== null);
    const { encryption } = node.options;
    // Only the keys in the file bind the log to the history in which the old log key is fenced.
    requirePeerKey(peerKeyIdOf(node.keeper.document), node.options);
    this.onGroup(replica);
    const parts = { ...node.cluster, trust: this.trust, logSince: service.waiting?.logSince ?? 0 };
    const membership = new Membership(replica, cluster, parts, encryption, changed);
    // Until now, the node could replace the file with the group's newer document.
    this.closers.push(() => scrubKeyringFile(node));
    this.closers.push(() => membership.stop());
    this.closers.push(watchWork(node));
    service.waiting = null;
    // Compaction cannot free the space of a linked segment.
    const isDue = (): boolean => replica.space.isShort;
    replica.jobs.whileServing("received-files", { isDue }, () => this.received.remove());
    this.caughtUp = null;
    markUnflushed(node.disk, node.options.dataDir);
    await membership.join();
    if (replica.state.haltedBy === null) this.caughtUp = replica;
    await this.replacement.joined(replica);
    await this.received.remove();
    if (membership.follows) confirmReplayed(node.keeper.document, control, encryption);
    if (!this.hasJoined) await requireNoSuccessor(replica);
    if (membership.leads) await requireCurrentLog(replica);
    await membership.otherGroups.meet();
    const removal = this.hasJoined ? null : await membership.otherGroups.removal();
    if (removal !== null) throw removal;
    node.progress.forgetAfter(replica.machine.appliedIndex);
    this.hasJoined = true;
    view.joined(membership);
    return membership;
  }
}

/** True if the group has other nodes, running or not. Founders may not have enrolled yet. */
async function hasOtherNodes({ node, machine }: Replica): Promise<boolean> {
  // A survivor that waited for the clocks of lost machines would stop with its backup incomplete.
  if (isRecovering(node)) return false;
  if (machine.appliedIndex === 0 && (node.options.founders ?? 1) > 1) return true;
  const known = (await node.cluster?.root.nodes()) ?? [];
  return known.some(({ nodeId }) => nodeId !== node.identity.id);
}

/**
 * Refuses a second process with the id of a live node: a clone, or the same `--node-id` twice. The
 * liveness record of a terminated process briefly appears alive whenever this node first sees it,
 * for example in a restored etcd or after a pause, so only a record that stays alive is treated as
 * a conflict.
 */
export async function requireOwnId(
  { scheduler, clock }: Pick<NodeContext, "scheduler" | "clock">,
  log: Pick<ClusterLog, "self" | "members" | "failureTimeoutMs">,
): Promise<void> {
  const { nodeId, incarnation } = log.self;
  const isRival = (one: Member): boolean =>
    one.alive &&
    one.nodeId === nodeId &&
    ![incarnation, log.self.incarnation].includes(one.incarnation);
  let aliveMs = new Map<string, number>();
  for (let stepMs = 0; ;) {
    const rivals = log.members.filter(isRival).map((one) => one.incarnation);
    if (rivals.length === 0) return;
    aliveMs = new Map(rivals.map((one) => [one, (aliveMs.get(one) ?? -stepMs) + stepMs]));
    if (Math.max(...aliveMs.values()) > formerLivenessTimeouts * log.failureTimeoutMs)
      throw new StrongroomError("NODE_ID_TAKEN", nodeId);
    const beganMs = clock.monotonicMs();
    await scheduler.delay(pollMs);
    stepMs = Math.min(clock.monotonicMs() - beganMs, pollMsMax);
  }
}
