/**
 * Measures how write throughput grows with the number of etcds. On one machine, all etcds compete
 * for the same cores and disk, so a link with limited bandwidth in front of each one stands in for
 * the capacity of its own machines.
 * @module
 */
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, type Server } from "node:net";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline, Transform } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { EtcdMembers } from "../scripts/cluster/etcd.ts";
import { flagsOf, keyFile } from "../scripts/cluster/nodes.ts";
import { Services } from "../scripts/cluster/services.ts";
import { freePort, programIn } from "./servers.ts";

const mib = 2 ** 20;
const linkBytesPerMs = (2 * mib) / 1000;
/** The link may catch up by this much after a late timer. */
const burstMs = 20;
/** One hash tag for each group. Their slots are 3300, 7365 and 15495. */
const tags = ["b", "c", "a"];
const writersPerGroup = 8;
/** Random, so that compression cannot save bandwidth. */
const value = randomBytes(32 * 1024);
const warmUpMs = 2000;
const startMsMax = 60_000;
const ratioMin = 2.5;

/** Forwards connections to a port. All of them share the bandwidth toward it. */
function limitedLink(port: number): Server {
  let freeAtMs = 0;
  return createServer({ noDelay: true }, (client) => {
    const etcd = connect({ port, host: "127.0.0.1", noDelay: true });
    const limiter = new Transform({
      transform(chunk: Buffer, _encoding, done) {
        const nowMs = performance.now();
        freeAtMs = Math.max(freeAtMs, nowMs - burstMs) + chunk.length / linkBytesPerMs;
        setTimeout(done, Math.max(0, freeAtMs - nowMs), null, chunk);
      },
    });
    pipeline(client, limiter, etcd, client, () => {});
  });
}

/** Three groups of one node each, and etcds of one member each. */
class Rig {
  private readonly folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  private readonly supervisor = new Services(this.folder);
  private readonly links: Server[] = [];
  /** By group. */
  private readonly clients: Redis[] = [];

  /** @returns the URL of the etcd's link. */
  private async startEtcd(name: string): Promise<string> {
    const ports = { etcd: [await freePort()], etcdPeers: [await freePort()] };
    const etcd = new EtcdMembers(this.folder, ports, { name });
    void this.supervisor.run(etcd.services[0]);
    await etcd.ready();
    const port = await freePort();
    this.links.push(limitedLink(ports.etcd[0]).listen(port, "127.0.0.1"));
    return `http://127.0.0.1:${port}`;
  }

  async start(isShared: boolean): Promise<void> {
    const directory = await this.startEtcd("directory");
    for (const group of tags.keys()) {
      const name = `node-${group}`;
      const dataDir = join(this.folder, name);
      const port = await freePort();
      const flags = flagsOf({
        port,
        "peer-port": await freePort(),
        "admin-port": await freePort(),
        "data-dir": dataDir,
        kek: `file:${keyFile(this.folder)}`,
        group,
        groups: tags.length,
        founders: 1,
        copies: 1,
        etcd: isShared ? directory : await this.startEtcd(`home-${group}`),
        "directory-etcd": isShared ? [] : directory,
      });
      const command = async () => [...programIn(this.folder), "serve", ...flags];
      void this.supervisor.run({ kind: "node", name, port, dataDir, command });
      const client = new Redis({ port, retryStrategy: () => 200 });
      // The node is not listening yet.
      client.on("error", () => {});
      this.clients.push(client);
    }
    const endMs = performance.now() + startMsMax;
    for (const group of tags.keys())
      while ((await this.write(group, 0).catch(() => null)) === null) {
        if (performance.now() > endMs) throw new Error(`group ${group} did not start`);
        await sleep(200);
      }
  }

  private write(group: number, writer: number): Promise<unknown> {
    return this.clients[group].set(`{${tags[group]}}${writer}`, value);
  }

  /** @returns the acknowledged MiB per second while the first `busy` groups are being written. */
  async measure(busy: number, seconds: number): Promise<number> {
    const beginMs = performance.now() + warmUpMs;
    const endMs = beginMs + seconds * 1000;
    let bytes = 0;
    const writers = Array.from({ length: busy * writersPerGroup }, async (_, writer) => {
      while (performance.now() < endMs) {
        await this.write(writer % busy, writer);
        const nowMs = performance.now();
        if (nowMs >= beginMs && nowMs < endMs) bytes += value.length;
      }
    });
    await Promise.all(writers);
    return bytes / mib / seconds;
  }

  async stop(): Promise<void> {
    for (const client of this.clients) client.disconnect();
    await this.supervisor.stop();
    for (const link of this.links) link.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** @returns the throughput with one, two and three busy groups. */
async function ratesOf(isShared: boolean, seconds: number): Promise<number[]> {
  const rig = new Rig();
  try {
    await rig.start(isShared);
    const rates: number[] = [];
    for (const group of tags.keys()) rates.push(await rig.measure(group + 1, seconds));
    return rates;
  } finally {
    await rig.stop();
  }
}

/** Sets the exit status to 1 if three etcds do not reach `ratioMin` times the rate of one. */
export async function run(seconds: number): Promise<void> {
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const limit = (linkBytesPerMs * 1000) / mib;
  print(`\nlinks of ${limit} MiB/s to each etcd, load ${loadavg()[0].toFixed(1)}`);
  const shared = await ratesOf(true, seconds);
  const own = await ratesOf(false, seconds);
  const ratios = own.map((rate, n) => rate / shared[n]);
  for (const [n, ratio] of ratios.entries()) {
    const rates = `${own[n].toFixed(2)} MiB/s with an etcd each, ${shared[n].toFixed(2)} with one`;
    print(`  ${n + 1} busy  ${ratio.toFixed(2)}  ${rates}`);
  }
  if (ratios[tags.length - 1] >= ratioMin) return;
  print(`  three etcds reached less than ${ratioMin} times the throughput of one`);
  process.exitCode = 1;
}
