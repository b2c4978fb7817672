/**
 * Three nodes and one etcd member, behind the HAProxy configuration of the guide.
 * @module
 */
import { join } from "node:path";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import { flagsOf } from "../../scripts/cluster/nodes.ts";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { Process } from "../support/process.ts";
import { failureTimeout, placeOf, startProgram, untilReady } from "../support/program.ts";
import { adminPassword, guideConfiguration, Site, servers, user, userRules } from "./site.ts";

export class StrongroomSite extends Site {
  protected readonly configuration = guideConfiguration;
  private etcdUrls: string[] = [];
  private restarts = 0;

  protected async startServers(): Promise<void> {
    const { ports, folder } = this;
    makeKeyFile(new NodeDisk(), systemRandom, join(folder, "kek"));
    const etcd = new EtcdMembers(folder, { etcd: [ports.etcd], etcdPeers: [ports.etcdPeer] });
    this.processes[servers.length + 1] = new Process(etcd.argvOf(0), this.logOf("etcd"));
    this.etcdUrls = etcd.urls;
    await etcd.ready();
    for (const server of servers) this.startNode(server);
    await this.ready();
    await this.call(0, "ACL", "SETUSER", user.name, ...userRules.split(" "));
  }

  private directoriesOf(server: number) {
    const dataDir = join(this.folder, `node-${server + 1}`);
    return { dataDir, stateDir: `${dataDir}-state` };
  }

  private startNode(server: number): void {
    const { ports, authority } = this;
    const host = this.hostOf(server);
    const flags = flagsOf({
      etcd: this.etcdUrls,
      founders: servers.length,
      kek: `file:${join(this.folder, "kek")}`,
      bind: host,
      announce: `${host}:${ports.plain}`,
      port: ports.plain,
      "tls-port": ports.tls,
      "tls-cert": authority.path("server.pem"),
      "tls-key": authority.path("server.key"),
      "peer-port": ports.peer,
      "admin-port": 0,
      "health-bind": host,
      "health-port": ports.health,
      "failure-timeout": failureTimeout,
    });
    const words = ["serve", ...placeOf(this.directoriesOf(server)), ...flags];
    const environment = { STRONGROOM_REQUIREPASS: adminPassword };
    const log = this.logOf(`node-${server + 1}`);
    this.processes[server] = startProgram(words, { environment, ...log });
  }

  private ready(): Promise<void> {
    const nodes = servers.map((n) => ({ ...this.directoriesOf(n), process: this.processes[n] }));
    return untilReady(...nodes);
  }

  async handOver(): Promise<void> {
    await this.call(((await this.leader()) + 1) % servers.length, "CLUSTER", "FAILOVER");
  }

  /** Every node has clients, so they take turns. */
  async restart(): Promise<void> {
    const server = this.restarts++ % servers.length;
    await this.stop(server);
    this.startNode(server);
    await this.ready();
    await this.untilChecked();
  }
}
