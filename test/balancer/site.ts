/**
 * Three servers with TLS and an ACL user behind HAProxy. Each has its own loopback address.
 * @module
 */
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { Authority } from "../lifecycle/authority.ts";
import { freePort } from "../support/ports.ts";
import { Process } from "../support/process.ts";
import { type Argument, Client, type Reply } from "../support/resp.ts";

export const adminPassword = "admin-password";
export const user = { name: "app", password: "app-password" };
export const userRules = `on >${user.password} ~* &* +@all -@dangerous +info`;
export const servers = [0, 1, 2];

const guide = join(import.meta.dirname, "../../docs/operations/cluster.md");

/** The configuration in the guide. */
export const guideConfiguration = readFileSync(guide, "utf8")
  .split("\n### Behind a load balancer\n")[1]
  .split("```\n")[1];

type Ports = Record<"balancer" | "plain" | "tls" | "health" | "peer" | "etcd" | "etcdPeer", number>;

export abstract class Site {
  protected readonly folder: string;
  protected readonly authority: Authority;
  protected readonly processes: Process[] = [];
  protected ports!: Ports;
  private readonly network = `127.77.${randomInt(256)}.`;

  /** @param folder - For data, certificates and logs. */
  constructor(folder: string) {
    this.folder = folder;
    this.authority = new Authority(join(folder, "certificates"));
    this.authority.issue("server");
  }

  /** Resolves once all three servers are serving. */
  protected abstract startServers(): Promise<void>;
  /** With the addresses and ports of the guide. */
  protected abstract readonly configuration: string;
  /** Makes another server the leader. */
  abstract handOver(): Promise<void>;
  /** Stops a server that has clients cleanly, and waits until it is in service again. */
  abstract restart(): Promise<void>;

  async start(): Promise<void> {
    const names = ["balancer", "plain", "tls", "health", "peer", "etcd", "etcdPeer"] as const;
    this.ports = {} as Ports;
    for (const name of names) this.ports[name] = await freePort();
    await this.startServers();
    const { balancer, plain, tls, health } = this.ports;
    const file = join(this.folder, "haproxy.cfg");
    const text = this.configuration
      .replace("bind :6380", `bind 127.0.0.1:${balancer}`)
      .replace("port 6379", `port ${plain}`)
      .replace("port 6383", `port ${health}`)
      .replaceAll(/10\.0\.0\.(\d):6380/g, `${this.network}$1:${tls}`);
    writeFileSync(file, text);
    const haproxy = new Process(["/usr/sbin/haproxy", "-db", "-f", file], this.logOf("haproxy"));
    this.processes[servers.length] = haproxy;
    const answers = async (): Promise<boolean> => {
      const client = await Client.open(this.address).catch(() => null);
      client?.close();
      return client !== null;
    };
    await until(answers, () => haproxy.output);
    await this.untilChecked();
  }

  /** Gives HAProxy time for the checks after which it uses a server. */
  protected untilChecked(): Promise<void> {
    return pause(1200);
  }

  get caFile(): string {
    return this.authority.path("ca.pem");
  }

  /** Where clients connect. */
  get address() {
    return { host: "127.0.0.1", port: this.ports.balancer, ca: this.authority.read("ca.pem") };
  }

  protected hostOf(server: number): string {
    return `${this.network}${server + 1}`;
  }

  protected logOf(name: string): { log: string } {
    return { log: join(this.folder, `${name}.log`) };
  }

  /** Runs a command as the administrator, bypassing HAProxy. */
  async call(server: number, ...words: Argument[]): Promise<Reply> {
    const client = await Client.open({ host: this.hostOf(server), port: this.ports.plain });
    try {
      await client.call("AUTH", adminPassword);
      return await client.call(...words);
    } finally {
      client.close();
    }
  }

  protected async leader(): Promise<number> {
    let found = -1;
    await until(async () => {
      const roles = await Promise.all(servers.map((server) => this.call(server, "ROLE")));
      found = roles.findIndex((role) => String(role).startsWith("master"));
      return found >= 0;
    });
    return found;
  }

  protected async stop(server: number): Promise<void> {
    const { status, output } = await this.processes[server].stop();
    assert.equal(status, 0, output);
  }

  async close(): Promise<void> {
    await Promise.all(this.processes.map((one) => one.stop("SIGKILL")));
  }
}
