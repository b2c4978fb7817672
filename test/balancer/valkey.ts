/**
 * For comparison: a Valkey primary with two replicas, each of which syncs every write. HAProxy
 * sends all clients to the primary. Before the primary stops, it hands over with FAILOVER.
 * @module
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { flagsOf } from "../../scripts/cluster/nodes.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { Process } from "../support/process.ts";
import { adminPassword, guideConfiguration, Site, servers, user, userRules } from "./site.ts";

const program = join(import.meta.dirname, "../../.conda/valkey-server/bin/valkey-server");

/** Clients have no server until HAProxy has found the new primary, so it checks often. */
const checks = String.raw`option tcp-check
    timeout check 2s
    tcp-check send AUTH\ ${adminPassword}\r\nINFO\ replication\r\nQUIT\r\n
    tcp-check expect string role:master
    default-server check port 6379 inter 100ms fall 1 rise 1 on-marked-down shutdown-sessions
`;

export class ValkeySite extends Site {
  protected readonly configuration = guideConfiguration.replace(
    /option httpchk.*default-server.*?\n/s,
    checks,
  );

  protected async startServers(): Promise<void> {
    for (const server of servers) await this.startServer(server, 0);
    await this.untilReplicating(0);
  }

  private async startServer(server: number, primary: number): Promise<void> {
    const { ports, authority } = this;
    const name = `valkey-${server + 1}`;
    const dir = join(this.folder, name);
    mkdirSync(dir, { recursive: true });
    const flags = flagsOf({
      dir,
      bind: this.hostOf(server),
      "replica-announce-ip": this.hostOf(server),
      port: ports.plain,
      "tls-port": ports.tls,
      "tls-cert-file": authority.path("server.pem"),
      "tls-key-file": authority.path("server.key"),
      "tls-auth-clients": "no",
      requirepass: adminPassword,
      masterauth: adminPassword,
      appendonly: "yes",
      appendfsync: "always",
      "repl-diskless-sync-delay": 0,
    });
    flags.push("--user", user.name, ...userRules.split(" "));
    if (server !== primary) flags.push("--replicaof", this.hostOf(primary), `${ports.plain}`);
    this.processes[server] = new Process([program, ...flags], this.logOf(name));
    await this.processes[server].untilPrinted("Ready to accept connections");
  }

  private async untilReplicating(primary: number): Promise<void> {
    const info = async () => String(await this.call(primary, "INFO", "replication"));
    await until(async () => (await info()).match(/state=online/g)?.length === 2);
  }

  async handOver(): Promise<void> {
    const former = await this.leader();
    const [next, third] = [1, 2].map((n) => (former + n) % servers.length);
    const address = [this.hostOf(next), this.ports.plain];
    await this.call(former, "FAILOVER", "TO", ...address);
    await until(async () => /no-failover/.test(String(await this.call(former, "INFO"))));
    await this.call(third, "REPLICAOF", ...address);
    await this.untilReplicating(next);
  }

  /** Only the primary has clients, so it is the one that stops. */
  async restart(): Promise<void> {
    const former = await this.leader();
    await this.handOver();
    const primary = await this.leader();
    await this.stop(former);
    await this.startServer(former, primary);
    await this.untilReplicating(primary);
    await this.untilChecked();
  }
}
