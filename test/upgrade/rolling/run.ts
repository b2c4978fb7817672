/**
 * One database during its upgrade: the steps of docs/operations/upgrade.md, and the checks that
 * follow each of them.
 * @module
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { thisBuild } from "../../../src/base/feature-level.ts";
import { structureIn } from "../../../src/node/testing/structure.ts";
import { Choices } from "../../differential/random.ts";
import { noBallast } from "../../lifecycle/ballast.ts";
import { filesWithPlaintext } from "../../lifecycle/checks.ts";
import { adminOf, Cluster, type Node } from "../../lifecycle/cluster.ts";
import { Operator } from "../../lifecycle/operator.ts";
import { oldRelease, restartTogether } from "../../lifecycle/procedures/machines.ts";
import { initCluster } from "../../lifecycle/procedures/own-etcd.ts";
import { marker, Site } from "../../lifecycle/site.ts";
import type { Standby } from "../../lifecycle/standby.ts";
import { passMsOf } from "../../lifecycle/walk.ts";
import { Writer } from "../../lifecycle/writer.ts";
import { filesBelow } from "../../support/inner-files.ts";
import { program } from "../../support/program.ts";
import { examples, resultAt, runExample, writeOnlyUser } from "../examples.ts";
import { addDocuments, checkSearches } from "./searches.ts";
import { failureTimeoutMs, keyIn, randomUser, Traffic } from "./traffic.ts";

export type Version = "old" | "new";

/** The releases that can be built from the history. */
export const releases = ["rc.1", "rc.2", "rc.3", "rc.4", "rc.5"];
/** Nodes of earlier releases cannot run beside this version, and nothing can return to them. */
export const oldestRolling = "rc.5";

const programIn = (checkout: string): string =>
  String(execFileSync("sh", [`${checkout}/scripts/program.sh`])).trim();

const expiryMs = Date.now() + 86_400_000;
const healthPort = 11390;
const appUser = ["app", "on", `~${marker}:*`, "+@all", "-@dangerous"];

export class Run {
  readonly site = new Site();
  readonly cluster = new Cluster(this.site);
  readonly operator: Operator;
  readonly traffic: Traffic;
  /** Null unless the scenario has one. It must catch up in every step. */
  standby: Standby | null = null;
  /** The feature level that all nodes must have. */
  level = 0;
  /** True if the nodes can be upgraded one at a time. */
  readonly isRolling: boolean;
  readonly programs: Readonly<Record<Version, string>>;
  private readonly hasBallast: boolean;

  constructor(seed: number, from: string, keys: number) {
    const isRelease = releases.includes(from);
    this.hasBallast = keys > 0;
    this.isRolling = !isRelease || from >= oldestRolling;
    this.programs = { old: isRelease ? oldRelease(from) : programIn(from), new: program };
    const { cluster } = this;
    const size = { ...noBallast, keys };
    this.site.passMs = passMsOf(size);
    const writer = new Writer(cluster, size);
    this.operator = new Operator(cluster, writer, new Choices(seed), "follower");
    this.traffic = new Traffic(cluster, new Choices(seed), this.hasBallast);
  }

  /** Creates the database with the old version. Both versions get the same settings. */
  async create(nodes: Node[]): Promise<void> {
    const { cluster } = this;
    const groups = cluster.groups.length;
    cluster.overrides = ({ host }) => ({
      "health-bind": host,
      "health-port": healthPort,
      "accept-risk": [],
      ...(!cluster.isSingleNode && { "failure-timeout": `${failureTimeoutMs / 1000}s` }),
      ...(groups > 1 && { groups }),
    });
    for (const node of nodes) node.program = this.programs.old;
    if (cluster.hasOwnEtcd) await initCluster(this.operator, nodes[0]);
    else if (!cluster.isSingleNode) await cluster.etcd.create();
    await cluster.start(nodes);
    this.level = (await adminOf(nodes[0]).status()).node.featureLevel;
    for (const group of cluster.groups) {
      const leader = await cluster.leaderOf(group);
      for (const user of [appUser, writeOnlyUser, randomUser])
        await cluster.send(leader, "ACL", "SETUSER", ...user, `>${cluster.passwords[0]}`);
      await cluster.send(leader, "SET", keyIn(group, "expiring"), "v", "PXAT", `${expiryMs}`);
    }
    await this.operator.writer.addTenant();
    await this.operator.writer.ballast.load();
    await addDocuments(cluster);
    this.traffic.start();
  }

  /** Step 2 of the guide, for one node. */
  async install(version: Version, node: Node): Promise<void> {
    if (node.program !== this.programs[version])
      await this.restart(node, async () => {
        node.program = this.programs[version];
      });
  }

  get isAtNewestLevel(): boolean {
    return this.level === thisBuild.levelMax;
  }

  /** @param work - Runs while the node is stopped. */
  async restart(node: Node, work: () => Promise<void>): Promise<void> {
    const { cluster, site, traffic } = this;
    const leads = node === (await cluster.leaderOf(node.group));
    await traffic.duringRestart(node, async () => {
      await (leads ? traffic.duringHandover(() => cluster.stop(node)) : cluster.stop(node));
      await work();
      cluster.launch(node);
      await cluster.untilState(node, "serving");
      await site.eventually(`${node.name} is ready`, async () => {
        const response = await fetch(`http://${node.host}:${healthPort}/readyz`);
        assert.equal(response.status, 200, await response.text());
      });
    });
    if (cluster.hasOwnEtcd)
      await site.eventually("all machines are up", async () =>
        assert.match(await this.operator.run("health", { at: node }), /can lose any one/),
      );
  }

  /** The upgrade from a release that cannot run beside this version. */
  installTogether(): Promise<void> {
    return this.traffic.duringOutage(() => restartTogether(this.operator));
  }

  async installInTurn(version: Version): Promise<void> {
    const { cluster } = this;
    for (const group of cluster.groups) {
      const leader = await cluster.leaderOf(group);
      const followers = cluster.runningIn(group).filter((node) => node !== leader);
      for (const node of followers) await this.install(version, node);
      await this.install(version, leader);
    }
  }

  /** Makes a node with this version the leader of a group. */
  async lead(version: Version, group: number): Promise<void> {
    const { cluster } = this;
    if ((await cluster.leaderOf(group)).program === this.programs[version]) return;
    const at = cluster.runningIn(group).find((node) => node.program === this.programs[version]);
    assert(at !== undefined);
    await this.traffic.duringHandover(() => this.operator.run(`cluster failover ${at.id}`, { at }));
    assert.equal(await cluster.leaderOf(group), at);
  }

  /** Step 4 of the guide. */
  async raise(): Promise<void> {
    const { operator } = this;
    if (this.isAtNewestLevel) return void (await operator.run("upgrade"));
    const before = await this.health();
    assert.match(before, /level \d lacks .*strongroom upgrade/);
    for (const text of ["hide their structure", "visible-structure"])
      assert.equal(before.includes(text), this.level < 3, before);
    assert.match(await operator.run("upgrade --check"), /would raise it/);
    await operator.run("upgrade");
    this.level = thisBuild.levelMax;
    await this.checkLevel();
    assert.doesNotMatch(await this.health(), /old-feature-level/);
    await this.site.eventually("all nodes have rewritten their files", async () =>
      assert.doesNotMatch(await this.health(), /visible-structure/),
    );
  }

  /** What the files of a stopped node show to someone without a key. */
  structureAt({ dataDir }: Node): string[] {
    return structureIn(filesBelow(dataDir), expiryMs);
  }

  private async checkLevel(): Promise<void> {
    for (const node of this.cluster.running)
      await this.site.eventually(`${node.name} is at level ${this.level}`, async () =>
        assert.equal((await adminOf(node).status()).node.featureLevel, this.level),
      );
  }

  private async checkExamples(node: Node): Promise<void> {
    const { cluster, site, level } = this;
    for (const example of examples) {
      const name = keyIn(node.group, example.feature);
      // Indexes are built in the background.
      await site.eventually(
        `${node.name} treats ${example.feature} as level ${level} does`,
        async () =>
          cluster.session(await this.traffic.serverFor(node), async (client) => {
            const replies = await runExample(client, example, name, cluster.passwords[0]);
            assert.match(replies, resultAt(level, example));
          }),
      );
    }
  }

  async checkBehavior(): Promise<void> {
    const { cluster, operator } = this;
    await this.checkLevel();
    for (const group of cluster.groups) await this.checkExamples(await operator.pick(group));
    await checkSearches(cluster);
  }

  /** The doctor's other findings do not count, because a busy machine causes some. */
  private async compareReplicas(): Promise<void> {
    const { cluster, operator } = this;
    const lineOf = (group: number): string =>
      `group ${group}: ${cluster.runningIn(group).length} nodes have the same`;
    const same = new RegExp(cluster.groups.map(lineOf).join(".*"), "s");
    assert.match(await operator.run("cluster doctor --deep", { alreadyDone: same }, true), same);
  }

  /** The output of `health`, which must have no critical alarm. */
  health(at = this.cluster.running[0]): Promise<string> {
    return this.operator.run("health", { at, notYet: /no answer within|is not responding/ });
  }

  async step(title: string, work: () => Promise<unknown>): Promise<void> {
    const { cluster, operator, site, traffic } = this;
    site.note(`=== ${title}`);
    await work();
    await this.checkBehavior();
    await operator.writer.check();
    await operator.writer.ballast.checkSample(operator.choices);
    await this.standby?.check();
    // Comparing the ballast takes minutes, and a difference between replicas stays until the end.
    const compares = !this.hasBallast || this.isAtNewestLevel;
    if (compares && !cluster.isSingleNode) await this.compareReplicas();
    const longestMs = await traffic.check();
    // The search blocks this process, which would make the writes in flight look slow.
    await traffic.stop();
    assert.deepEqual(await filesWithPlaintext(cluster), []);
    traffic.start();
    site.signal.throwIfAborted();
    console.log(
      `  ${title.padEnd(34)} ${traffic.randomCommands} random commands, ${traffic.acknowledged} ` +
        `appends, ${traffic.retries} retries, slowest ${Math.round(longestMs)} ms`,
    );
  }

  async close(): Promise<void> {
    await Promise.all([this.site.close(), this.traffic.stop()]);
  }
}
