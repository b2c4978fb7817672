/**
 * Three etcd members with mutual TLS and a login, set up as in docs/operations/etcd.md.
 * @module
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { EtcdMembers } from "../../scripts/cluster/etcd.ts";
import type { Service } from "../../scripts/cluster/services.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { etcdEnvironment, tlsFlags } from "../support/etcd-settings.ts";
import { Authority } from "./authority.ts";
import type { Site } from "./site.ts";

const ports = { etcd: [11379, 11379, 11379], etcdPeers: [11380, 11380, 11380] };
const password = "password-for-etcd";
const requestMsMax = 10_000;

export class Etcd {
  readonly authority: Authority;
  readonly services: readonly Service[];
  private readonly site: Site;
  private readonly members: EtcdMembers;
  private generation = 0;

  constructor(site: Site) {
    this.site = site;
    const hosts = [1, 2, 3].map((n) => site.address(n));
    const connect = (url: string): GrpcConnection => {
      const files = ["ca.pem", "root.pem", "root.key"];
      const [ca, cert, key] = files.map((file) => String(this.authority.read(file)));
      return new GrpcConnection(url, { ca, cert, key });
    };
    const access = { scheme: "https", connect, signal: site.signal } as const;
    this.members = new EtcdMembers(site.directory, ports, { hosts, access });
    this.services = this.members.services;
    this.authority = new Authority(site.path("etc", "etcd"));
    // The JSON gateway refuses a certificate that has a common name.
    this.authority.issue("operator", { subject: "/O=operator" });
    // A learner accepts no login, so this certificate names the user.
    this.authority.issue("root", { subject: "/CN=root" });
    this.issueCertificates();
  }

  /** The lines for the configuration file of a node. */
  get settings() {
    return {
      etcd: this.members.urls,
      "etcd-ca": this.authority.path("ca.pem"),
      "etcd-cert": this.authority.path("client.pem"),
      "etcd-key": this.authority.path("client.key"),
      "etcd-user": "node",
      "etcd-password": password,
    };
  }

  issueCertificates(): void {
    for (const [n, { name }] of this.services.entries())
      this.authority.issue(name, { host: this.site.address(n + 1) });
    this.authority.issue("client");
  }

  private async post(url: string, body: object, headers = {}) {
    const files = ["ca.pem", "operator.pem", "operator.key"];
    const [ca, cert, key] = files.map((file) => this.authority.read(file));
    const signal = AbortSignal.timeout(requestMsMax);
    const sent = request(url, { method: "POST", ca, cert, key, headers, signal });
    const [response] = await once(sent.end(JSON.stringify(body)), "response");
    return JSON.parse(await text(response));
  }

  private async asRoot(url: string, body: object): Promise<unknown> {
    const login = new URL("/v3/auth/authenticate", url).href;
    // There is no token until authentication is enabled.
    const { token } = await this.post(login, { name: "root", password });
    const answer = await this.post(url, body, token ? { authorization: token } : {});
    assert(answer.code === undefined || /already exists/.test(answer.message), answer.message);
    return answer;
  }

  private call(path: string, body: object, url = this.members.urls[0]): Promise<unknown> {
    return this.site.eventually(`etcd accepts ${path}`, () =>
      this.asRoot(`${url}/v3/${path}`, body),
    );
  }

  /** Starts the members that are not running. One without data is registered as a new member. */
  async start(): Promise<void> {
    const { authority, site } = this;
    for (const service of this.services.filter(({ name }) => !site.isRunning(name))) {
      const files = ["ca.pem", `${service.name}.pem`, `${service.name}.key`];
      const [ca, cert, key] = files.map((file) => authority.path(file));
      const argv = [
        ...(await service.command()),
        ...tlsFlags({ ca, cert, key }),
        `--client-crl-file=${authority.path("ca.crl")}`,
        `--initial-cluster-token=strongroom-${this.generation}`,
        // These settings only save CPU time.
        ...["--heartbeat-interval=300", "--election-timeout=1500"],
      ];
      site.start(service.name, argv, etcdEnvironment);
    }
    for (const url of this.members.urls) await this.call("kv/range", { key: btoa("ready") }, url);
    await this.members.ready();
  }

  /** Starts an empty etcd, and creates its users. */
  async create(): Promise<void> {
    this.generation++;
    this.members.startOver();
    await this.start();
    for (const name of ["root", "node"]) {
      await this.call("auth/user/add", { name, password });
      await this.call("auth/user/grant", { user: name, role: "root" });
    }
    await this.call("auth/enable", {});
  }

  async kill(services = this.services): Promise<void> {
    await Promise.all(services.map(({ name }) => this.site.stop(name, "SIGKILL")));
  }

  /** Kills members, and deletes their data. */
  async destroy(services = this.services): Promise<void> {
    await this.kill(services);
    for (const { dataDir } of services) rmSync(dataDir, { recursive: true, force: true });
  }
}
