/**
 * The nodes of a walk and their configuration files, as in docs/operations/cluster.md. The admin
 * API is used only to observe them; all changes go through the command line.
 * @module
 */

import assert from "node:assert/strict";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { whyNotReady } from "../../scripts/cluster/ready.ts";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { portsOf } from "../../src/cluster/machines/addresses.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { probePort } from "../../src/platform/net/port-probe.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { commandOf, failureTimeout, placeOf, program } from "../support/program.ts";
import { Client } from "../support/resp.ts";
import { Authority } from "./authority.ts";
import { Etcd } from "./etcd.ts";
import { marker, type Site } from "./site.ts";

export const clientPort = 11381;
const peerPort = 11382;
const sessionMsMax = 20_000;
const disk = new NodeDisk();

export interface Node {
  readonly name: string;
  readonly host: string;
  readonly group: number;
  readonly dataDir: string;
  readonly stateDir: string;
  readonly config: string;
  /** Empty until the node has served. */
  id: string;
  program: string;
  /** A node with a token starts with `cluster join`. */
  token?: string;
  /** How many changes of the password have reached this machine, if it is ahead of the others. */
  passwordChanges?: number;
  /** For a restored node, or a copy that runs beside the cluster. */
  settings?: object;
  readonly isSingleNode?: boolean;
}

/** The later groups are smaller, to save CPU time. */
const sizeOf = (group: number): number => (group === 0 ? 3 : 2);
export const etcdDirOf = (node: Node): string => `${node.dataDir}-etcd`;
export const adminOf = (node: Node): AdminClient =>
  connectAdmin(findNode(disk, node.stateDir, node.dataDir));

export class Cluster {
  readonly site: Site;
  readonly etcd: Etcd;
  readonly authority: Authority;
  nodes: Node[] = [];
  /** The specs of the configured KEKs, the oldest first. */
  keks: string[];
  /** The passwords that the users `default` and `app` have had, the current one first. */
  readonly passwords = [`${marker}-password`];
  /** How many of the changes by `changeSettings` have reached the machines' files. */
  changesInFiles = 0;
  encryption: "off" | "migrate" | "on" = "on";
  /** The destination of the backup. */
  backup: string;
  /** The highest group number so far, because that of a removed group cannot be used again. */
  lastGroup = 0;
  isSingleNode = false;
  /** True after a recovery, which may lack log entries that had not reached the backup. */
  mayHaveBackupGap = false;
  /** The cluster is made by `cluster init`, so `etcd` is not used. */
  hasOwnEtcd = false;
  /** Settings that replace the usual ones. */
  overrides: (node: Node) => object = () => ({});
  private nodeCount = 0;
  /** All KEKs so far, including those that have been replaced. */
  readonly kekFiles: string[] = [];
  /** The mode that every node must report to clients. */
  clientMode: "standalone" | "cluster" = "standalone";

  constructor(site: Site) {
    this.site = site;
    this.backup = site.path("backup");
    this.etcd = new Etcd(site);
    this.authority = new Authority(site.path("etc", "nodes"));
    this.keks = [this.createKek(), this.createKek()];
  }

  get groups(): number[] {
    return [...new Set(this.nodes.map(({ group }) => group))].sort((a, b) => a - b);
  }

  get running(): Node[] {
    return this.nodes.filter(({ name }) => this.site.isRunning(name));
  }

  get stopped(): Node[] {
    return this.nodes.filter(({ name }) => !this.site.isRunning(name));
  }

  runningIn(group: number): Node[] {
    return this.running.filter((node) => node.group === group);
  }

  createKek(): string {
    const path = this.site.path("etc", `kek-${this.kekFiles.length + 1}`);
    this.kekFiles.push(path);
    makeKeyFile(disk, systemRandom, path);
    return `file:${path}`;
  }

  /** Prepares a new machine, without starting its node. */
  add(group: number): Node {
    const { site } = this;
    const name = `node-${++this.nodeCount}`;
    const host = site.address(10 + (this.nodeCount % 240));
    const directories = { dataDir: site.path(name), stateDir: site.path("state", name) };
    const config = site.path("etc", `${name}.conf`);
    const node = { name, host, group, ...directories, config, id: "", program };
    this.authority.issue(name, { host });
    this.nodes.push(node);
    this.configure(node);
    return node;
  }

  /** Prepares the machines that a group needs to reach its full size. */
  addMissing(group: number): Node[] {
    const length = sizeOf(group) - this.nodes.filter((node) => node.group === group).length;
    return Array.from({ length: Math.max(0, length) }, () => this.add(group));
  }

  configure(node: Node): void {
    const ofMember = {
      ...(this.hasOwnEtcd ? {} : { ...this.etcd.settings, founders: sizeOf(node.group) }),
      "peer-port": peerPort,
      "failure-timeout": failureTimeout,
      "recovery-wait-ms": 0,
    };
    const ofVersion =
      node.program === program
        ? ["old-feature-level", "visible-structure", "erased-in-etcd", "overruled-option"]
        : [];
    const settings = {
      bind: node.host,
      port: 0,
      announce: `${node.host}:${clientPort}`,
      "admin-port": 0,
      "tls-port": clientPort,
      "tls-cert": this.authority.path(`${node.name}.pem`),
      "tls-key": this.authority.path(`${node.name}.key`),
      requirepass: this.passwords[0],
      encryption: this.encryption,
      kek: this.encryption === "off" ? [] : this.keks,
      backup: this.encryption === "on" ? this.backup : [],
      "state-dir": node.stateDir,
      "cache-bytes": "16mb",
      "accept-risk": ["kek-on-same-disk", "backup-on-data-disk", "no-drill", ...ofVersion],
      ...(this.isSingleNode || node.isSingleNode ? {} : ofMember),
      ...this.overrides(node),
      ...node.settings,
    };
    const lines = Object.entries(settings).flatMap(([name, values]) =>
      [values].flat().map((value) => `${name} ${value}\n`),
    );
    // A command may be reading the file.
    writeFileSync(`${node.config}.new`, lines.join(""), { mode: 0o600 });
    renameSync(`${node.config}.new`, node.config);
  }

  /** Starts a node with the current configuration, and does not wait for it. */
  launch(node: Node): void {
    this.configure(node);
    const group = node.group === 0 ? [] : ["--group", String(node.group)];
    const verb = node.token === undefined ? ["serve", ...group] : ["cluster", "join", node.token];
    const words = [...verb, "--config", node.config, ...placeOf(node)];
    this.site.start(node.name, commandOf(words, node));
  }

  /** Starts the given nodes unless they are running, and waits until they are ready. */
  async start(nodes = this.stopped): Promise<void> {
    for (const node of nodes) if (!this.site.isRunning(node.name)) this.launch(node);
    await this.site.eventually("the nodes are ready", async () =>
      assert.equal(await whyNotReady(nodes), null),
    );
    for (const node of nodes) node.id = (await adminOf(node).status()).node.nodeId;
  }

  untilState(node: Node, ...states: string[]): Promise<void> {
    return this.site.eventually(`${node.name} is ${states.join(" or ")}`, async () => {
      const status = (await adminOf(node).status()).node;
      assert(states.includes(status.state), `it is ${status.state} ${status.haltReason ?? ""}`);
      node.id = status.nodeId;
    });
  }

  async stop(node: Node): Promise<void> {
    const status = await this.site.stop(node.name, "SIGTERM");
    const log = this.site.logOf(node.name).slice(-1000);
    assert(status === 0, `${node.name} has stopped with status ${status}:\n${log}`);
  }

  async kill(nodes: readonly Node[]): Promise<void> {
    await Promise.all(nodes.map(({ name }) => this.site.stop(name, "SIGKILL")));
    if (!this.hasOwnEtcd) return;
    for (const port of nodes.flatMap(({ host }) => portsOf(`${host}:${peerPort}`)))
      await this.site.eventually(`${port} closes with its supervisor`, async () =>
        assert.notEqual(await probePort(port), null),
      );
  }

  /** Kills a node, and starts it again. During a recovery, it comes back as a waiting node. */
  async crash(node: Node): Promise<void> {
    await this.kill([node]);
    this.launch(node);
    await this.untilState(node, "serving", "waiting");
  }

  /** The machines of these nodes are gone for good. */
  async destroy(nodes: readonly Node[]): Promise<void> {
    await this.kill(nodes);
    this.nodes = this.nodes.filter((node) => !nodes.includes(node));
    for (const path of nodes.flatMap((node) => [node.dataDir, etcdDirOf(node)]))
      rmSync(path, { recursive: true, force: true });
  }

  /** Writes the configuration files, and has the running nodes read them. */
  async reload(): Promise<void> {
    const reloads = this.running.map(async (node) => {
      const { length } = this.site.logOf(node.name);
      this.configure(node);
      this.site.reload(node.name);
      await this.site.eventually(`${node.name} reloads its configuration`, () =>
        assert.match(this.site.logOf(node.name).slice(length), /configuration was reloaded/),
      );
    });
    await Promise.all(reloads);
  }

  leaderOf(group: number): Promise<Node> {
    return this.site.eventually(`group ${group} has a leader`, () => this.findLeader(group));
  }

  /** Asks all nodes at once, because one that is starting may not respond for a long time. */
  findLeader(group: number): Promise<Node> {
    const claims = this.runningIn(group).map(async (node) => {
      const role = await this.session(node, (client) => client.call("ROLE"));
      assert(Array.isArray(role) && role[0] === "master");
      return node;
    });
    return Promise.any(claims).catch(() => assert.fail("no node is the master"));
  }

  /** Uses a new connection, which is closed afterwards or when the node does not respond. */
  async session<T>(node: Node, work: (client: Client) => Promise<T>, user = "default"): Promise<T> {
    const ca = this.authority.read("ca.pem");
    const client = await Client.open({ host: node.host, port: clientPort, ca });
    const timer = setTimeout(() => client.close(), sessionMsMax);
    try {
      await client.call("AUTH", user, this.passwords[0]);
      return await work(client);
    } finally {
      clearTimeout(timer);
      client.close();
    }
  }

  /** Sends an idempotent command until it succeeds. */
  async send(node: Node, ...words: string[]): Promise<void> {
    await this.site.eventually(`${node.name} executes ${words[0]}`, () =>
      this.session(node, (client) => client.call(...words)),
    );
  }
}
