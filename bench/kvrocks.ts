/**
 * Compares Strongroom with Kvrocks on data that is much larger than their caches. Both get the same
 * cache and write buffer. Neither syncs before it replies, because Kvrocks would sync each command
 * of a pipeline separately. Kvrocks uses several cores, so the figure to compare is the CPU time of
 * all threads, including the flushes and compactions that a load leaves running.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { benchmarkFor, clients, keyName, type Load } from "./load.ts";
import type { CompareOptions } from "./servers.ts";
import {
  ChildServer,
  closeAll,
  condaProgram,
  diskBytes,
  freePort,
  makeOurs,
  type Server,
} from "./servers.ts";

const version = "2.14.0";
const cacheMib = 32;
/** The default of `--flush-bytes`. */
const writeBufferMib = 16;
const valueBytes = 300;
const batch = 1000;
const documentCount = 200_000;
/** Time for V8 to compile the code of a load. */
const warmUpSeconds = 2;

const randomValue = (): Buffer => randomBytes(valueBytes);

const commands = [
  ["GET", "key:__rand_int__"],
  ["SET", "key:__rand_int__", randomValue().toString("base64").slice(0, valueBytes)],
  ["ZADD", "scores", "__rand_int__", "key:__rand_int__"],
];
const loads: readonly Load[] = commands.flatMap((command) => [
  { name: command[0], command, pipeline: 1, requests: 0 },
  { name: `${command[0]} -P 16`, command, pipeline: 16, requests: 0 },
]);

async function makeKvrocks(folder: string, compression: string): Promise<Server> {
  const port = await freePort();
  const settings = {
    port,
    bind: "127.0.0.1",
    dir: folder,
    "log-dir": folder,
    "rocksdb.block_cache_size": cacheMib,
    "rocksdb.write_buffer_size": writeBufferMib,
    "rocksdb.compression": compression,
    "rocksdb.compression_start_level": 0,
  };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
  return new ChildServer("Kvrocks", port, [condaProgram("kvrocks"), ...flags]);
}

/** Starts Strongroom and Kvrocks, whose files are in the subfolders `ours` and `theirs`. */
async function withServers(
  compression: string,
  use: (servers: readonly Server[], folder: string) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  for (const name of ["ours", "theirs"]) mkdirSync(join(folder, name), { mode: 0o700 });
  const flags = ["--appendfsync", "everysec", "--cache-bytes", `${cacheMib}mb`];
  if (compression !== "no") flags.push("--compress", "on");
  const servers = [
    await makeOurs("strongroom", join(folder, "ours"), undefined, flags),
    await makeKvrocks(join(folder, "theirs"), compression),
  ];
  try {
    for (const server of servers) await server.start();
    await use(servers, folder);
  } finally {
    await closeAll(servers, folder);
  }
}

/** Sends the same batches to all servers. @param argumentsOf - Those for one key or member. */
async function fill(
  servers: readonly Server[],
  [name, ...first]: readonly string[],
  count: number,
  argumentsOf: (n: number) => (string | number | Buffer)[],
): Promise<void> {
  const connections = servers.map(({ port }) => new Redis({ port, protocol: 2 }));
  try {
    for (let from = 0; from < count; from += batch) {
      const length = Math.min(batch, count - from);
      const rest = Array.from({ length }, (_, n) => argumentsOf(from + n)).flat();
      await Promise.all(connections.map((client) => client.call(name, ...first, ...rest)));
    }
  } finally {
    for (const client of connections) client.disconnect();
  }
}

/** Makes Kvrocks move all its data into the last level of its tree, where it is smallest. */
async function compact({ port }: Server): Promise<void> {
  const client = new Redis({ port, protocol: 2 });
  try {
    await client.call("COMPACT");
    do await sleep(500);
    while ((await client.info("rocksdb")).includes("is_compacting:yes"));
  } finally {
    client.disconnect();
  }
}

const quiet = (servers: readonly Server[]) => Promise.all(servers.map((one) => one.quiet()));

async function compareLoad(
  servers: readonly Server[],
  load: Load,
  keys: number,
  { rounds, seconds }: CompareOptions,
): Promise<void> {
  for (const { port } of servers) await benchmarkFor(port, load, keys, warmUpSeconds);
  await quiet(servers);
  const all = servers.map((server) => ({ server, before: server.cpuSeconds(), requests: 0 }));
  for (let round = 0; round < rounds; round++)
    for (const one of round % 2 === 0 ? all : all.toReversed())
      one.requests += seconds * (await benchmarkFor(one.server.port, load, keys, seconds)).rate;
  await quiet(servers);
  const us = all.map((one) => ((one.server.cpuSeconds() - one.before) * 1e6) / one.requests);
  console.log(`  ${load.name}: ${(us[0] / us[1]).toFixed(2)} times the CPU time`);
  for (const [n, { server, requests }] of all.entries()) {
    const cells = [
      server.name.padEnd(10),
      `${Math.round(requests / rounds / seconds).toLocaleString("en")}/s`.padStart(10),
      `${us[n].toFixed(1)} µs`.padStart(9),
      `${Math.round(server.rssBytes() / 2 ** 20)} MiB`.padStart(9),
    ];
    console.log(`    ${cells.join("  ")}`);
  }
}

/** An order of about 550 bytes. Its field names repeat, but its ids and numbers are random. */
function orderOf(n: number): string {
  const oneOf = (words: string): string => words.split(" ")[randomInt(words.split(" ").length)];
  const item = () => ({
    sku: `SKU-${randomInt(100_000)}`,
    category: oneOf("books clothing electronics garden groceries sports toys"),
    quantity: randomInt(1, 5),
    unitPrice: randomInt(20_000) / 100,
  });
  return JSON.stringify({
    id: randomUUID(),
    createdAt: new Date(Date.UTC(2026, 0) + 60_000 * n + randomInt(60_000)).toISOString(),
    status: oneOf("pending paid shipped delivered returned"),
    customer: { id: randomInt(1e7), email: `${randomBytes(5).toString("hex")}@example.com` },
    address: { country: oneOf("DE FR GB JP US"), postalCode: String(randomInt(10_000, 100_000)) },
    payment: { method: oneOf("card invoice transfer"), currency: oneOf("EUR GBP JPY USD") },
    items: Array.from({ length: randomInt(2, 7) }, item),
  });
}

/** The logs are left out, because their size does not grow with the data. */
function compareDisk(compression: string): Promise<void> {
  return withServers(compression, async (servers, folder) => {
    let textBytes = 0;
    await fill(servers, ["MSET"], documentCount, (n) => {
      const order = orderOf(n);
      textBytes += order.length;
      return [keyName(n), order];
    });
    await compact(servers[1]);
    await quiet(servers);
    await servers[0].stop();
    const ours = diskBytes(join(folder, "ours/data/store"));
    const theirs = diskBytes(join(folder, "theirs"), ".sst");
    const each = (bytes: number): string => `${Math.round(bytes / documentCount)} bytes`;
    console.log(
      `  JSON of ${each(textBytes)}, compression ${compression}: ${(ours / theirs).toFixed(2)} ` +
        `times the disk space (${each(ours)}, Kvrocks ${each(theirs)})`,
    );
  });
}

export async function compareKvrocks(keys: number, options: CompareOptions): Promise<void> {
  const { names } = options;
  const installer = new URL("../scripts/conda.sh", import.meta.url).pathname;
  execFileSync("sh", [installer, `kvrocks=${version}`], { stdio: "inherit" });
  const isChosen = (name: string): boolean => names.length === 0 || names.includes(name);
  const chosen = loads.filter(({ name }) => isChosen(name));
  console.log(`\n${keys.toLocaleString("en")} keys, ${clients} clients`);
  if (chosen.length > 0)
    await withServers("no", async (servers) => {
      await fill(servers, ["MSET"], keys, (n) => [keyName(n), randomValue()]);
      await fill(servers, ["ZADD", "scores"], keys, (n) => [n, keyName(n)]);
      await compact(servers[1]);
      for (const load of chosen) await compareLoad(servers, load, keys, options);
    });
  if (isChosen("disk")) for (const name of ["no", "snappy", "zstd"]) await compareDisk(name);
}
