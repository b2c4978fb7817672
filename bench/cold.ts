/**
 * A data set far larger than memory, on a disk whose reads take 1 ms (slow-disk.c). 50 clients use
 * random keys. One more client reads a key that is in memory, and its latency is measured.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { benchmarkFor, type Load, valueBytes } from "./load.ts";
import { makeRivals, type Server } from "./servers.ts";

/** 100 MiB of values, with caches of 16 MiB. */
const keys = 100_000;
const cacheMebibytes = 16;
const fillKeys = 1000;
const pauseMs = 5;

const key = "key:__rand_int__";
const loads: readonly Load[] = [
  { name: "GET", command: ["GET", key], pipeline: 1, requests: 2000 },
  { name: "GET -P 16", command: ["GET", key], pipeline: 16, requests: 4000 },
  { name: "MGET of 8", command: ["MGET", ...Array(8).fill(key)], pipeline: 1, requests: 500 },
  { name: "APPEND", command: ["APPEND", key, "x"], pipeline: 1, requests: 2000 },
];

/** Uses MSET, because kvrocks would sync after each SET of a pipeline. */
async function fill(port: number): Promise<void> {
  const socket = connect(port, "127.0.0.1");
  const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
  for (let first = 0; first < keys; first += fillKeys) {
    const pairs = Array.from({ length: fillKeys }, (_, n) => {
      const name = `key:${String(first + n).padStart(12, "0")}`;
      return bulk(name) + bulk(randomBytes(valueBytes / 2).toString("hex"));
    });
    socket.write(`*${2 * fillKeys + 1}\r\n${bulk("MSET")}${pairs.join("")}`);
    const [reply] = await once(socket, "data");
    if (String(reply) !== "+OK\r\n") throw new Error(String(reply));
  }
  socket.destroy();
}

/** Reads one key repeatedly until `work` has finished. @returns the sorted latencies in ms. */
async function hotWaits(port: number, work: Promise<unknown>): Promise<number[]> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  const waits: number[] = [];
  let isOver = false;
  const end = (): boolean => (isOver = true);
  work.then(end, end);
  while (!isOver) {
    const begin = performance.now();
    socket.write("GET hot\r\n");
    await once(socket, "data");
    waits.push(performance.now() - begin);
    await sleep(pauseMs);
  }
  socket.destroy();
  return waits.sort((one, other) => one - other);
}

async function measure({ name, port }: Server, load: Load, seconds: number): Promise<void> {
  execFileSync("redis-cli", ["-p", String(port), "SET", "hot", "1"]);
  const work = benchmarkFor(port, load, keys, seconds);
  const waits = await hotWaits(port, work);
  const at = (share: number): string => waits[Math.floor(waits.length * share)].toFixed(1);
  const rate = `${Math.round((await work).rate).toLocaleString("en")}/s`;
  const hot = `a key in memory: median ${at(0.5)} ms, p99 ${at(0.99)} ms`;
  process.stdout.write(
    `  ${load.name.padEnd(10)} ${name.padEnd(10)} ${rate.padStart(9)}  ${hot}\n`,
  );
}

/** @param seconds - For each load and server. */
export async function run(seconds: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const library = join(folder, "slow-disk.so");
  const switchFile = join(folder, "slow");
  const source = new URL("slow-disk.c", import.meta.url).pathname;
  execFileSync("cc", ["-O2", "-shared", "-fPIC", source, "-o", library]);
  const { servers, close } = await makeRivals(
    { fsync: "always", cacheBytes: `${cacheMebibytes}mb` },
    [
      ...["--rocksdb.block_cache_size", String(cacheMebibytes)],
      ...["--rocksdb.write_buffer_size", String(cacheMebibytes / 2)],
    ],
  );
  const onDisk = servers.filter(({ name }) => name !== "Valkey");
  try {
    Object.assign(process.env, { LD_PRELOAD: library, SLOW_DISK: switchFile });
    for (const server of onDisk) await server.start();
    delete process.env.LD_PRELOAD;
    for (const server of onDisk) await fill(server.port);
    for (const server of onDisk) await server.quiet();
    writeFileSync(switchFile, "");
    // The first requests also pay for JIT compilation and thread creation.
    for (const server of onDisk) await benchmarkFor(server.port, loads[0], keys, 2);
    process.stdout.write("\nDisk reads of 1 ms, 50 clients with keys on the disk\n");
    for (const load of loads) for (const server of onDisk) await measure(server, load, seconds);
  } finally {
    await close();
    rmSync(folder, { recursive: true, force: true });
  }
}
