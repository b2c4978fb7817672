/**
 * Measures the time without writes when the leader of three nodes on this machine changes.
 * @module
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { GapClock } from "./failover.ts";
import { freePort } from "./servers.ts";

const root = new URL("..", import.meta.url).pathname;

interface Cluster {
  readonly folder: string;
  readonly nodes: readonly number[];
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
  return { folder, nodes: ports.nodes, stop };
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

export async function run(rounds: number): Promise<void> {
  const print = (line: string): void => void process.stdout.write(`${line}\n`);
  const cluster = await startCluster();
  try {
    print(`\ncluster of three nodes, ${rounds} rounds, load ${loadavg()[0]?.toFixed(1)}`);
    const [handovers, kills] = await measureGaps(cluster, rounds);
    const all = (times: number[]): string => times.map((ms) => Math.round(ms)).join(", ");
    print(`  no writes after CLUSTER FAILOVER: ${all(handovers)} ms`);
    print(`  no writes after a kill of the leader: ${all(kills)} ms`);
  } finally {
    await cluster.stop();
  }
}
