/**
 * Measures a cluster of three nodes on this machine: the time without writes when the leader
 * changes, writes compared with the throughput of etcd alone, and reads at the leader compared with
 * a single node. All parts take turns in one run, because the speed of the machine changes.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { GrpcConnection } from "../src/platform/net/grpc.ts";
import { EtcdChannel } from "../src/storage/log/etcd/client/channel.ts";
import { GapClock } from "./failover.ts";
import { benchmark, fill, type Load, valueBytes } from "./load.ts";
import { freePort, makeServers } from "./servers.ts";

const root = new URL("..", import.meta.url).pathname;
const keys = 100_000;
const set: Load = { name: "SET -P 16", command: ["-t", "set"], pipeline: 16, requests: 200_000 };
const get: Load = { name: "GET -P 16", command: ["-t", "get"], pipeline: 16, requests: 1_000_000 };
/** Under this load, the leader has up to 4 entries of about this size in flight. */
const putBytes = 256 * 1024;
const putsInFlight = 4;
const putMs = 5000;
/** Followers and etcd stay busy for a few seconds after the last write. */
const flushMs = 10_000;

interface Cluster {
  readonly folder: string;
  readonly nodes: readonly number[];
  readonly etcd: readonly number[];
  stop(): Promise<void>;
}

async function startCluster(): Promise<Cluster> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const port = await freePort();
  const script = [join(root, "scripts/run.sh"), join(root, "scripts/cluster/main.ts")];
  const args = [...script, "--data-dir", folder, "--port", String(port)];
  const launcher: ChildProcess = spawn("sh", args, { stdio: ["ignore", "pipe", "inherit"] });
  const ended = new Promise((resolve) => launcher.once("exit", resolve));
  await new Promise<void>((resolve, reject) => {
    launcher.stdout?.on("data", (text: Buffer) => text.includes("is ready") && resolve());
    launcher.once("exit", () => reject(new Error("the cluster did not start")));
  });
  const ports = JSON.parse(readFileSync(join(folder, "ports.json"), "utf8")) as Cluster;
  const stop = async (): Promise<void> => {
    launcher.kill("SIGTERM");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  };
  return { folder, nodes: ports.nodes, etcd: ports.etcd, stop };
}

function ask(port: number, command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1");
    socket.once("error", reject);
    socket.once("close", () => reject(new Error("no reply")));
    socket.once("data", (reply) => {
      resolve(reply.toString("latin1"));
      socket.destroy();
    });
    socket.write(`${command}\r\n`);
  });
}

async function leaderOf({ nodes }: Cluster): Promise<number> {
  for (;;) {
    for (const port of nodes)
      if ((await ask(port, "ROLE").catch(() => "")).includes("master")) return port;
    await sleep(100);
  }
}

/** @returns the times without writes, in milliseconds: after handovers, and after kills. */
async function measureGaps(cluster: Cluster, rounds: number): Promise<[number[], number[]]> {
  const clock = new GapClock(cluster.nodes);
  const handovers: number[] = [];
  const kills: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const leader = await leaderOf(cluster);
    handovers.push(await clock.around(() => ask(leader, "CLUSTER FAILOVER")));
    const next = await leaderOf(cluster);
    const list = readFileSync(join(cluster.folder, "cluster.json"), "utf8");
    const { processes } = JSON.parse(list) as { processes: { port: number; pid: number }[] };
    const { pid = 0 } = processes.find(({ port }) => port === next) ?? {};
    kills.push(await clock.around(async () => process.kill(pid, "SIGKILL")));
    // The killed node starts again, and can lead in the next round.
    while ((await ask(next, "DBSIZE").catch(() => "")) === "") await sleep(100);
  }
  clock.stop();
  return [handovers, kills];
}

/** Writes values directly to etcd. @returns Bytes per second. */
async function putRate({ etcd }: Cluster): Promise<number> {
  const endpoints = etcd.map((port) => `http://127.0.0.1:${port}`);
  const channel = new EtcdChannel({
    connect: (url, tls) => new GrpcConnection(url, tls),
    endpoints,
  });
  const value = randomBytes(putBytes);
  const beginMs = performance.now();
  let bytes = 0;
  const put = async (n: number): Promise<void> => {
    const key = Buffer.from(`/bench/${n}`);
    while (performance.now() < beginMs + putMs) {
      await channel.transact({ success: [{ kind: "put", key, value }] }, 30_000);
      bytes += putBytes;
    }
  };
  await Promise.all(Array.from({ length: putsInFlight }, (_, n) => put(n)));
  const seconds = (performance.now() - beginMs) / 1000;
  channel.close();
  return bytes / seconds;
}

function median(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(values.length / 2)] ?? 0;
}

async function measureLoads(cluster: Cluster, rounds: number): Promise<string[]> {
  const { ours: single, close } = await makeServers();
  const puts: number[] = [];
  const sets: number[] = [];
  const gets: number[] = [];
  const alone: number[] = [];
  try {
    await single.start();
    await fill(single.port, keys);
    await fill(await leaderOf(cluster), keys);
    await sleep(flushMs);
    for (let round = 0; round < rounds; round++) {
      gets.push((await benchmark(await leaderOf(cluster), get, keys)).rate);
      alone.push((await benchmark(single.port, get, keys)).rate);
    }
    for (let round = 0; round < rounds; round++) {
      puts.push(await putRate(cluster));
      sets.push((await benchmark(await leaderOf(cluster), set, keys)).rate * valueBytes);
    }
  } finally {
    await close();
  }
  const mib = (values: number[]): string => `${(median(values) / 2 ** 20).toFixed(1)} MiB/s`;
  const each = (values: number[]): string => `${Math.round(median(values)).toLocaleString("en")}/s`;
  const ratio = (one: number[], other: number[]) => (median(one) / median(other)).toFixed(2);
  return [
    `SET -P 16  ${ratio(sets, puts)} of etcd alone (${mib(sets)} to ${mib(puts)})`,
    `GET -P 16  ${ratio(gets, alone)} of a single node (${each(gets)} to ${each(alone)})`,
  ];
}

export async function run(rounds: number): Promise<void> {
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const cluster = await startCluster();
  try {
    print(`\ncluster of three nodes, ${rounds} rounds, load ${loadavg()[0]?.toFixed(1)}`);
    const [handovers, kills] = await measureGaps(cluster, rounds);
    const all = (times: number[]): string => times.map((ms) => Math.round(ms)).join(", ");
    print(`  no writes after CLUSTER FAILOVER: ${all(handovers)} ms`);
    print(`  no writes after a kill of the leader: ${all(kills)} ms`);
    for (const line of await measureLoads(cluster, rounds)) print(`  ${line}`);
  } finally {
    await cluster.stop();
  }
}
