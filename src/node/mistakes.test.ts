// Goal: a mistake at a start or in a conversion affects only that attempt. Once it is corrected,
// the node starts with all its data and its backup, and the other nodes have noticed nothing.
// Method: each mistake on each kind of node, whether it is refused, makes the node wait, or runs.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { backupDeps, backupOptions, caughtUp, statusOf } from "../backup/write/testing/rig.ts";
import { StrongroomError } from "../base/errors.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../cluster/testing/nodes.ts";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../platform/testing/memory-objects.ts";
import { pause } from "../platform/testing/wait.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { attachToNewLog, detach, type StoppedNode } from "./convert.ts";
import { type NodeDeps, withStoppedNode } from "./open.ts";
import { removeTree } from "./restore/new-directory.ts";
import { copy, move } from "./testing/folders.ts";
import { openTestNode, smallOptions, type TestNode } from "./testing/harness.ts";

const dayMs = 86_400_000;

interface Mistake {
  readonly options?: Partial<NodeOptions>;
  readonly deps?: NodeDeps;
  /** The etcd that the node contacts, or null for none. */
  readonly cluster?: TestCluster | null;
  /** The disk whose data directory is mounted in place of the node's own. */
  readonly volume?: MemoryDisk;
}

/** A database with a backup, whose node `a` makes the mistakes. */
class Database {
  readonly cluster: TestCluster | null;
  readonly destination = new MemoryObjects();
  readonly disk = new MemoryDisk();
  readonly others: TestNode[] = [];
  /** An earlier state of the disk of `a`. */
  old = new MemoryDisk();
  private timeline = "";

  constructor(cluster: TestCluster | null) {
    this.cluster = cluster;
  }

  /** Leaves `a` stopped. @param members - 0 for a single node. */
  static async create(members: number): Promise<Database> {
    const database = new Database(members === 0 ? null : new TestCluster());
    const { others } = database;
    onTestFinished(() => closeAll(others));
    await (await database.open("a")).node.close();
    database.old = database.disk.fork({ kind: "kept" });
    const a = await database.open("a");
    for (const name of ["a", "b", "c"].slice(1, members)) others.push(await database.open(name));
    await database.writeAt(a);
    database.timeline = statusOf(a).timeline;
    await a.node.close();
    for (const { alarms } of others) alarms.length = 0;
    return database;
  }

  private start(name: string, { cluster = this.cluster, ...mistake }: Mistake): Promise<TestNode> {
    const options = { ...backupOptions, nodeId: undefined, ...mistake.options };
    const deps = { ...backupDeps(this.destination), ...mistake.deps };
    cluster?.disks.set("a", this.disk);
    return cluster?.start(name, options, deps) ?? openTestNode(this.disk, options, deps);
  }

  private async open(name: string): Promise<TestNode> {
    const started = await this.start(name, {});
    await started.node.joined;
    return started;
  }

  private async writeAt(a: TestNode): Promise<void> {
    const leader = this.cluster === null ? a : await leaderOf([a, ...this.others]);
    expect(await leader.run("incr", "writes")).toMatch(/^:/);
    await caughtUp(leader);
    await inStep([a, ...this.others]);
  }

  /** Stops the node after a few seconds, whatever it is doing. */
  async startWith(mistake: Mistake): Promise<void> {
    const { disk } = this;
    if (mistake.volume) move(disk, "/data", "/unmounted");
    if (mistake.volume) copy(mistake.volume, "/data", "/data", disk);
    const endMs = performance.now() + 3000;
    const deps = { ...mistake.deps, stopping: () => performance.now() > endMs };
    const started = await this.start("a", { ...mistake, deps }).catch(requireRefusal);
    started?.node.joined.catch(requireRefusal);
    if (started) await pause(2000);
    await started?.node.close();
    if (mistake.volume) removeTree(disk, "/data");
    if (mistake.volume) move(disk, "/unmounted", "/data");
  }

  convertWith({ options, deps }: Mistake, convert: (stopped: StoppedNode) => Promise<unknown>) {
    const all = { ...backupDeps(this.destination), disk: this.disk, alarm() {}, ...deps };
    return withStoppedNode({ ...smallOptions, ...backupOptions, ...options }, all, convert);
  }

  async requireUnharmed(): Promise<void> {
    const a = await this.open("a");
    onTestFinished(() => a.node.close());
    await this.writeAt(a);
    expect(await a.run("get", "writes")).toBe("$1\r\n2\r\n");
    expect(this.others.flatMap(({ alarms }) => alarms)).toEqual([]);
    if (this.others.length > 0)
      expect(statusOf(await leaderOf([a, ...this.others])).timeline).toBe(this.timeline);
  }
}

function requireRefusal(error: unknown): undefined {
  expect(error).toBeInstanceOf(StrongroomError);
}

const clockOff = (ms: number): Mistake => ({
  deps: { clock: { ...systemClock, nowMs: () => Date.now() + ms } },
});

type Mistakes = Record<string, (database: Database) => Mistake | Promise<Mistake>>;

const wrongSettings: Mistakes = {
  "another KEK": () => ({ options: { keks: ["test:z"] } }),
  "encryption off": () => ({ options: { encryption: "off" } }),
  "another node id": () => ({ options: { nodeId: "other" } }),
  "a future entry to skip": () => ({ options: { skipEntry: 9999 } }),
  "a clock that is a year ahead": () => clockOff(365 * dayMs),
  "a clock that is a day behind": () => clockOff(-dayMs),
};

const mistakes: Mistakes = {
  ...wrongSettings,
  "another cluster id": () => ({ options: { clusterId: "0".repeat(32) } }),
  "another state directory": () => ({ options: { stateDir: "/other" } }),
  "an empty backup destination": () => ({ deps: { destination: new MemoryObjects() } }),
  "the backup of another database": async () => ({
    deps: { destination: (await Database.create(0)).destination },
  }),
  "no etcd": () => ({ cluster: null }),
  "an empty etcd": () => ({ cluster: new TestCluster() }),
  "the etcd of another database": async () => ({ cluster: (await Database.create(2)).cluster }),
  "an unmounted volume": () => ({ volume: new MemoryDisk() }),
  "an old copy of its volume": ({ old }) => ({ volume: old }),
  "the volume of another database": async ({ cluster }) => ({
    volume: (await Database.create(cluster === null ? 0 : 1)).disk,
  }),
};

const onEach = (all: Mistakes, sizes: number[]) =>
  Object.keys(all).flatMap((name) => sizes.map((members) => ({ name, members })));

test.for(onEach(mistakes, [0, 1, 3]))(
  "mistakes: a start with $name does no harm ($members members)",
  async ({ name, members }) => {
    const database = await Database.create(members);
    await database.startWith(await mistakes[name](database));
    await database.requireUnharmed();
  },
);

test.for(onEach(wrongSettings, [0, 3]))(
  "mistakes: a conversion with $name is refused, and converts nothing ($members members)",
  async ({ name, members }) => {
    const database = await Database.create(members);
    const init = (stopped: StoppedNode) =>
      attachToNewLog(stopped, new TestCluster().storage.connect(Date.now));
    const mistake = await wrongSettings[name](database);
    const converting = database.convertWith(mistake, members === 0 ? init : detach);
    await expect(converting).rejects.toThrow(StrongroomError);
    await database.requireUnharmed();
  },
);
