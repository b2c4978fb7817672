/**
 * Runs several nodes of one group inside the test process. etcd and the disks are simulated in
 * memory, and the nodes call each other directly instead of over a network.
 * @module
 */

import type { NodeDeps } from "../../node/open.ts";
import { fresh, openTestNode, type TestNode, timedFlushes } from "../../node/testing/harness.ts";
import { LocalPeers } from "../../node/testing/local-peers.ts";
import { nodePrimitives } from "../../platform/crypto/node.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import type { RecoveryProgress } from "../../replica/api/recovery-api.ts";
import type { Replica } from "../../replica/replica.ts";
import { stateHash } from "../../state/machine/testing/state-hash.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { type ClusterRoot, liveOthers } from "../../storage/log/cluster-log.ts";
import { type SharedGroup, SharedStorage } from "../../storage/log/testing/shared-log.ts";

export class TestCluster {
  readonly storage = new SharedStorage(systemScheduler);
  readonly peers: LocalPeers;
  readonly disks = new Map<string, MemoryDisk>();
  /** The view of the cluster's other groups that is given to the nodes started from now on. */
  groups: ClusterGroups | null = null;

  /**
   * The group number that the nodes put into their keyring in etcd and their backup's file names.
   */
  placeNumber = 0;

  /** @param peers - The simulated network, which several groups can share. */
  constructor(peers = new LocalPeers()) {
    this.peers = peers;
    this.group.keepsNewest = true;
  }

  get group(): SharedGroup {
    return this.storage.group;
  }

  /**
   * Starts the named node, on the same disk if it has run before, and waits until it has joined the
   * group.
   */
  async open(name: string, options: Partial<NodeOptions> = {}, deps: NodeDeps = {}) {
    const started = await this.start(name, options, deps);
    await started.node.joined.catch(async (error) => {
      await started.node.close();
      throw error;
    });
    return started;
  }

  /** Starts the named node like `open`, but does not wait until it has joined the group. */
  start(name: string, options: Partial<NodeOptions> = {}, deps: NodeDeps = {}): Promise<TestNode> {
    const disk = this.disks.getOrInsertComputed(name, () => new MemoryDisk());
    const cluster = {
      root: this.connect(name),
      peers: this.peers.at(name),
      peerAddress: name,
      clientAddress: `${name}:6379`,
      ...(this.groups === null ? {} : { groups: this.groups }),
    };
    return openTestNode(
      disk,
      { ...timedFlushes, nodeId: name, founders: 1, recoveryWaitMs: 0, ...options },
      { cluster, ...deps },
    );
  }

  /**
   * Returns `NodeDeps.cluster` for a slow node, which receives each log entry after `index` late.
   */
  slowParts(
    name: string,
    index: number,
    delay = () => pause(300),
  ): NonNullable<NodeDeps["cluster"]> {
    const root = this.connect(name);
    const openLog = root.openLog.bind(root);
    root.openLog = async (...all) => {
      const log = await openLog(...all);
      const follow = log.follow.bind(log);
      log.follow = async function* (from, to) {
        for await (const entry of follow(from, to)) {
          if (entry.index > index) await delay();
          yield entry;
        }
      };
      return log;
    };
    return { root, peers: this.peers.at(name), peerAddress: name, clientAddress: `${name}:6379` };
  }

  /** Connects a new process to the in-memory substitute for etcd. */
  protected connect(_nodeId: string): ClusterRoot {
    const root = this.storage.connect(Date.now);
    return Object.assign(root, { place: { ...root.place, group: this.placeNumber } });
  }

  /** Removes a node from its group, as if its process had died. */
  protected disconnect(nodeId: string): void {
    for (const log of [...this.group.members]) if (log.self.nodeId === nodeId) log.leave();
  }

  /** Simulates killing a node's process. Its disk keeps everything written, even if not synced. */
  async kill({ node }: TestNode): Promise<void> {
    const { nodeId } = node.status();
    const killed = this.disks.get(nodeId)?.fork({ kind: "kept" });
    if (killed !== undefined) this.disks.set(nodeId, killed);
    this.disconnect(nodeId);
    await node.close();
  }

  /** Deposes the current leader, which may win the next election again. */
  depose(): void {
    this.group.leader?.depose();
  }
}

/** Waits until one of the nodes is the leader and accepts writes, and returns that node. */
export async function leaderOf(nodes: readonly TestNode[]): Promise<TestNode> {
  const leads = ({ node }: TestNode): boolean => node.cluster?.leads === true;
  await until(() => nodes.some(leads));
  return nodes.find(leads) as TestNode;
}

/**
 * Runs `cluster recover` on a node, until the recovery has ended or `isEnough` returns true for its
 * progress.
 */
export async function recover(
  { node }: TestNode,
  { nodes = 1, from = "", ignoresBackup = false, acceptsOlder = false },
  isEnough = (_: RecoveryProgress): boolean => false,
): Promise<RecoveryProgress> {
  const request = { id: fresh(), nodes, from, ignoresBackup, acceptsOlder };
  let progress: RecoveryProgress | undefined;
  await until(async () => {
    progress = (await node.cluster?.recover(request)) as RecoveryProgress;
    return isEnough(progress) || !["closed", "positions", "starting"].includes(progress.phase);
  });
  return progress as RecoveryProgress;
}

/**
 * Resolves once each node has seen all the others, which must happen before a test changes
 * encryption keys.
 */
export async function untilMembersSeen(nodes: readonly TestNode[]): Promise<void> {
  const seesAll = ({ node: { cluster } }: TestNode): boolean =>
    cluster !== null && liveOthers(cluster).length === nodes.length - 1;
  await until(() => nodes.every(seesAll));
}

/** Resolves once all nodes are waiting to join their group because of this error code. */
export async function untilWaiting(nodes: readonly TestNode[], code: string): Promise<void> {
  const waits = ({ node }: TestNode): boolean => {
    const { state, writesRefused = "" } = node.status();
    return state === "waiting" && writesRefused.startsWith(`[${code}]`);
  };
  await until(() => nodes.every(waits));
}

export async function closeAll(nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map(({ node }) => node.close()));
}

/** A hash of all Redis keys and values on a node, for checking that nodes have the same data. */
export function hashOf({ node }: TestNode): string {
  const { databases } = (node as unknown as { replica: Replica }).replica;
  const hash = () => stateHash(databases, (data) => nodePrimitives.sha256(data));
  return databases.execution.inspect(0, hash).toString("hex");
}

/** Resolves once all nodes have applied the log up to the same index. */
export async function inStep(nodes: readonly TestNode[]): Promise<void> {
  await until(() => new Set(nodes.map(({ node }) => node.status().appliedIndex)).size === 1);
}
