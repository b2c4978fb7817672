/**
 * The two nodes of a round, in one process: a leader and a follower with different caches. They
 * have real ports for clients and peers, and share a log in memory.
 * @module
 */

import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { noAudit } from "../../src/audit/event.ts";
import { openNode, type StrongroomNode } from "../../src/node/open.ts";
import { smallOptions } from "../../src/node/testing/harness.ts";
import { nodePrimitives } from "../../src/platform/crypto/node.ts";
import { PortCertificates } from "../../src/platform/net/port-certificates.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { systemScheduler } from "../../src/platform/process/scheduler.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import type { ClusterMembership } from "../../src/replica/api/peer-api.ts";
import { Peers } from "../../src/replica/peers/peers.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { nodeHost } from "../../src/servers/net/host.ts";
import { type Listening, serveRedis } from "../../src/servers/net/listen.ts";
import { SqsListener } from "../../src/servers/net/sqs-listener.ts";
import { ClusterConnections } from "../../src/servers/peers/cluster.ts";
import { PeerConnections } from "../../src/servers/peers/network.ts";
import { SqsService } from "../../src/servers/sqs/service/service.ts";
import { commands } from "../../src/state/commands/table.ts";
import { stateHash } from "../../src/state/machine/testing/state-hash.ts";
import { SharedStorage } from "../../src/storage/log/testing/shared-log.ts";
import { freePort } from "../support/ports.ts";
import { tlsFiles } from "./generate/tls.ts";
import type { Finding, NodeNumber, Setup } from "./steps.ts";

/** Units of work for one request. It is small, so that an endless script costs little time. */
const budgets = { usual: 4_000_000, large: 100_000_000 };
/**
 * A command that has begun to change data does not stop, so it may exceed its estimate. A script
 * that has used much memory pays a million units for a new interpreter after its end.
 */
const tolerated = (budget: number): number => budget * 1.1 + 1_000_000;
const cacheBytes = { small: 256 << 10, large: 256 << 20 };

/** All observers are on, and see every command. */
const observing = {
  "slowlog-log-slower-than": "0",
  "latency-monitor-threshold": "1",
  "notify-keyspace-events": "KEAmn",
};

interface FuzzNode {
  readonly node: StrongroomNode;
  readonly replica: Replica;
  readonly peers: PeerConnections;
  readonly peerPort: number;
  readonly cluster: ClusterConnections;
  readonly listening: Listening;
  readonly queues: SqsService;
  readonly sqs: SqsListener;
}

export interface NodesOptions extends Setup {
  /** Real files and the worker thread, which use more of the addon than a disk in memory. */
  readonly onDisk: boolean;
  readonly found: (finding: Finding) => void;
}

export class Nodes {
  readonly all: FuzzNode[] = [];
  private readonly options: NodesOptions;
  private readonly storage = new SharedStorage(systemScheduler);
  private readonly disks = [new MemoryDisk(), new MemoryDisk()];
  /** The work of each request on the node that has applied it first. */
  private readonly units = new Map<string, number>();
  /** Null: the disks are in memory. */
  readonly folder: string | null;

  constructor(options: NodesOptions) {
    this.options = options;
    this.folder = options.onDisk ? mkdtempSync(join(tmpdir(), "nodes-")) : null;
    this.storage.group.keepsNewest = true;
  }

  /** The node that does not lead. Commands can change it. */
  get follower(): NodeNumber {
    return this.all[1].cluster.view.leads ? 0 : 1;
  }

  isObserved(number: NodeNumber): boolean {
    return number !== this.options.unobserved;
  }

  async open(number: NodeNumber): Promise<void> {
    const { found, smallCache, withoutAddon, isLarge, onDisk } = this.options;
    const peerPort = await freePort();
    const peers = new PeerConnections({ host: "127.0.0.1", port: peerPort });
    const nodeId = `node-${number}`;
    const peerAddress = `127.0.0.1:${peerPort}`;
    const place = `${this.folder ?? ""}/${nodeId}`;
    // A node removes the variable when it has read it.
    process.env.STRONGROOM_TEST_KEK = "07".repeat(32);
    const node = await openNode(
      {
        ...smallOptions,
        nodeId,
        dataDir: `${place}-data`,
        stateDir: `${place}-state`,
        worker: onDisk,
        cacheBytes: number === smallCache ? cacheBytes.small : cacheBytes.large,
        cacheWarmup: "on",
        founders: 1,
        compress: number === 1,
        valueBytesMax: 512 << 20,
        workBudget: isLarge ? budgets.large : budgets.usual,
        flushBytes: 256 << 10,
        flushIntervalMs: 200,
        segmentBytes: 1 << 20,
      },
      {
        ...(onDisk ? {} : { disk: this.disks[number] }),
        ...(number === withoutAddon ? { nativeEntries: null } : {}),
        cluster: {
          root: this.storage.connect(Date.now),
          peers: new Peers({ clock: systemClock, scheduler: systemScheduler }, peers),
          peerAddress,
          clientAddress: "a:1",
        },
        shutdown: async () => {},
        alarm: (event, detail, error) => {
          // A busy machine can cause these.
          if (event.endsWith("-waits") || event === "snapshot-received") return;
          // The generated commands include failovers. Any other reason to resign is a finding.
          if (event === "leadership-ended" && detail.startsWith("an operator")) return;
          const kind = event === "halted" ? "halt" : "logged error";
          found({ kind, detail: `${event}: ${detail}\n${inspect(error)}` });
        },
      },
    );
    const cluster = new ClusterConnections(peers, node.cluster as ClusterMembership);
    const report = (error: unknown): void =>
      found({ kind: "logged error", detail: inspect(error) });
    const ports = { port: 0, tlsPort: 0, certificates: new PortCertificates(tlsFiles[number]) };
    const listening = await serveRedis({
      engine: node.engine,
      cluster,
      commands,
      report,
      ...ports,
    });
    cluster.serve(listening.redis);
    for (const [name, value] of Object.entries(this.isObserved(number) ? observing : {})) {
      const refusal = listening.redis.settings.set(name, value);
      if (refusal !== null) throw new Error(`${name}: ${refusal}`);
    }
    const replica: Replica = Reflect.get(node, "replica");
    const queues = await serveQueues(node, report);
    this.all[number] = { node, replica, peers, peerPort, cluster, listening, ...queues };
    this.measure(replica.machine);
  }

  /** Each request must stay within its budget, and cost the same on both nodes. */
  private measure(machine: Replica["machine"]): void {
    const { found } = this.options;
    let index = 0;
    let place = 0;
    machine.budget.measured = (units, budget) => {
      place = machine.appliedIndex + 1 === index ? place + 1 : 0;
      index = machine.appliedIndex + 1;
      const request = `request ${place} of entry ${index}`;
      const other = this.units.get(request) ?? units;
      this.units.set(request, units);
      if (units > tolerated(budget))
        found({ kind: "above budget", detail: `${request} has used ${units} of ${budget} units` });
      if (units !== other)
        found({ kind: "different states", detail: `${request} costs ${other} and ${units} units` });
    };
  }

  /** A disk in memory keeps only what the node had written before it began to close. */
  async restart(number: NodeNumber): Promise<void> {
    const killed = this.disks[number].fork({ kind: "kept" });
    // The log must keep the entries that the old disk needs.
    const { group } = this.storage;
    group.truncates = false;
    await closeNode(this.all[number]);
    this.disks[number] = killed;
    await this.open(number);
    group.truncates = true;
  }

  /** True if both nodes have applied the same entries. */
  get areInStep(): boolean {
    const [one, other] = this.all.map(({ replica }) => replica.machine.appliedIndex);
    return one === other;
  }

  /** The digest of each node's keys and scripts, at the time of its last entry. */
  digests(): string[] {
    return this.all.map(({ replica: { databases, machine } }) => {
      const hash = () => stateHash(databases, (data) => nodePrimitives.sha256(data));
      return databases.execution.inspect(machine.timeMs, hash).toString("hex");
    });
  }

  async close(): Promise<void> {
    const { follower } = this;
    for (const number of [follower, 1 - follower]) await closeNode(this.all[number]);
  }
}

async function serveQueues(
  { engine, cluster }: StrongroomNode,
  report: (error: unknown) => void,
): Promise<Pick<FuzzNode, "queues" | "sqs">> {
  const host = nodeHost(report);
  const queues = new SqsService({ engine, host, audit: noAudit, cluster });
  const names = { region: "us-east-1", account: "000000000000" };
  const sockets = { ...names, bind: ["127.0.0.1"], port: 0, connectionsMax: 1000 };
  return { queues, sqs: await SqsListener.open(queues, { ...sockets, isProtected: () => true }) };
}

async function closeNode({ cluster, listening, node, queues, sqs }: FuzzNode): Promise<void> {
  await sqs.close();
  queues.close();
  cluster.close();
  await listening.close();
  await node.close();
}
