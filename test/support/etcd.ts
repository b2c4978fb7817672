/**
 * Runs etcd clusters on loopback. scripts/etcd.sh installs the server.
 * @module
 */

import { cpSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { GrpcConnection, type GrpcTls } from "../../src/platform/net/grpc.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { freePort, Process, root, temporaryFolder } from "./server.ts";

export const etcdProgram = join(root, ".etcd/etcd");
const readyMsMax = 30_000;
const connect = (url: string, tls: GrpcTls) => new GrpcConnection(url, tls);

interface EtcdOptions {
  readonly members?: number;
  /** Additional flags of each member. */
  readonly flags?: readonly string[];
  /** Files for TLS, for clients and for the members. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly clientTls?: GrpcTls;
}

interface EtcdMember {
  readonly name: string;
  readonly port: number;
  readonly peerPort: number;
  process: Process | null;
}

export class EtcdCluster {
  readonly folder = temporaryFolder();
  readonly members: EtcdMember[] = [];
  private readonly options: EtcdOptions;

  private constructor(options: EtcdOptions) {
    this.options = options;
  }

  static async start(options: EtcdOptions = {}): Promise<EtcdCluster> {
    if (!existsSync(etcdProgram))
      throw new Error("etcd is missing: run scripts/etcd.sh, which says what it needs");
    const cluster = new EtcdCluster(options);
    for (let n = 0; n < (options.members ?? 1); n++) {
      const port = await freePort();
      const peerPort = await freePort();
      cluster.members.push({ name: `m${n}`, port, peerPort, process: null });
    }
    for (const n of cluster.members.keys()) cluster.startMember(n);
    await cluster.ready();
    return cluster;
  }

  private get scheme(): string {
    return this.options.tls === undefined ? "http" : "https";
  }

  get endpoints(): string[] {
    return this.members.map(({ port }) => `${this.scheme}://127.0.0.1:${port}`);
  }

  /** @param changed - Flags that replace the usual ones or add to them. */
  startMember(n: number, changed: Readonly<Record<string, string>> = {}): void {
    const member = this.members[n];
    const { tls } = this.options;
    const client = `${this.scheme}://127.0.0.1:${member.port}`;
    const peers = this.members.map(({ name, peerPort }) => `${name}=http://127.0.0.1:${peerPort}`);
    const flags: Record<string, string> = {
      name: member.name,
      "data-dir": join(this.folder, member.name),
      "listen-client-urls": client,
      "advertise-client-urls": client,
      "listen-peer-urls": `http://127.0.0.1:${member.peerPort}`,
      "initial-advertise-peer-urls": `http://127.0.0.1:${member.peerPort}`,
      "initial-cluster": peers.join(),
      // etcd 3.6 can panic if an election starts while it replays more than 100 entries without a
      // snapshot ("error scanning unapplied entries"), which happens on a busy machine.
      "snapshot-count": "100",
      "log-level": "error",
      ...(tls && { "trusted-ca-file": tls.ca, "cert-file": tls.cert, "key-file": tls.key }),
      ...changed,
    };
    const all = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const mutual = tls === undefined ? [] : ["--client-cert-auth"];
    member.process = new Process([etcdProgram, ...all, ...mutual, ...(this.options.flags ?? [])]);
  }

  /** Waits until every running member answers and knows a leader. */
  async ready(): Promise<void> {
    const tls = this.options.clientTls ?? {};
    for (const [n, endpoint] of this.endpoints.entries()) {
      const channel = new EtcdChannel({ connect, endpoints: [endpoint], tls });
      const deadline = Date.now() + readyMsMax;
      for (;;) {
        const { process: started } = this.members[n];
        if (started?.alive !== true) throw new Error(`no etcd: ${started?.output}`);
        // A linearizable read needs a leader.
        const range = new MessageWriter().data(1, Buffer.from("ready"));
        const answer = channel.call("/etcdserverpb.KV/Range", range, 1000);
        if (await answer.then(() => true, isReady)) break;
        if (Date.now() > deadline) throw new Error(`etcd is not ready: ${started.output}`);
        await pause(30);
      }
      channel.close();
    }
  }

  async kill(n: number): Promise<void> {
    const member = this.members[n];
    member.process?.signal("SIGKILL");
    await member.process?.ended;
  }

  signal(n: number, name: "SIGSTOP" | "SIGCONT"): void {
    this.members[n]?.process?.signal(name);
  }

  async stop(): Promise<void> {
    for (const n of this.members.keys()) await this.kill(n);
  }

  /** Copies the data of the stopped members, or puts a copy back. */
  copyData(direction: "save" | "restore"): void {
    const backup = join(this.folder, "backup");
    mkdirSync(backup, { recursive: true });
    for (const { name } of this.members) {
      const paths = [join(this.folder, name), join(backup, name)] as const;
      const [from, to] = direction === "save" ? paths : [paths[1], paths[0]];
      rmSync(to, { recursive: true, force: true });
      cpSync(from, to, { recursive: true });
    }
  }

  /** Stops the members, and starts them again: after a backup, from that backup, or empty. */
  async interrupt(how: "save" | "restore" | "lose"): Promise<void> {
    await this.stop();
    if (how !== "lose") this.copyData(how);
    else for (const { name } of this.members) rmSync(join(this.folder, name), { recursive: true });
    await this.restart();
  }

  async restart(): Promise<void> {
    for (const n of this.members.keys()) this.startMember(n);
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
