/**
 * Three members per etcd and three nodes per group, each on its own machine with a small disk.
 * @module
 */

import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join, relative } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import { flagsOf } from "../../scripts/cluster/nodes.ts";
import { type Service, Services } from "../../scripts/cluster/services.ts";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { portSettings } from "../intruders/ports.ts";
import { Authority } from "../lifecycle/authority.ts";
import { type Ended, Process } from "../support/process.ts";
import { commandOf } from "../support/program.ts";
import { Client } from "../support/resp.ts";
import type { Network } from "./network.ts";
import {
  directoryEtcd,
  type Etcd,
  etcds,
  groups,
  hasDecay,
  hasOwnEtcd,
  homeOf,
  members,
  nodes,
} from "./options.ts";

export const clientPort = 6379;
export const password = "the-password";
const etcdPorts = { etcd: [2379, 2379, 2379], etcdPeers: [2380, 2380, 2380] };
const diskMebibytes = { etcd: 1024, node: hasOwnEtcd ? 1280 : 256 };

/** Connects and logs in. If the login fails, the connection is closed. */
export async function connectTo(host: string): Promise<Client> {
  const client = await Client.open({ host, port: clientPort });
  client.send("AUTH", password).then(
    (reply) => reply === "OK" || client.close(),
    () => {},
  );
  return client;
}

export class FaultCluster {
  readonly authority: Authority;
  readonly directory: string;
  protected readonly network: Network;
  private readonly supervisor: Services;
  private readonly etcds = new Map<Etcd, EtcdMembers>();
  /** The outages of each machine. A promise resolves when its outage ends. */
  private readonly outages = new Map(
    [...members, ...nodes].map((name) => [name, new Set<Promise<void>>()]),
  );

  /** @param directory - For logs, keys and the disks. */
  constructor(directory: string, network: Network) {
    this.directory = directory;
    this.network = network;
    this.supervisor = new Services(directory);
    this.authority = new Authority(join(directory, "certificates"));
    for (const name of nodes) this.authority.issue(name, { host: network.address(name) });
    for (const name of [...members, ...nodes]) {
      const size = diskMebibytes[members.includes(name) ? "etcd" : "node"];
      mkdirSync(this.disk(name));
      const options = `size=${size}m,mode=0700`;
      execFileSync("mount", ["-t", "tmpfs", "-o", options, name, this.disk(name)]);
    }
    for (const etcd of etcds) {
      const hosts = etcd.members.map((name) => network.address(name));
      this.etcds.set(etcd, new EtcdMembers(directory, etcdPorts, { name: etcd.name, hosts }));
    }
  }

  membersOf(etcd: Etcd): EtcdMembers {
    return this.etcds.get(etcd) as EtcdMembers;
  }

  disk(name: string): string {
    return join(this.directory, name);
  }

  async start(): Promise<void> {
    makeKeyFile(new NodeDisk(), systemRandom, join(this.directory, "kek"));
    for (const etcd of this.etcds.values()) {
      for (const service of etcd.services) void this.supervisor.run(this.placed(service));
      await etcd.ready();
    }
    for (const name of nodes) {
      this.setClock(name, 0);
      const command = () => this.nodeCommand(name);
      const service = { kind: "node", name, port: clientPort, dataDir: this.disk(name), command };
      void this.supervisor.run(this.placed(service as Service));
    }
  }

  /** Runs the service on its machine, as soon as that is on. */
  private placed(service: Service): Service {
    const { name } = service;
    const command = async (): Promise<string[]> => {
      await this.untilOn(name);
      const argv = await service.command();
      // The command can take long, because etcd replaces members. From here on, processes start
      // immediately.
      await this.untilOn(name);
      return this.network.on(name, argv);
    };
    return { ...service, command };
  }

  /** Outages can overlap, and the machine stays off until the last one has ended. */
  private async untilOn(name: string): Promise<void> {
    for (const outage of this.outages.get(name) ?? []) await outage;
  }

  /** The command that starts a node, with the flags that lead it to its etcd. */
  protected async startWords(name: string): Promise<string[]> {
    const group = groups.findIndex((names) => names.includes(name));
    const flags = {
      groups: groups.length,
      group,
      founders: groups[group].length,
      etcd: this.membersOf(homeOf(group)).urls,
      "directory-etcd": etcds.length === 1 ? [] : this.membersOf(directoryEtcd).urls,
    };
    return ["serve", ...flagsOf(flags)];
  }

  private async nodeCommand(name: string): Promise<string[]> {
    const address = this.network.address(name);
    const flags = {
      ...this.directories(name),
      port: clientPort,
      ...portSettings(this.authority, name, groups.length),
      bind: "*",
      "admin-bind": "0.0.0.0",
      requirepass: password,
      "protected-mode": "no",
      "enable-debug-command": "yes",
      // Less than the data, so that nodes also read from their disks.
      "cache-bytes": "4mb",
      ...(hasDecay && { "scrub-interval": "5s" }),
      kek: `file:${join(this.directory, "kek")}`,
      announce: `${address}:${clientPort}`,
    };
    const environment = [
      `NODE_OPTIONS=--require=${join(import.meta.dirname, "clock.cjs")}`,
      `CLOCK_OFFSET_FILE=${this.clockFile(name)}`,
    ];
    const words = await this.startWords(name);
    return commandOf([...words, ...flagsOf(flags)], { prefix: ["env", ...environment] });
  }

  dataDir(name: string): string {
    return this.disk(name);
  }

  stateDir(name: string): string {
    return join(this.directory, "state", name);
  }

  private directories(name: string): Record<string, string> {
    return { "data-dir": this.dataDir(name), "state-dir": this.stateDir(name) };
  }

  /**
   * Runs a command of an operator on the machine of a node.
   * @returns its exit status and its standard output.
   */
  async administer(name: string, command: readonly string[]): Promise<Ended> {
    const argv = commandOf([...command, ...flagsOf(this.directories(name))]);
    const log = join(this.directory, "operator.log");
    appendFileSync(log, `${new Date().toISOString()} ${name}: ${command.join(" ")}\n`);
    const started = new Process(this.network.on(name, argv), { log });
    const { status } = await started.ended;
    return { status, output: started.printed };
  }

  private clockFile(node: string): string {
    return join(this.directory, `${node}.clock`);
  }

  /** Sets the difference between the wall clock of a node and the right time. */
  setClock(node: string, offsetMs: number): void {
    writeFileSync(this.clockFile(node), String(offsetMs));
  }

  /** True if every etcd member has its data. */
  async hasAllMembers(): Promise<boolean> {
    const isHealthy = async (member: string): Promise<boolean> => {
      const url = `http://${this.network.address(member)}:2379/health`;
      const response = await fetch(url, { signal: AbortSignal.timeout(2000) }).catch(() => null);
      return response?.ok === true;
    };
    return !(await Promise.all(members.map(isHealthy))).includes(false);
  }

  protected pidsOf(name: string): number[] {
    const file = readFileSync(join(this.directory, "cluster.json"), "utf8");
    const { processes } = JSON.parse(file) as { processes: { name: string; pid: number }[] };
    return processes.filter((one) => one.name === name).map(({ pid }) => pid);
  }

  /** @returns false if no such process is running. */
  signal(name: string, signal: NodeJS.Signals): boolean {
    const reached = this.pidsOf(name).filter((pid) => {
      try {
        return process.kill(pid, signal);
      } catch {
        return false;
      }
    });
    return reached.length > 0;
  }

  /** Kills `target`, and keeps its machine off. @returns a function that starts it again. */
  async switchOff(name: string, target = name): Promise<() => void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.outages.get(name)?.add(promise);
    while (this.signal(target, "SIGKILL")) await delay(5);
    return () => {
      this.outages.get(name)?.delete(promise);
      resolve();
    };
  }

  /** Kills all members of an etcd. @returns a function that starts them again. */
  async switchOffEtcd(etcd: Etcd): Promise<() => void> {
    const starts = await Promise.all(etcd.members.map((name) => this.switchOff(name)));
    return () => {
      for (const start of starts) start();
    };
  }

  /** Deletes everything on the disk of a machine that is off. */
  wipe(name: string): void {
    for (const entry of readdirSync(this.disk(name)))
      rmSync(join(this.disk(name), entry), { recursive: true });
  }

  /** Like `wipe`, but keeps the machine's etcd member. */
  wipeData(name: string): void {
    this.wipe(relative(this.directory, this.dataDir(name)));
  }

  async stop(): Promise<void> {
    await this.supervisor.stop();
    for (const name of [...members, ...nodes]) execFileSync("umount", [this.disk(name)]);
  }
}
