/**
 * A standby that runs through a whole walk. It is restarted only where
 * docs/operations/second-site.md asks for that: for other KEKs, another destination or timeline.
 * It gets a new directory if another group has survived a shrink.
 * @module
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { commandOf, program } from "../support/program.ts";
import { adminOf, type Cluster, type Node } from "./cluster.ts";
import type { Operator } from "./operator.ts";
import { currentTimelines } from "./procedures/backup.ts";
import { addOutsider } from "./procedures/copies.ts";
import { preferStored, requireLatestSettings } from "./settings.ts";
import { marker } from "./site.ts";

const healthPort = 11399;

async function metricsAt(host: string): Promise<string> {
  return (await fetch(`http://${host}:${healthPort}/metrics`)).text();
}

/** The number of keys, and the application's lists. */
function dataOf(cluster: Cluster, node: Node): Promise<unknown[]> {
  return cluster.session(node, async (client) => {
    const keys = (await client.call("KEYS", `${marker}:list:*`)) as string[];
    const lists = keys.sort().map((key) => client.call("LRANGE", key, 0, -1));
    return Promise.all([client.call("DBSIZE"), ...lists]);
  });
}

export class Standby {
  /** After a change, the next check restarts the standby with it. */
  program = program;
  private readonly cluster: Cluster;
  private node: Node | null = null;
  private timeline = "";
  private clusterId = "";
  /** What the running process was started with. */
  private settings = "";

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** Waits until the standby has all writes so far. It cannot follow several groups. */
  async check(): Promise<void> {
    const { cluster } = this;
    const { site, groups } = cluster;
    if (groups.length > 1) return;
    const status = await adminOf(await cluster.leaderOf(groups[0])).status();
    const { appliedIndex, clusterId } = status.node;
    const { host } = await this.followCurrent(clusterId);
    await site.eventually(`the standby has entry ${appliedIndex}`, async () => {
      const metrics = await metricsAt(host);
      const index = Number(/^strongroom_standby_applied_index (\d+)/m.exec(metrics)?.[1]);
      assert(index >= appliedIndex && !metrics.includes("{code="), metrics.replace(/#.*\n/g, ""));
    });
  }

  /** Waits until the running standby reports a problem with this code. */
  requireProblem(code: RegExp): Promise<void> {
    const { host } = this.node as Node;
    return this.cluster.site.eventually(`the standby reports ${code}`, async () =>
      assert.match(/\{code="(\w+)"/.exec(await metricsAt(host))?.[1] ?? "no problem", code),
    );
  }

  private async followCurrent(clusterId: string): Promise<Node> {
    const { cluster } = this;
    this.node ??= addOutsider(cluster, { isSingleNode: true });
    const { name, host, config, dataDir } = this.node;
    [this.timeline] = await currentTimelines(cluster);
    const settings = [this.timeline, cluster.backup, this.program, ...cluster.keks].join();
    if (settings === this.settings) return this.node;
    this.settings = settings;
    await cluster.site.stop(name, "SIGKILL");
    if (clusterId !== this.clusterId) rmSync(dataDir, { recursive: true, force: true });
    this.clusterId = clusterId;
    this.node.program = this.program;
    cluster.configure(this.node);
    const health = `--health-bind ${host} --health-port ${healthPort} --health-metrics yes`;
    const line = `backup restore --follow --timeline ${this.timeline} ${health}`;
    cluster.site.start(
      name,
      commandOf([...line.split(" "), "--config", config, "--data-dir", dataDir], this.node),
    );
    return this.node;
  }

  /** Promotes the standby beside the cluster, once it has caught up. @returns its stopped node. */
  async promote(operator: Operator): Promise<Node> {
    const { cluster } = this;
    const at = this.node as Node;
    await this.check();
    await cluster.stop(at);
    const flags = `--accept live-primary --timeline ${this.timeline} --data-dir ${at.dataDir}`;
    await operator.run(`backup restore --promote ${flags}`, { at, offline: true });
    cluster.authority.issue(at.name, { host: at.host });
    return at;
  }

  /** Ends the writes, promotes the standby, and compares it with the cluster. */
  async compare(operator: Operator): Promise<void> {
    const { cluster } = this;
    if (this.node === null || cluster.groups.length > 1) return;
    await operator.writer.stop();
    const at = await this.promote(operator);
    const differ = /RESTORE_SETTINGS_DIFFER.*hash-max-listpack-entries/;
    await operator.requireRefusal(`serve --data-dir ${at.dataDir}`, at, differ, true);
    at.settings = preferStored;
    await cluster.start([at]);
    await requireLatestSettings(cluster, at);
    const leader = await cluster.leaderOf(cluster.groups[0]);
    assert.deepEqual(await dataOf(cluster, at), await dataOf(cluster, leader));
  }
}
