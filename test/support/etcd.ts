/**
 * Runs etcd clusters on loopback. scripts/etcd.sh installs the server.
 * @module
 */

import { cpSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import type { EtcdPorts } from "../../scripts/cluster/ports.ts";
import { GrpcConnection, type GrpcTls } from "../../src/platform/net/grpc.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { type EtcdTlsFiles, etcdEnvironment, tlsFlags } from "./etcd-settings.ts";
import { freePort, Process, temporaryFolder } from "./server.ts";

const connect = (url: string, tls: GrpcTls) => new GrpcConnection(url, tls);

interface EtcdOptions {
  readonly members?: number;
  /** Additional flags of each member. */
  readonly flags?: readonly string[];
  /** Files for TLS, for clients and for the members. */
  readonly tls?: EtcdTlsFiles;
  readonly clientTls?: GrpcTls;
}

export class EtcdCluster {
  readonly folder = temporaryFolder();
  readonly members: EtcdMembers;
  private readonly processes: Process[] = [];
  private readonly options: EtcdOptions;

  private constructor(options: EtcdOptions, ports: EtcdPorts) {
    this.options = options;
    const access = {
      scheme: options.tls === undefined ? "http" : "https",
      connect: (url: string) => connect(url, options.clientTls ?? {}),
    } as const;
    this.members = new EtcdMembers(this.folder, ports, { access });
  }

  static async start(options: EtcdOptions = {}): Promise<EtcdCluster> {
    const ports = () => Promise.all(Array.from({ length: options.members ?? 1 }, freePort));
    const cluster = new EtcdCluster(options, { etcd: await ports(), etcdPeers: await ports() });
    await cluster.restart();
    return cluster;
  }

  get endpoints(): string[] {
    return this.members.urls;
  }

  /** @param flags - They override the usual ones. */
  startMember(n: number, ...flags: string[]): void {
    const { tls, flags: common = [] } = this.options;
    const argv = [...this.members.argvOf(n), ...(tls ? tlsFlags(tls) : []), ...common, ...flags];
    this.processes[n] = new Process(argv, { environment: etcdEnvironment });
  }

  /** Waits until every member answers and knows a leader. */
  async ready(): Promise<void> {
    const tls = this.options.clientTls ?? {};
    for (const [n, started] of this.processes.entries()) {
      const channel = new EtcdChannel({ connect, endpoints: [this.endpoints[n]], tls });
      const answers = (): Promise<boolean> => {
        if (!started.alive) throw new Error(`etcd has exited: ${started.output}`);
        // A linearizable read needs a leader.
        const range = new MessageWriter().data(1, Buffer.from("ready"));
        return channel.call("/etcdserverpb.KV/Range", range, 1000).then(() => true, isReady);
      };
      await until(answers, () => started.output).finally(() => channel.close());
    }
  }

  async kill(n: number): Promise<void> {
    await this.processes[n].stop("SIGKILL");
  }

  signal(n: number, name: "SIGSTOP" | "SIGCONT"): void {
    this.processes[n].signal(name);
  }

  async stop(): Promise<void> {
    for (const n of this.processes.keys()) await this.kill(n);
  }

  /** Copies the data of the stopped members, or puts a copy back. */
  copyData(direction: "save" | "restore"): void {
    const backup = join(this.folder, "backup");
    mkdirSync(backup, { recursive: true });
    for (const { name, dataDir } of this.members.services) {
      const paths = [dataDir, join(backup, name)] as const;
      const [from, to] = direction === "save" ? paths : [paths[1], paths[0]];
      rmSync(to, { recursive: true, force: true });
      cpSync(from, to, { recursive: true });
    }
  }

  /** Stops the members, and starts them again: after a backup, from that backup, or empty. */
  async interrupt(how: "save" | "restore" | "lose"): Promise<void> {
    await this.stop();
    if (how !== "lose") this.copyData(how);
    else for (const { dataDir } of this.members.services) rmSync(dataDir, { recursive: true });
    await this.restart();
  }

  async restart(): Promise<void> {
    for (const n of this.endpoints.keys()) this.startMember(n);
    await this.ready();
  }

  /** Calls one method without any retry. */
  async call(path: string, message = new MessageWriter()): Promise<Buffer> {
    const tls = this.options.clientTls ?? {};
    const channel = new EtcdChannel({ connect, endpoints: this.endpoints, tls });
    try {
      return await channel.call(path, message, 10_000);
    } finally {
      channel.close();
    }
  }
}

/** With authentication, a refusal shows that the member works. */
function isReady(error: Error): boolean {
  return /user name is empty|permission denied/.test(error.message);
}
