/**
 * Opens a node of a cluster. If its next entry is no longer in the shared log, the node first takes
 * the state of another one. The same steps bring back a running node that was left behind.
 * @module
 */
import { assert } from "../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { continueLog } from "../cluster/continue-log.ts";
import { Membership } from "../cluster/membership.ts";
import { PeerService } from "../cluster/peer-service.ts";
import { snapshotSecretOf } from "../cluster/snapshot/chunks.ts";
import { fetchSnapshot } from "../cluster/snapshot/fetch.ts";
import { discardIncoming } from "../cluster/snapshot/receive.ts";
import { removeFolder } from "../cluster/snapshot/send.ts";
import type { ClusterTrust } from "../cluster/trust.ts";
import { MemberView } from "../cluster/view.ts";
import { confirmReplayed } from "../control/reconcile.ts";
import { folders } from "../replica/api/data-directory.ts";
import type { NodeContext, NodeSystem } from "../replica/node-context.ts";
import type { Replica } from "../replica/replica.ts";
import { type ClusterLog, liveOthers } from "../storage/log/cluster-log.ts";
import { type Close, closeAll } from "./checks.ts";
import { joinLog } from "./open-group.ts";

/** Longest time until the other nodes notice that an earlier process of this node has ended. */
const formerLifeMsMax = 6000;
const pollMs = 50;

/**
 * Deletes the files of snapshots that were being sent or received.
 * @returns true if the node has given up its data, or has only a part of another node's.
 */
function tidySnapshots({ disk, options }: NodeSystem): boolean {
  const { dataDir } = options;
  const isIncomplete = discardIncoming(disk, dataDir);
  const sent = `${dataDir}/${folders.snapshot}`;
  for (const name of disk.list(sent)) removeFolder(disk, `${sent}/${name}`);
  removeFolder(disk, sent);
  return isIncomplete;
}

/** Opened files and keys of a node. */
interface OpenedNode {
  readonly group: { readonly replica: Replica };
}

/** A node that follows or leads. */
export interface Joined {
  readonly replica: Replica;
  readonly membership: Membership;
}

export class MemberOpening {
  readonly view: MemberView;
  /** Called with each group that continues the log, before it has applied the log's entries. */
  onGroup: (replica: Replica) => void = () => {};
  private readonly system: NodeSystem;
  private readonly trust: ClusterTrust;
  private readonly closers: Close[];
  /** Number of the closers that belong to the whole life of the node. */
  private readonly kept: number;
  private service: PeerService | null = null;
  /**
   * A second membership after a snapshot. Without it, the others would delete the entries after the
   * snapshot while this node opens its new store.
   */
  private holder: ClusterLog | null = null;

  constructor(system: NodeSystem, trust: ClusterTrust, closers: Close[]) {
    const { cluster } = system;
    assert(cluster !== null);
    this.system = system;
    this.trust = trust;
    this.closers = closers;
    closers.push(() => trust.close());
    closers.push(() => cluster.groups?.close());
    this.view = new MemberView(cluster);
    closers.push(() => cluster.root.close());
    closers.push(() => cluster.peers.close());
    closers.push(() => this.release());
    this.kept = closers.length;
  }

  private async release(): Promise<void> {
    await this.holder?.close();
    this.holder = null;
  }

  /**
   * Opens the node, and follows the log until it leads or has applied everything. Closes what an
   * earlier call has opened. Begins again if the log loses the node's next entry meanwhile.
   * @param open - Opens keys and group.
   * @param restore - Restores the state of the store.
   * @throws The errors of `open`, `restore` and `Membership.join`, and NODE_ID_TAKEN.
   */
  async enter<T extends OpenedNode>(
    open: () => Promise<T>,
    restore: (opened: T) => Promise<void>,
  ): Promise<Joined> {
    for (;;) {
      await closeAll(this.closers.splice(this.kept));
      const needsSnapshot = tidySnapshots(this.system);
      try {
        const opened = await this.opened(open, needsSnapshot);
        const { replica } = opened.group;
        replica.space.makeRoom();
        await restore(opened);
        this.onGroup(replica);
        return { replica, membership: await this.join(replica) };
      } catch (error) {
        if (!isStrongroomError(error, "NODE_LEFT_BEHIND")) throw error;
      }
    }
  }

  /**
   * Opens keys and group with `open`, and again after a snapshot.
   * @param needsSnapshot - True: take one even if the log has all entries. A node that is alone
   *   begins with the log.
   */
  private async opened<T extends OpenedNode>(
    open: () => Promise<T>,
    needsSnapshot: boolean,
  ): Promise<T> {
    const { closers, system } = this;
    for (let copies = needsSnapshot; ; copies = false) {
      const mark = closers.length;
      const opened = await open();
      await this.release();
      const { replica } = opened.group;
      const { cluster: log, store, place } = replica;
      assert(log !== null);
      this.view.entered(log);
      await needOwnId(replica.node, log);
      await system.cluster?.root.enroll(log.self);
      await this.connect(replica);
      const mustCopy = copies && liveOthers(log).length > 0;
      if (log.first <= store.durable.appliedIndex + 1 && !mustCopy) return opened;
      const secret = snapshotSecretOf(replica.node);
      const { disk, primitives, options } = system;
      const { cluster } = replica.node.keeper.document;
      const to = {
        disk,
        primitives,
        dataDir: options.dataDir,
        cluster,
        group: place.group,
        secret,
      };
      const closes = closers.splice(mark);
      try {
        await store.close();
        await fetchSnapshot(system, log, to);
        this.holder = await joinLog(replica.node);
      } finally {
        await closeAll(closes);
      }
    }
  }

  /** Accepts calls of the other nodes, which the present group answers. */
  private async connect(replica: Replica): Promise<void> {
    if (this.service !== null) {
      this.service.replica = replica;
      return;
    }
    const { node } = replica;
    const secret = snapshotSecretOf(node);
    this.service = new PeerService(replica, secret, (request) => this.view.onAdmin(request));
    const calls = this.service;
    await node.cluster?.peers.open({ nodeId: node.identity.id, keys: this.trust, calls });
  }

  private async join(replica: Replica): Promise<Membership> {
    const { node, cluster, control } = replica;
    const { view } = this;
    assert(node.cluster !== null && cluster !== null);
    const { encryption, continueLog: continues } = node.options;
    const { changed } = view;
    const parts = { ...node.cluster, trust: this.trust };
    const membership = new Membership(replica, cluster, parts, encryption, changed);
    this.closers.push(() => membership.stop());
    if (this.service !== null) this.service.slotMoves = membership.slotMoves;
    if (continues === true) await continueLog(replica, cluster);
    await membership.join();
    if (membership.follows) confirmReplayed(node.keeper.document, control, encryption);
    await membership.meetGroups();
    view.joined(membership);
    return membership;
  }
}

/** Refuses a second process with the id of a live node: a clone, or the same `--node-id` twice. */
async function needOwnId({ scheduler, clock }: NodeContext, log: ClusterLog): Promise<void> {
  const { nodeId, incarnation } = log.self;
  const began = clock.monotonicMs();
  const taken = (): boolean =>
    log.members.some(
      (one) => one.alive && one.nodeId === nodeId && one.incarnation !== incarnation,
    );
  while (taken()) {
    if (clock.monotonicMs() - began > formerLifeMsMax)
      throw new StrongroomError("NODE_ID_TAKEN", nodeId);
    await scheduler.delay(pollMs);
  }
}
