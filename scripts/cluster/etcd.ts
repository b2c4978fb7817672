/**
 * The etcd members. A member that has lost its data must not restart as the same member, because it
 * would break promises that it made to the others. It is replaced as in `cluster join --replace`.
 * @module
 */

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isStrongroomError } from "../../src/base/errors.ts";
import { waitUntil } from "../../src/base/wait-until.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { keepingAlive, systemScheduler } from "../../src/platform/process/scheduler.ts";
import { MemberList } from "../../src/storage/log/etcd/members/member-list.ts";
import type { EtcdPorts } from "./ports.ts";
import type { Service } from "./services.ts";

export const etcdProgram = join(import.meta.dirname, "../../.etcd/etcd");
const retryMs = 200;

/** Without Go, the program may be Debian's etcd 3.4. */
function compactionFlag(): string {
  const isOld = /Version: 3\.[45]\./.test(execFileSync(etcdProgram, ["--version"]).toString());
  return isOld ? "experimental-compaction-batch-limit" : "compaction-batch-limit";
}

/** How the members are reached. */
interface EtcdAccess {
  readonly scheme: "http" | "https";
  connect(url: string): GrpcConnection;
  /** Ends all waiting for the members. */
  readonly signal?: AbortSignal;
}

const openAccess: EtcdAccess = { scheme: "http", connect: (url) => new GrpcConnection(url) };

interface EtcdPlace {
  /** The prefix of the members' names. */
  readonly name?: string;
  /** The addresses of the members, if they do not share a machine. */
  readonly hosts?: readonly string[];
  readonly access?: EtcdAccess;
}

export class EtcdMembers {
  private readonly names: readonly string[];
  private readonly directory: string;
  private readonly ports: EtcdPorts;
  private readonly hosts: readonly string[];
  private readonly access: EtcdAccess;
  /** The members are still starting for the first time. */
  private isNew: boolean;

  constructor(
    directory: string,
    ports: EtcdPorts,
    {
      name = "etcd",
      hosts = ports.etcd.map(() => "127.0.0.1"),
      access = openAccess,
    }: EtcdPlace = {},
  ) {
    this.directory = directory;
    this.ports = ports;
    this.hosts = hosts;
    this.access = access;
    this.names = hosts.map((_, n) => `${name}-${n + 1}`);
    this.isNew = ports.etcd.every((_, n) => !this.hasData(n));
  }

  /** The members' URLs for clients. */
  get urls(): string[] {
    return this.hosts.map((_, n) => this.clientUrl(n));
  }

  /** Lets the members form a new, empty etcd. Call it after all of them have lost their data. */
  startOver(): void {
    this.isNew = true;
  }

  private clientUrl(n: number): string {
    return `${this.access.scheme}://${this.hosts[n]}:${this.ports.etcd[n]}`;
  }

  private peerUrl(n: number): string {
    return `${this.access.scheme}://${this.hosts[n]}:${this.ports.etcdPeers[n]}`;
  }

  dataDir(n: number): string {
    return join(this.directory, this.names[n]);
  }

  private hasData(n: number): boolean {
    return existsSync(join(this.dataDir(n), "member"));
  }

  get services(): Service[] {
    return this.ports.etcd.map((port, n) => ({
      kind: "etcd",
      name: this.names[n],
      port,
      dataDir: this.dataDir(n),
      command: () => this.command(n),
    }));
  }

  private async command(n: number): Promise<string[]> {
    if (!this.isNew && !this.hasData(n)) await keepingAlive(() => this.replace(n));
    if (!this.isNew) void this.promote(n);
    return [...this.argvOf(n), "--initial-cluster-state", this.isNew ? "new" : "existing"];
  }

  /** The command line of a member. Unlike its service, this does not repair a loss of data. */
  argvOf(n: number): string[] {
    const all = this.names.map((name, m) => `${name}=${this.peerUrl(m)}`);
    const flags = {
      name: this.names[n],
      "data-dir": this.dataDir(n),
      "listen-client-urls": this.clientUrl(n),
      "advertise-client-urls": this.clientUrl(n),
      "listen-peer-urls": this.peerUrl(n),
      "initial-advertise-peer-urls": this.peerUrl(n),
      "initial-cluster": all.join(","),
      // See docs/operations/etcd.md.
      [compactionFlag()]: "100",
      "backend-batch-interval": "2s",
      "backend-batch-limit": "100",
      "log-level": "warn",
    };
    return [etcdProgram, ...Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value])];
  }

  /** Resolves when a quorum has formed. */
  async ready(): Promise<void> {
    await keepingAlive(() => this.poll(this.urls, async (list) => (await list.read()).length > 0));
    this.access.signal?.throwIfAborted();
    this.isNew = false;
  }

  /** Adds a learner in place of the member that lost its data. Waits for the others. */
  private replace(n: number): Promise<void> {
    const peerUrl = this.peerUrl(n);
    return this.poll(this.urls.toSpliced(n, 1), async (list) => {
      const old = (await list.read()).find((one) => one.peerUrl === peerUrl);
      if (old?.clientUrl === "") return true;
      await list.advance({ peerUrl, replaces: old?.id, hasStore: true, wasAdded: false });
      return false;
    });
  }

  /** Promotes the member if it is a learner, which it may have been since an earlier run. */
  private promote(n: number): Promise<void> {
    const joiner = {
      peerUrl: this.peerUrl(n),
      replaces: undefined,
      hasStore: true,
      wasAdded: true,
    };
    return this.poll(this.urls, async (list) => (await list.advance(joiner)).kind === "done");
  }

  private async poll(urls: string[], isDone: (list: MemberList) => Promise<boolean>) {
    const { connect, signal } = this.access;
    const ports = { clock: systemClock, random: systemRandom, scheduler: systemScheduler };
    const list = new MemberList({ connect, endpoints: urls.length > 0 ? urls : this.urls }, ports);
    const attempt = (): Promise<boolean> =>
      isDone(list).catch((error) => {
        if (!isStrongroomError(error, "LOG_UNREACHABLE") && !signal?.aborted) throw error;
        return false;
      });
    await waitUntil(ports, { pollMs: retryMs, ...(signal && { signal }) }, attempt);
    list.close();
  }
}
