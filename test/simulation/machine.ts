/**
 * A simulated machine: a disk, a clock, and the process of a node, put together as
 * `src/bin/cluster.ts` does. After each event of the process, the machine checks its store.
 * @module
 */

import { noAudit } from "../../src/audit/event.ts";
import { StrongroomError } from "../../src/base/errors.ts";
import { thisBuild } from "../../src/base/feature-level.ts";
import type { PeerService } from "../../src/cluster/peer-service.ts";
import { LocalKek } from "../../src/crypto/kek/local.ts";
import { openNode, type StrongroomNode } from "../../src/node/open.ts";
import { smallOptions } from "../../src/node/testing/harness.ts";
import { loadPrimitives } from "../../src/platform/crypto/primitives.ts";
import { bootIdPath } from "../../src/platform/process/boot-id.ts";
import { type CrashVariant, MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { durableCall } from "../../src/replica/api/ask-positions.ts";
import type { ClusterParts } from "../../src/replica/api/peer-api.ts";
import { Peers } from "../../src/replica/peers/peers.ts";
import type { Replica } from "../../src/replica/replica.ts";
import { nodeHost } from "../../src/servers/net/host.ts";
import { PeerConnections } from "../../src/servers/peers/network.ts";
import { SqsService } from "../../src/servers/sqs/service/service.ts";
import { stateHash } from "../../src/state/machine/testing/state-hash.ts";
import { openEtcdGroups } from "../../src/storage/log/etcd/groups.ts";
import { type EtcdRoot, openEtcdRoot } from "../../src/storage/log/etcd/open.ts";
import { type Cluster, etcdRoot, type Group } from "./cluster.ts";
import type { EtcdService } from "./etcd/service.ts";
import { Hangs } from "./hangs.ts";
import { noPoint, type Point, pointOf } from "./lineage.ts";
import { Actor, Finding } from "./world.ts";

const primitives = loadPrimitives();
export const secondKek = "env:SECOND_KEK";
/** The newer build has all feature levels, and APPEND belongs to the second. */
export const newestLevel = thisBuild.levelMax;
const commandLevels = new Map([
  ["append", 2],
  ...[...thisBuild.commandLevels].filter(([, level]) => level > 2),
]);
export const builds = (levelMax: number) => ({
  levelMin: 1,
  levelMax,
  peerLevelMin: 1,
  initialLevel: 1,
  commandLevels,
});
export const kekOf = (cluster: Cluster) => async (spec: string) => {
  const key = Buffer.alloc(32, spec === secondKek ? 8 : 7);
  const kek = new LocalKek(key, primitives, cluster.world.random);
  const wrap = kek.wrap.bind(kek);
  kek.wrap = async (...all) => {
    const wrapped = await wrap(...all);
    if (spec !== secondKek) cluster.wrappedByFirstKek.push(Buffer.from(wrapped));
    return wrapped;
  };
  return kek;
};
/** A supervisor waits this long for a stop, and before it repeats a refused start. */
const stopMsMax = 20_000;
const restartMs = 1000;

export class NodeProcess extends Actor {
  /** Null during the start. */
  node: StrongroomNode | null = null;
  service: PeerService | null = null;
  sqs: SqsService | null = null;
  isStopping = false;
  /** True if the node was the leader after its last event. */
  leads = false;
  /** The last entry that is safe from the end of this process. */
  savedIndex = 0;
  /** The last entry that this process has put into the backup. */
  shippedIndex = 0;
  /** When the process was killed, or its disk emptied. */
  brokenMs = Number.POSITIVE_INFINITY;
  beganMs = 0;

  get replica(): Replica | null {
    return this.service?.replica ?? null;
  }
}

export class Machine {
  readonly name: string;
  readonly group: Group;
  disk = new MemoryDisk();
  readonly hangs: Hangs;
  process: NodeProcess | null = null;
  levelMax = 1;
  skewMs = 0;
  /** `--etcd` of the next start. */
  home: EtcdService;
  /** True if the next start lacks `--directory-etcd`. */
  forgetsDirectory = false;
  /** True if the starts have `--rebuild-sidecar`, until one of them succeeds. */
  rebuildsSidecar = false;
  /** A start has taken a test copy for a replacement, so the operator gives the advised option. */
  private disownsCopy = false;
  /** `--founders` and `--groups`, if they differ from the plan. */
  founders: number | null = null;
  groupCount: number | null = null;
  /** True if the data directory brings the id of the node. */
  hasOwnId = false;
  /** The newest state that the store has had since the disk was emptied. */
  stored: Point = noPoint;
  /** The processes that have used this disk. */
  private users: NodeProcess[] = [];
  private boots = 0;
  private checked: unknown = null;

  constructor(name: string, group: Group) {
    this.name = name;
    this.group = group;
    this.home = group.home;
    this.hangs = new Hangs(group.cluster.world);
  }

  get node(): StrongroomNode | null {
    return this.process?.node ?? null;
  }

  /** True if the node follows the log or leads. */
  get serves(): boolean {
    return this.node?.cluster?.mayReadLocally === true && this.process?.isStopping === false;
  }

  get applied(): Point {
    const replica = this.process?.replica ?? null;
    if (replica === null) return this.stored;
    return pointOf(replica.machine.appliedIndex, replica.control.logDigest);
  }

  note(text: string): void {
    this.group.cluster.world.note(`${this.name}: ${text}`);
  }

  /** Does nothing if a process runs. */
  start(): void {
    if (this.process !== null) return;
    const { world } = this.group.cluster;
    this.group.clocks.starting();
    const process = new NodeProcess(this.name);
    const { disk } = this;
    this.note(`starts, with levels up to ${this.levelMax}`);
    const readFile = MemoryDisk.prototype.readFile.bind(disk);
    disk.readFile = (path) => (path === bootIdPath ? Buffer.from(`${this.boots}`) : readFile(path));
    disk.step = (...all) => {
      if (process.alive && !disk.crashed) this.group.cluster.onStep(this);
      MemoryDisk.prototype.step.apply(disk, all);
    };
    this.hangs.attach(disk, process);
    this.process = process;
    this.users.push(process);
    process.beganMs = world.nowMs;
    process.mayThrow = () => disk.crashed || !process.alive;
    process.afterEvent = () => this.check(process);
    const refused = (error: unknown) => world.after(0, () => this.refused(process, error));
    world.after(0, () => void this.open(process).catch(refused), process);
  }

  private async open(process: NodeProcess): Promise<void> {
    const { cluster, machines } = this.group;
    const { world, plan } = cluster;
    const ports = world.portsOf(process, () => this.skewMs);
    const id = this.hasOwnId ? {} : { nodeId: this.name };
    const founders = this.founders ?? machines.length;
    const options = {
      ...smallOptions,
      ...plan.node,
      ...id,
      founders,
      keks: cluster.keks,
      rebuildSidecar: this.rebuildsSidecar,
      backupNewTimeline: this.disownsCopy,
      encryption: cluster.encryption,
    };
    const destination = cluster.destination?.clientOf(process, cluster.destination.original);
    process.node = await openNode(options, {
      ...ports,
      disk: this.disk,
      ...(destination && { destination, awaitsDestination: true }),
      host: this.name,
      build: builds(this.levelMax),
      cluster: await this.connect(process),
      openKek: kekOf(cluster),
      alarm: (event, detail) => this.alarm(process, event, detail),
      watchdog: cluster.poison.watchdogOf(this, process),
      // The addon would run some poisoned pushes itself, and a replay would then differ.
      ...(plan.hasPoison && { nativeEntries: null }),
      stopping: () => process.isStopping,
      shutdown: async () => void world.after(0, () => void this.stop()),
    });
    this.rebuildsSidecar = false;
    if (plan.hasQueues) {
      const { engine, cluster: view } = process.node;
      const bug = (error: unknown): void => {
        if (!process.mayThrow()) world.fail(error);
      };
      const host = { ...nodeHost(bug), ...ports };
      process.sqs = new SqsService({ engine, host, audit: noAudit, cluster: view });
    }
    await process.node.joined;
    this.disownsCopy = false;
  }

  private async connect(process: NodeProcess): Promise<ClusterParts> {
    const { cluster, number: group } = this.group;
    const { world, etcd, plan } = cluster;
    const ports = {
      ...world.portsOf(process, () => this.skewMs),
      servers: this.home.serversOf(process),
    };
    const network = new PeerConnections({ host: this.name, port: 1 });
    const peers = new Peers(ports, network);
    const listen = network.open.bind(network);
    network.open = (local) => {
      process.service = local.snapshots as PeerService;
      return listen(local);
    };
    const snapshot = network.snapshot.bind(network);
    network.snapshot = (from, need, held) => {
      cluster.decay.asks(this, need.acceptsCorruption === true);
      return snapshot(from, need, held);
    };
    const count = this.groupCount ?? cluster.groups.length;
    const isSeparate = this.home !== etcd && !this.forgetsDirectory;
    const directory = isSeparate ? etcd.serversOf(process) : undefined;
    const groups = await openEtcdGroups({ ...ports, directory, root: etcdRoot, group, count });
    const root = openEtcdRoot({
      ...ports,
      root: `${etcdRoot}/${group}`,
      limits: plan.log,
      durable: (member) => peers.atNode(member, durableCall),
    });
    this.observeEntries(root);
    return { root, groups, peers, peerAddress: `${this.name}:1`, clientAddress: `${this.name}:2` };
  }

  private observeEntries(root: EtcdRoot): void {
    const { lineage } = this.group;
    const { recovery } = root;
    const found = recovery.found.bind(recovery);
    const adopt = recovery.adopt.bind(recovery);
    const openLog = root.openLog.bind(root);
    recovery.found = (document, entry) => {
      lineage.add(entry);
      return found(document, entry);
    };
    recovery.adopt = (adoption) => {
      lineage.add(adoption.entry);
      return adopt(adoption);
    };
    root.openLog = async (...all) => {
      const log = await openLog(...all);
      const append = log.append.bind(log);
      log.append = (entry, done) => {
        lineage.add(entry);
        this.group.cluster.onStep(this);
        append(entry, done);
      };
      return log;
    };
  }

  protected alarm(process: NodeProcess, event: string, detail: string): void {
    if (process.mayThrow()) return;
    const { cluster } = this.group;
    this.note(`alarm ${event}: ${detail.slice(0, 240)}`);
    cluster.count(`alarm ${event}`);
    cluster.onAlarm(this);
    if (cluster.poison.explains(this, event, detail)) return;
    if (cluster.decay.explains(this, event, detail)) return;
    if (event === "halted") cluster.world.after(0, () => this.failed(process, "halt", detail));
    if (detail.startsWith("a bug"))
      cluster.world.fail(new Finding("crash", `${this.name}: ${detail}`));
    if (event === "backup-new-timeline" && !this.group.mayFork && cluster.lossMs < 0)
      cluster.world.fail(new Finding("timeline abandoned", `${this.name}: ${detail}`));
    if (event === "history-forked" && !this.group.mayFork)
      cluster.world.fail(new Finding("fork", `${this.name}: ${detail}`));
  }

  private refused(process: NodeProcess, error: unknown): void {
    if (!process.alive || process.mayThrow()) return;
    if (!(error instanceof StrongroomError))
      throw new Finding("crash", `${this.name}: ${(error as Error).stack}`);
    if (process.isStopping) return;
    this.note(`start refused: ${error.message}`);
    const hasCopies = (this.group.cluster.destination?.copies ?? 0) > 0;
    this.disownsCopy ||= error.code === "BACKUP_REPLACED" && hasCopies;
    if (error.code === "GROUP_REMOVED" && this.group.isGivenUp) this.kill({ kind: "kept" });
    else this.failed(process, "start refused", error.explain());
  }

  /** Starts a halted or refused node again. @throws Finding if nothing explains the failure. */
  protected failed(process: NodeProcess, kind: string, detail: string): void {
    const { cluster, mayFork, mayMissUpgrade } = this.group;
    if (!process.alive) return;
    const isOutdated = this.levelMax === 1 && /FEATURE_/.test(detail);
    const isExplained = isOutdated
      ? mayMissUpgrade(process)
      : /LOG_UNREACHABLE|_FULL|ENOSPC/.test(detail) || cluster.decay.explainsRefusal(this, detail);
    const isDisowned = this.disownsCopy && detail.includes("BACKUP_REPLACED");
    if (!isExplained && !isDisowned && !mayFork) throw new Finding(kind, `${this.name}: ${detail}`);
    if (isOutdated) this.levelMax = newestLevel;
    this.group.failures.set(this, detail);
    this.kill({ kind: "kept" });
    cluster.world.after(restartMs, () => this.start());
  }

  /** @param variant - The fate of the writes that are not durable. `kept`: as after SIGKILL. */
  kill(variant: CrashVariant): void {
    const { process } = this;
    if (process === null) return;
    process.brokenMs = Math.min(process.brokenMs, this.group.cluster.world.nowMs);
    this.end(process, variant);
  }

  private end(process: NodeProcess, variant: CrashVariant): void {
    process.kill();
    this.process = null;
    this.disk = this.disk.fork(variant);
    if (variant.kind === "kept") return;
    this.boots++;
    this.group.cluster.poison.rebooted(this);
  }

  /** As SIGTERM does. */
  async stop(): Promise<void> {
    const { process, node } = this;
    if (process === null || process.isStopping) return;
    const { world } = this.group.cluster;
    process.isStopping = true;
    const close = async (): Promise<void> => {
      await node?.cluster?.stepAside().catch(() => {});
      process.sqs?.close();
      await node?.close();
    };
    const closing = node === null ? null : world.ask(process, close, stopMsMax);
    const isClosed = await closing?.then(() => true).catch(() => false);
    if (!process.alive) return;
    this.note(isClosed ? "has stopped" : "is killed, because it does not stop");
    // On a full disk, the last flush may have failed, so that only etcd has the last writes.
    if (isClosed && this.disk.capacityBytes === Infinity) this.end(process, { kind: "kept" });
    else this.kill({ kind: "kept" });
  }

  wipe(): void {
    this.note("gets an empty disk");
    this.kill({ kind: "kept" });
    const brokenMs = this.group.cluster.world.nowMs;
    for (const process of this.users.splice(0)) Object.assign(process, { savedIndex: 0, brokenMs });
    this.disk = new MemoryDisk();
    this.stored = noPoint;
    this.group.failures.delete(this);
    this.group.cluster.poison.cure();
  }

  protected check(process: NodeProcess): void {
    const { lineage, cluster } = this.group;
    if (this.disk.crashed) {
      this.note("loses power in the middle of a write");
      cluster.poison.lostPower(this);
      this.kill({ kind: "torn", seed: cluster.world.events });
      return;
    }
    const { replica } = process;
    if (replica === null) return;
    const leads = process.node?.cluster?.leads === true;
    if (leads && !process.leads) this.group.terms++;
    process.leads = leads;
    this.group.clocks.check(this, replica.machine.timeMs);
    cluster.destination?.observe(process, cluster.decay.isCorrupted(this));
    const { durable } = replica.store;
    if (durable === this.checked || durable.appliedIndex === 0) return;
    this.checked = durable;
    const point = pointOf(durable.appliedIndex, durable.logDigest);
    if (!lineage.knows(point)) throw new Finding("forged entry", `${this.name}: ${point.index}`);
    const isTornOff = cluster.decay.wasAffected(this) && lineage.contains(this.stored, point);
    if (!lineage.contains(point, this.stored) && !isTornOff) {
      const detail = `${this.name} has entry ${point.index}, and has lost ${this.stored.index}`;
      throw new Finding("store overwritten", detail);
    }
    this.stored = point;
    process.savedIndex = point.index;
  }

  /** Compares the data with that of all nodes that have applied the same entries. */
  compareState(): void {
    const replica = this.process?.replica ?? null;
    if (replica === null || !this.serves || replica.machine.midEntry || this.disk.crashed) return;
    if (!replica.state.isServing || replica.entryGuard.omittedFrom !== 0) return;
    if (this.group.cluster.decay.isCorrupted(this)) return;
    const { databases, machine } = replica;
    const digest = () => stateHash(databases, (data) => primitives.sha256(data));
    // A node that has applied no write since it opened its store has not set the keyspace's time.
    const hash = databases.execution.inspect(machine.timeMs, digest).toString("hex");
    this.group.lineage.compare(this.applied, hash, this.name);
    for (const { clientAddress, nodeId } of this.node?.cluster?.members ?? [])
      if (clientAddress !== `${nodeId}:2`) throw new Finding("forged address", clientAddress);
  }
}

/** A machine outside the group. Nothing is required of it, except that the group keeps working. */
export class Stray extends Machine {
  readonly alarms = new Set<string>();

  protected override alarm(_: NodeProcess, event: string, detail: string): void {
    this.alarms.add(event);
    this.note(`alarm ${event}: ${detail.slice(0, 240)}`);
  }
  protected override check(): void {}
  protected override failed(): void {
    this.kill({ kind: "kept" });
  }
}
