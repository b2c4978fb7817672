/**
 * Compares Strongroom with durable Valkey, and with other commits, on the requests of applications.
 * The deployments alternate, and each result is the median of the rounds. A slow disk hides a
 * server's own work, so every throughput is reported together with its CPU time.
 * @module
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { basename } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type TLSSocket } from "node:tls";
import { promisify } from "node:util";
import {
  type ApplicationLoad,
  applicationKeys,
  applicationLoads,
  type Command,
  cacheValueBytes,
  mainLoads,
  newsChannel,
} from "./application-loads.ts";
import {
  clientOptions,
  type Deployment,
  fillCache,
  infoOf,
  login,
  throughFollower,
  timed,
  withDeployments,
} from "./deployment.ts";
import { latenciesAt } from "./fixed-rate.ts";
import { runJobs } from "./jobs.ts";
import { clients, fill } from "./load.ts";
import type { CompareOptions } from "./servers.ts";
import { condaProgram } from "./servers.ts";
import { geometricMean, median, quantile } from "./statistics.ts";

const benchmark = condaProgram("valkey-server", "valkey-benchmark");
/** Time for the clients' TLS handshakes. */
const connectMs = 500;
/** Time for V8 to compile the code of a load. */
const warmUpSeconds = 2;

interface ApplicationOptions extends CompareOptions {
  /** Operations per second at which latency is measured, or 0 to skip that. */
  readonly rate: number;
  /**
   * Loads the commits at the same time, without Valkey and followers. They then share the machine's
   * changes of speed, which otherwise hide a difference of a few percent.
   */
  readonly together: boolean;
  /** Strongroom records all access to all keys in its audit log, unlike the other commits. */
  readonly audited: boolean;
  /** Does not repeat the loads through a follower. */
  readonly leaderOnly: boolean;
}

interface Result {
  /** Operations per second. */
  readonly rate: number;
  /** CPU time per operation in microseconds: of the serving thread, and of all processes. */
  readonly threadUs: number;
  readonly totalUs: number;
}

function commandsFor({ needsWait }: Deployment, load: ApplicationLoad): readonly Command[] {
  return needsWait && !load.isRead ? [...load.commands, ["WAITAOF", "1", "1", "0"]] : load.commands;
}

function benchmarkArgs(deployment: Deployment, isPlain = false): string[] {
  const { host, port } = clientOptions(deployment, isPlain);
  const address = ["-h", host, "-p", port, ...(isPlain ? [] : ["--tls", "--insecure"])];
  const user = ["--user", login.username, "-a", login.password];
  return [...address, ...user, "-c", clients, "-r", applicationKeys, "--csv"].map(String);
}

async function callsOf(deployment: Deployment, [name]: Command): Promise<number> {
  const { admin } = deployment;
  const line = new RegExp(`cmdstat_${name}:calls=(\\d+)`, "i");
  return Number(line.exec(await admin.info("commandstats"))?.[1] ?? 0);
}

/** The server counts the operations, because the client's own figure includes its handshakes. */
async function saturate(deployment: Deployment, load: ApplicationLoad, seconds: number) {
  if (load.commands.length === 0)
    return timed(deployment, () => runJobs(deployment, 3 * seconds, load.isPlain));
  const commands = commandsFor(deployment, load);
  const words = commands.flatMap((command) => [";", ...command]).slice(1);
  const mode = ["-k", load.reconnects ? "0" : "1", "--duration", String(Math.ceil(seconds) + 60)];
  const args = [...benchmarkArgs(deployment, load.isPlain), ...mode, "--", ...words];
  const client = spawn(benchmark, args, { stdio: ["ignore", "ignore", "pipe"] });
  const errors = text(client.stderr);
  try {
    await sleep(connectMs);
    const before = await callsOf(deployment, commands[0]);
    const result = await timed(deployment, async () => {
      await sleep(seconds * 1000);
      return (await callsOf(deployment, commands[0])) - before;
    });
    if (client.exitCode !== null) throw new Error(`${load.name} failed: ${await errors}`);
    return result;
  } finally {
    client.kill("SIGKILL");
    await errors;
  }
}

/** The subscriber discards its messages, because parsing them would make it the bottleneck. */
async function subscribe(deployment: Deployment): Promise<TLSSocket> {
  const { host, port, tls, username, password } = clientOptions(deployment);
  const socket = connect({ host, port, ...tls });
  socket.write(`AUTH ${username} ${password}\r\nSUBSCRIBE ${newsChannel}\r\n`);
  await once(socket, "data");
  return socket.resume();
}

/** Writes the keys that a load reads or evicts, and connects its subscribers. */
async function prepare(deployment: Deployment, load: ApplicationLoad) {
  const { before, cacheKeys, subscribers = 0 } = load;
  if (cacheKeys !== undefined)
    await fillCache(deployment, () => fill(deployment.plainPort, cacheKeys, cacheValueBytes));
  const eachKey = ["-n", String(applicationKeys), "--sequential", "--"];
  if (before !== undefined)
    await promisify(execFile)(benchmark, [...benchmarkArgs(deployment), ...eachKey, ...before]);
  return Promise.all(Array.from({ length: subscribers }, () => subscribe(deployment)));
}

/** Measures and prints one load. @returns the result of each deployment. */
async function compareLoad(
  deployments: readonly Deployment[],
  load: ApplicationLoad,
  { rounds, seconds, rate, together }: ApplicationOptions,
): Promise<Result[]> {
  const subscribers: TLSSocket[] = [];
  for (const deployment of deployments) {
    if (deployment.tlsPort !== deployment.follower?.tlsPort)
      subscribers.push(...(await prepare(deployment, load)));
    await saturate(deployment, load, warmUpSeconds);
  }
  const all = deployments.map((of) => ({ of, results: [] as Result[], ms: [] as number[][] }));
  const turns = Array.from({ length: rounds }, (_, n) => (n % 2 ? all.toReversed() : all)).flat();
  const atOnce = together ? all.length : 1;
  for (let n = 0; n < turns.length; n += atOnce)
    await Promise.all(
      turns.slice(n, n + atOnce).map(async ({ of, results }) => {
        results.push(await saturate(of, load, seconds));
      }),
    );
  if (rate > 0 && load.commands.length > 0 && !load.reconnects && !load.isPlain)
    for (const { of, ms } of turns)
      ms.push(await latenciesAt(of, commandsFor(of, load), rate, seconds));
  for (const socket of subscribers) socket.destroy();
  for (const deployment of load.cacheKeys === undefined ? [] : deployments)
    if ((await infoOf(deployment, "stats", "evicted_keys")) === 0)
      throw new Error(`${deployment.name} has evicted no keys`);
  const medians = all.map(({ results }) => ({
    rate: median(results.map((result) => result.rate)),
    threadUs: median(results.map((result) => result.threadUs)),
    totalUs: median(results.map((result) => result.totalUs)),
  }));
  console.log(`  ${load.name}`);
  for (const [n, { of, ms }] of all.entries()) print(of, medians[n], medians[0], ms);
  return medians;
}

/** @param latenciesMs - Those of each round. */
function print({ name }: Deployment, result: Result, ours: Result, latenciesMs: number[][]): void {
  const at = (share: number) => median(latenciesMs.map((ms) => quantile(ms, share))).toFixed(1);
  const cells = [
    `${(ours.rate / result.rate).toFixed(2)} of ${name.padEnd(20)}`,
    `${Math.round(result.rate).toLocaleString("en")}/s`.padStart(9),
    `thread ${result.threadUs.toFixed(1).padStart(6)} µs`,
    `all ${result.totalUs.toFixed(1).padStart(6)} µs`,
    ...(latenciesMs.length === 0 ? [] : [`p50 ${at(0.5)} ms`, `p99 ${at(0.99)} ms`]),
  ];
  console.log(`    ${cells.join("  ")}`);
}

/** @param rows - For each load, the result of each deployment. */
function printMeans(deployments: readonly Deployment[], rows: readonly Result[][]): void {
  for (let n = 1; n < deployments.length && rows.length > 0; n++) {
    const rates = rows.map((row) => row[0].rate / row[n].rate);
    const thread = geometricMean(rows.map((row) => row[0].threadUs / row[n].threadUs));
    console.log(
      `  geometric mean of ${rows.length} loads: ${geometricMean(rates).toFixed(2)} of ` +
        `${deployments[n].name} (lowest ${Math.min(...rates).toFixed(2)}), with ` +
        `${thread.toFixed(2)} times the CPU time in the serving thread`,
    );
  }
}

/** @returns Strongroom's rate divided by Valkey's, by the name of the load. */
export async function compareApplications(nodes: number, options: ApplicationOptions) {
  const { names, rounds, rate, together } = options;
  const loads = applicationLoads.filter(({ name }) => names.length === 0 || names.includes(name));
  const ratios = new Map<string, number>();
  if (loads.length === 0) return ratios;
  const size = nodes === 1 ? "one node" : `${nodes} nodes`;
  const latency = rate > 0 ? `, latency at ${rate}/s` : "";
  console.log(`\nApplications, ${size}, ${clients} clients, ${rounds} rounds${latency}`);
  return withDeployments(nodes, async (deployments) => {
    await deployments.addStrongroom("strongroom");
    if (options.audited) await deployments.all[0].admin.call("ACL", "SETUSER", "audit:*", "~*");
    if (!together) await deployments.addValkey();
    for (const other of options.beside) await deployments.addStrongroom(basename(other), other);
    const followers =
      together || options.leaderOnly ? [] : deployments.all.flatMap(throughFollower);
    const all = [...deployments.all, ...followers];
    const rows: Result[][] = [];
    for (const load of loads) {
      const row = await compareLoad(all, load, options);
      if (!together) ratios.set(load.name, row[0].rate / row[1].rate);
      if (mainLoads.includes(load)) rows.push(row);
    }
    printMeans(all, rows);
    return ratios;
  });
}
