/**
 * Whole nodes in the test's process, with real connections between them and to a real etcd, and an
 * attacker who can read and write all keys of that etcd.
 * @module
 */

import { openTestNode, type TestNode, timedFlushes } from "../../src/node/testing/harness.ts";
import { systemRandom as random } from "../../src/platform/crypto/random.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { systemClock as clock } from "../../src/platform/process/clock.ts";
import { systemScheduler as scheduler } from "../../src/platform/process/scheduler.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../src/replica/api/api.ts";
import { Peers } from "../../src/replica/peers/peers.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { PeerConnections } from "../../src/servers/peers/network.ts";
import { EtcdChannel, type EtcdServers } from "../../src/storage/log/etcd/client/channel.ts";
import type { Operation } from "../../src/storage/log/etcd/client/requests.ts";
import { openEtcdGroups } from "../../src/storage/log/etcd/groups.ts";
import { openEtcdRoot } from "../../src/storage/log/etcd/open.ts";
import type { EtcdCluster } from "./etcd.ts";
import { newRoot } from "./etcd-log.ts";
import { freePort } from "./server.ts";

interface NodePlace {
  readonly group?: number;
  /** As `--groups`. */
  readonly count?: number;
  /** Number of reads in which the node finds the keyring document. Default: all of them. */
  readonly documentReads?: number;
}

export class AttackedCluster {
  readonly root = newRoot();
  private readonly servers: EtcdServers;
  private readonly channel: EtcdChannel;
  private readonly disks = new Map<string, MemoryDisk>();
  private readonly opened: TestNode[] = [];

  constructor({ endpoints }: EtcdCluster) {
    this.servers = { connect: (url) => new GrpcConnection(url), endpoints };
    this.channel = new EtcdChannel(this.servers);
  }

  /** Starts the node of this name, on the disk that it had before. */
  async open(name: string, given: NodePlace & Partial<NodeOptions> = {}): Promise<TestNode> {
    const { group = 0, count = 1, documentReads = Infinity, ...rest } = given;
    const options = { clusterEnabled: true, ...rest };
    const disk = this.disks.get(name) ?? new MemoryDisk();
    this.disks.set(name, disk);
    const port = await freePort();
    const ports = { servers: this.servers, clock, scheduler };
    const cluster = {
      groups: await openEtcdGroups({ ...ports, root: this.root, group, count }),
      root: openEtcdRoot({ ...ports, random, root: `${this.root}/${group}` }),
      peers: new Peers(ports, new PeerConnections({ host: "127.0.0.1", port })),
      peerAddress: `127.0.0.1:${port}`,
      clientAddress: `${name}:6379`,
    };
    const keyring = cluster.root.keyring.bind(cluster.root);
    let reads = 0;
    cluster.root.keyring = async () => (reads++ < documentReads ? keyring() : null);
    const node = await openTestNode(
      disk,
      { ...timedFlushes, nodeId: name, founders: 1, recoveryWaitMs: 0, ...options },
      { cluster },
    );
    this.opened.push(node);
    await node.node.joined;
    return node;
  }

  private async run(operation: Operation) {
    return (await this.channel.transact({ success: [operation] }, 30_000)).ranges.at(0)?.found;
  }

  private key(name: string): Buffer {
    return Buffer.from(`${this.root}/${name}`);
  }

  /** @param name - A key below the root, such as `0/leader`. */
  async get(name: string): Promise<Buffer | undefined> {
    return (await this.run({ kind: "get", key: this.key(name) }))?.at(0)?.value;
  }

  async put(name: string, value: string | Buffer): Promise<void> {
    await this.run({ kind: "put", key: this.key(name), value: Buffer.from(value) });
  }

  async delete(name: string): Promise<void> {
    await this.run({ kind: "delete", key: this.key(name) });
  }

  async close(): Promise<void> {
    await Promise.all(this.opened.map(({ node }) => node.close()));
    this.channel.close();
  }
}

/** The insides of a node. An attacker has them only after a leak. */
export function replicaOf({ node }: TestNode): Replica {
  return (node as unknown as { replica: Replica }).replica;
}
