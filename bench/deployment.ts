/**
 * Starts Strongroom or Valkey as it runs in production: with TLS, an ACL user who is limited to a
 * key pattern, and either one node or three.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { storedScript } from "./application-loads.ts";
import {
  closeAll,
  condaProgram,
  freePort,
  makeEtcd,
  makeOurs,
  makeRedis,
  type Server,
} from "./servers.ts";

export const login = { username: "app", password: "benchmark" };
export const loginRules = `on >${login.password} ~app:* &app:* +@all -@dangerous +info`.split(" ");
const host = "127.0.0.1";
const electionAttempts = 300;

const urlOf = ({ port }: Server): string => `http://${host}:${port}`;

/** A node's ports, and an administrator's connection to it. */
interface Endpoint {
  readonly tlsPort: number;
  readonly plainPort: number;
  readonly admin: Redis;
}

export interface Deployment extends Endpoint {
  readonly name: string;
  /** The node that takes writes. */
  readonly primary: Server;
  /** One of the other nodes, if it also takes writes. */
  readonly follower: Endpoint | null;
  /** All nodes and etcd members. */
  readonly processes: readonly Server[];
  /** Empty for Valkey, and for a single node. */
  readonly etcdUrls: readonly string[];
  /** True if a client must send WAITAOF to learn that its write is on two disks. */
  readonly needsWait: boolean;
}

/** The options with which an application connects, for ioredis and `node:tls`. */
export function clientOptions({ tlsPort, plainPort }: Deployment, isPlain = false) {
  const tls = isPlain ? undefined : { rejectUnauthorized: false };
  return { host, port: isPlain ? plainPort : tlsPort, tls, ...login };
}

/** The same deployment, for clients that connect to a follower. Empty if they cannot. */
export function throughFollower(deployment: Deployment): Deployment[] {
  const { name, follower } = deployment;
  if (follower === null) return [];
  const { tlsPort, plainPort } = follower;
  return [{ ...deployment, name: `${name}, follower`, tlsPort, plainPort }];
}

export async function infoOf({ admin }: Deployment, section: string, field: string) {
  return Number(new RegExp(`\n${field}:(\\d+)`).exec(await admin.info(section))?.[1] ?? 0);
}

/** Makes the deployment a cache whose limit is what it needs for the keys that `fill` writes. */
export async function fillCache(deployment: Deployment, fill: () => Promise<unknown>) {
  const { admin } = deployment;
  await admin.flushall();
  await admin.config("SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "1gb");
  await fill();
  const uncounted = await infoOf(deployment, "memory", "mem_not_counted_for_evict");
  const used = await infoOf(deployment, "memory", "used_memory");
  await admin.config("SET", "maxmemory", used - uncounted);
}

/** @param run - Resolves with the number of operations that were completed in the meantime. */
export async function timed({ primary, processes }: Deployment, run: () => Promise<number>) {
  const totalSeconds = (): number => processes.reduce((sum, each) => sum + each.cpuSeconds(), 0);
  const before = { total: totalSeconds(), thread: primary.mainThreadMs(), ms: performance.now() };
  const count = await run();
  return {
    count,
    rate: (count * 1000) / (performance.now() - before.ms),
    threadUs: ((primary.mainThreadMs() - before.thread) * 1000) / count,
    totalUs: ((totalSeconds() - before.total) * 1e6) / count,
  };
}

/** Creates a self-signed certificate. @returns the paths of its files. */
export function makeCertificate(folder: string): { certificate: string; key: string } {
  const certificate = join(folder, "tls.crt");
  const key = join(folder, "tls.key");
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench";
  const files = ["-keyout", key, "-out", certificate];
  execFileSync("openssl", [...request.split(" "), ...files], { stdio: "pipe" });
  return { certificate, key };
}

/** The deployments of one comparison, which share a folder and a certificate. */
class Deployments {
  readonly all: Deployment[] = [];
  /** Every process that was created, for the caller to end. */
  readonly processes: Server[] = [];
  private readonly folder: string;
  private readonly nodeCount: number;
  private readonly certificate: string;
  private readonly key: string;

  constructor(folder: string, nodeCount: number) {
    this.folder = folder;
    this.nodeCount = nodeCount;
    ({ certificate: this.certificate, key: this.key } = makeCertificate(folder));
  }

  /** @param checkout - A built checkout, or undefined for this one. */
  async addStrongroom(name: string, checkout?: string): Promise<void> {
    const etcd = this.nodeCount === 1 ? [] : await makeEtcd(this.newFolder(), this.nodeCount);
    await this.start(etcd);
    const kek = randomBytes(32);
    const nodes = new Map<Server, number>();
    while (nodes.size < this.nodeCount) {
      const tlsPort = await freePort();
      const flags = ["--tls-port", tlsPort, "--tls-cert", this.certificate, "--tls-key", this.key];
      if (etcd.length > 0) flags.push("--founders", etcd.length, "--peer-port", await freePort());
      for (const member of etcd) flags.push("--etcd", urlOf(member));
      nodes.set(await makeOurs(name, this.newFolder(), checkout, flags.map(String), kek), tlsPort);
    }
    await this.add(nodes, etcd, false);
  }

  async addValkey(more: readonly string[] = []): Promise<void> {
    const nodes = new Map<Server, number>();
    while (nodes.size < this.nodeCount) {
      const tlsPort = await freePort();
      const [primary] = nodes.keys();
      const flags = [
        ...["--tls-port", tlsPort, "--tls-auth-clients", "no"],
        ...["--tls-cert-file", this.certificate, "--tls-key-file", this.key],
        ...["--repl-diskless-sync-delay", 0, ...more],
        ...(primary === undefined ? [] : ["--replicaof", host, primary.port]),
      ].map(String);
      const program = condaProgram("valkey-server");
      nodes.set(await makeRedis("Valkey", this.newFolder(), "always", program, flags), tlsPort);
    }
    await this.add(nodes, [], this.nodeCount > 1);
  }

  private newFolder(): string {
    return mkdtempSync(join(this.folder, "server-"));
  }

  private async start(servers: readonly Server[]): Promise<void> {
    this.processes.push(...servers);
    await Promise.all(servers.map((server) => server.start()));
  }

  /** @param nodes - The TLS port of each node. */
  private async add(nodes: Map<Server, number>, etcd: readonly Server[], needsWait: boolean) {
    await this.start([...nodes.keys()]);
    const { primary, admin } = await findPrimary([...nodes.keys()]);
    const portsOf = (node: Server) => ({
      tlsPort: nodes.get(node) as number,
      plainPort: node.port,
    });
    const processes = [...nodes.keys(), ...etcd];
    const other = needsWait ? undefined : [...nodes.keys()].find((node) => node !== primary);
    const follower = other ? { ...portsOf(other), admin: new Redis(other.port, host) } : null;
    const { name } = primary;
    const etcdUrls = etcd.map(urlOf);
    const ports = portsOf(primary);
    this.all.push({ name, primary, ...ports, admin, follower, processes, etcdUrls, needsWait });
    await admin.call("ACL", "SETUSER", login.username, ...loginRules);
    await admin.call("SCRIPT", "LOAD", storedScript);
  }
}

/** Ends all deployments that `use` has added, and deletes their files. */
export async function withDeployments<T>(
  nodeCount: number,
  use: (deployments: Deployments) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const deployments = new Deployments(folder, nodeCount);
  try {
    return await use(deployments);
  } finally {
    for (const { admin, follower } of deployments.all) {
      admin.disconnect();
      follower?.admin.disconnect();
    }
    await closeAll(deployments.processes, folder);
  }
}

async function findPrimary(nodes: readonly Server[]): Promise<{ primary: Server; admin: Redis }> {
  for (let attempt = 0; attempt < electionAttempts; attempt++) {
    const primary = nodes[attempt % nodes.length];
    const admin = new Redis({ host, port: primary.port });
    const info = await admin.info("replication");
    // A follower may also report `role:master`, but has no replicas.
    if (info.includes(`connected_slaves:${nodes.length - 1}`)) return { primary, admin };
    admin.disconnect();
    await sleep(100);
  }
  throw new Error(`${nodes[0].name} has no primary`);
}
