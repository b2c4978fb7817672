/**
 * Three members of etcd and three nodes per group, each on its own machine with a small disk.
 * @module
 */

import { execFileSync, spawn } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import { type Service, Supervisor } from "../../scripts/cluster/supervisor.ts";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { program as bundle } from "../support/program.ts";
import type { Network } from "./network.ts";
import { groups, members, nodes } from "./options.ts";

export const clientPort = 6379;
const etcdPorts = { etcd: [2379, 2379, 2379], etcdPeers: [2380, 2380, 2380] };
const root = join(import.meta.dirname, "../..");
const strongroom = ["sh", join(root, "scripts/run.sh"), bundle];
const diskMebibytes = { etcd: 1024, node: 256 };

const flagsOf = (flags: Readonly<Record<string, string | number>>): string[] =>
  Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)]);

export class FaultCluster {
  readonly directory: string;
  private readonly network: Network;
  private readonly supervisor: Supervisor;
  private readonly etcd: EtcdMembers;
  /** Machines that are switched off. The promise resolves when they are on again. */
  private readonly off = new Map<string, Promise<void>>();

  /** @param directory - For logs, keys and the disks. */
  constructor(directory: string, network: Network) {
    this.directory = directory;
    this.network = network;
    this.supervisor = new Supervisor(directory);
    for (const name of [...members, ...nodes]) {
      const size = diskMebibytes[name.startsWith("etcd") ? "etcd" : "node"];
      mkdirSync(this.disk(name));
      const options = `size=${size}m,mode=0700`;
      execFileSync("mount", ["-t", "tmpfs", "-o", options, name, this.disk(name)]);
    }
    const hosts = members.map((name) => network.address(name));
    this.etcd = new EtcdMembers(directory, etcdPorts, hosts);
  }

  disk(name: string): string {
    return join(this.directory, name);
  }

  async start(): Promise<void> {
    makeKeyFile(new NodeDisk(), systemRandom, join(this.directory, "kek"));
    for (const service of this.etcd.services) void this.supervisor.run(this.placed(service));
    await this.etcd.ready();
    for (const name of nodes) {
      this.setClock(name, 0);
      const command = async () => this.nodeCommand(name);
      const service = { kind: "node", name, port: clientPort, dataDir: this.disk(name), command };
      void this.supervisor.run(this.placed(service as Service));
    }
  }

  /** Runs the service on its machine, as soon as that is on. */
  private placed(service: Service): Service {
    const { name } = service;
    const command = async (): Promise<string[]> => {
      await this.off.get(name);
      const argv = await service.command();
      // The command can take long, because etcd replaces members. From here on, processes start
      // immediately.
      while (this.off.has(name)) await this.off.get(name);
      return this.network.on(name, argv);
    };
    return { ...service, command };
  }

  private nodeCommand(name: string): string[] {
    const address = this.network.address(name);
    const flags = {
      ...this.directories(name),
      groups: groups.length,
      group: groups.findIndex((names) => names.includes(name)),
      founders: groups.find((names) => names.includes(name))?.length ?? 0,
      port: clientPort,
      bind: "*",
      "protected-mode": "no",
      "enable-debug-command": "yes",
      // Less than the data, so that nodes also read from their disks.
      "cache-bytes": "4mb",
      kek: `file:${join(this.directory, "kek")}`,
      announce: `${address}:${clientPort}`,
    };
    const environment = [
      `NODE_OPTIONS=--require=${join(import.meta.dirname, "clock.cjs")}`,
      `CLOCK_OFFSET_FILE=${this.clockFile(name)}`,
    ];
    return [
      ...["env", ...environment, ...strongroom, "serve", ...flagsOf(flags)],
      ...members.flatMap((member) => ["--etcd", `http://${this.network.address(member)}:2379`]),
    ];
  }

  private directories(name: string): Record<string, string> {
    return { "data-dir": this.disk(name), "state-dir": join(this.directory, "state", name) };
  }

  /**
   * Runs a command of an operator on the machine of a node.
   * @param printed - Gets its standard output.
   * @returns whether it succeeded.
   */
  async administer(
    name: string,
    command: readonly string[],
    printed = (_: Buffer) => {},
  ): Promise<boolean> {
    const argv = [...strongroom, ...command, ...flagsOf(this.directories(name))];
    const [program, ...args] = this.network.on(name, argv);
    const log = openSync(join(this.directory, "operator.log"), "a");
    writeSync(log, `${new Date().toISOString()} ${name}: ${command.join(" ")}\n`);
    const child = spawn(program as string, args, { stdio: ["ignore", "pipe", log] });
    child.stdout?.on("data", (part: Buffer) => {
      writeSync(log, part);
      printed(part);
    });
    const status = await new Promise((resolve) => child.once("close", resolve));
    closeSync(log);
    return status === 0;
  }

  private clockFile(node: string): string {
    return join(this.directory, `${node}.clock`);
  }

  /** Sets the difference between the wall clock of a node and the right time. */
  setClock(node: string, offsetMs: number): void {
    writeFileSync(this.clockFile(node), String(offsetMs));
  }

  /** @returns false if the process is not running. */
  signal(name: string, signal: NodeJS.Signals | 0): boolean {
    const file = readFileSync(join(this.directory, "cluster.json"), "utf8");
    const { processes } = JSON.parse(file) as { processes: { name: string; pid: number }[] };
    const pid = processes.find((one) => one.name === name)?.pid;
    try {
      return pid !== undefined && process.kill(pid, signal);
    } catch {
      return false;
    }
  }

  /** Kills the process. @returns a function that starts it again. */
  async switchOff(name: string): Promise<() => void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.off.set(name, promise);
    while (this.signal(name, "SIGKILL")) await delay(5);
    return () => {
      this.off.delete(name);
      resolve();
    };
  }

  /** Deletes everything on the disk of a machine that is off. */
  wipe(name: string): void {
    for (const entry of readdirSync(this.disk(name)))
      rmSync(join(this.disk(name), entry), { recursive: true });
  }

  async stop(): Promise<void> {
    await this.supervisor.stop();
    for (const name of [...members, ...nodes]) execFileSync("umount", [this.disk(name)]);
  }
}
