/**
 * Measures what little memory costs: nodes with the limits of small containers serve the same keys
 * as Valkey, which has no limit. A node is only shown its limit, so the peak says whether it fits.
 * @module
 */
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shownMemory } from "../test/support/shown-memory.ts";
import { benchmarkFor, clients, fill, type Load } from "./load.ts";
import {
  type CompareOptions,
  closeAll,
  condaProgram,
  makeOurs,
  makeRedis,
  memoryOf,
  type Server,
} from "./servers.ts";
import { median } from "./statistics.ts";

const limitsMib = [192, 256, 512, 1024];
const keys = 250_000;
const valueBytes = 300;
const sampleMs = 10;
/** Time for V8 to compile the code of a load. */
const warmUpSeconds = 2;

const loads: readonly Load[] = [
  ["GET", "key:__rand_int__"],
  ["SET", "key:__rand_int__", randomBytes(valueBytes).toString("base64").slice(0, valueBytes)],
].map((command) => ({ name: command[0], command, pipeline: 1, requests: 0 }));

/** Without the program's files, which the kernel can drop when a container is full. */
const anonymousMib = ({ pid }: Server): number => memoryOf(pid, "RssAnon") / 2 ** 20;

async function makeServers(folder: string): Promise<Server[]> {
  const servers: Server[] = [];
  for (const mib of limitsMib) {
    const node = await makeOurs(`${mib} MiB`, mkdtempSync(join(folder, "node-")));
    node.launcher = ["env", `NODE_OPTIONS=${shownMemory(mib).NODE_OPTIONS}`];
    servers.push(node);
  }
  return [...servers, await makeRedis("Valkey", folder, "always", condaProgram("valkey-server"))];
}

/** The servers take turns. @returns the median rate of each. */
async function ratesOf(
  servers: readonly Server[],
  load: Load,
  { rounds, seconds }: CompareOptions,
): Promise<number[]> {
  const rates = servers.map((): number[] => []);
  for (const { port } of servers) await benchmarkFor(port, load, keys, warmUpSeconds);
  for (let round = 0; round < rounds; round++)
    for (const [n, server] of servers.entries()) {
      rates[n].push((await benchmarkFor(server.port, load, keys, seconds)).rate);
      await server.quiet();
    }
  return rates.map(median);
}

function print(label: string, cells: readonly (string | number)[]): void {
  const texts = cells.map((cell) => cell.toLocaleString("en", { maximumFractionDigits: 0 }));
  console.log(label.padEnd(20) + texts.map((text) => text.padStart(10)).join(""));
}

async function compare(servers: readonly Server[], options: CompareOptions): Promise<void> {
  const names = servers.map(({ name }) => name);
  print("", names);
  let peaks = servers.map(anonymousMib);
  print("MiB when empty", peaks);
  using _sampler = setInterval(() => {
    peaks = servers.map((server, n) => Math.max(peaks[n], anonymousMib(server)));
  }, sampleMs);
  for (const server of servers) {
    await fill(server.port, keys, valueBytes);
    await server.quiet();
  }
  for (const load of loads) print(`${load.name} per second`, await ratesOf(servers, load, options));
  print("MiB at the peak", peaks);
}

export async function compareSmall(options: CompareOptions): Promise<void> {
  console.log(`\nSmall containers, ${keys} keys of ${valueBytes} bytes, ${clients} clients`);
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const servers = await makeServers(folder);
  try {
    for (const server of servers) await server.start();
    await compare(servers, options);
  } finally {
    await closeAll(servers, folder);
  }
}
