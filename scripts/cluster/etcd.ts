/**
 * The etcd members. A member that has lost its data must not restart as the same member, because it
 * would break promises that it made to the others. It is removed and re-added as a new member.
 * @module
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { EtcdPorts } from "./ports.ts";
import type { Service } from "./supervisor.ts";

const binary = join(import.meta.dirname, "../../.etcd/etcd");
const retryMs = 200;
const requestMsMax = 2000;

interface ListedMember {
  readonly ID: string;
  /** Absent until the member has started. */
  readonly name?: string;
  readonly peerURLs: readonly string[];
}

/** How the members are reached. */
interface EtcdAccess {
  readonly scheme: "http" | "https";
  /** Calls etcd's JSON gateway. @returns null if the call fails. */
  post(url: string, body: object): Promise<unknown>;
}

const openAccess: EtcdAccess = {
  scheme: "http",
  async post(url, body) {
    const signal = AbortSignal.timeout(requestMsMax);
    const request = { method: "POST", body: JSON.stringify(body), signal };
    const response = await fetch(url, request).catch(() => null);
    return response?.ok ? response.json() : null;
  },
};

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

  private dataDir(n: number): string {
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
    if (!this.isNew && !this.hasData(n)) await this.replace(n);
    const all = this.names.map((name, m) => `${name}=${this.peerUrl(m)}`);
    const flags = {
      name: this.names[n],
      "data-dir": this.dataDir(n),
      "listen-client-urls": this.clientUrl(n),
      "advertise-client-urls": this.clientUrl(n),
      "listen-peer-urls": this.peerUrl(n),
      "initial-advertise-peer-urls": this.peerUrl(n),
      "initial-cluster": all.join(","),
      "initial-cluster-state": this.isNew ? "new" : "existing",
      // See docs/operations/etcd.md. Both etcd 3.4 and 3.6 know the flag by this name.
      "experimental-compaction-batch-limit": "100",
      "log-level": "warn",
    };
    return [binary, ...Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value])];
  }

  /** Resolves when a quorum has formed. */
  async ready(): Promise<void> {
    while ((await this.ask(0, "member/list", {})) === null) await delay(retryMs);
    this.isNew = false;
  }

  /** Registers a new member in place of the one that lost its data. Waits for the others. */
  private async replace(n: number): Promise<void> {
    const peerURLs = [this.peerUrl(n)];
    for (;;) {
      const list = (await this.ask(n + 1, "member/list", {})) as {
        members: ListedMember[];
      } | null;
      const old = list?.members.find((member) => member.peerURLs[0] === peerURLs[0]);
      if (old !== undefined && !old.name) return;
      if (old !== undefined) await this.ask(n + 1, "member/remove", { ID: old.ID });
      else if (list !== null) await this.ask(n + 1, "member/add", { peerURLs });
      await delay(retryMs);
    }
  }

  /**
   * Queries the members in turn, starting with number `first`. Returns null if none of them
   * responds.
   */
  private async ask(first: number, call: string, body: object): Promise<unknown> {
    for (let n = 0; n < this.hosts.length; n++) {
      const member = this.clientUrl((first + n) % this.hosts.length);
      const answer = await this.access.post(`${member}/v3/cluster/${call}`, body);
      if (answer !== null) return answer;
    }
    return null;
  }
}
