/**
 * Compares the hit rates of Strongroom and Redis 8.8 as caches of the same number of keys. A client
 * reads keys with a Zipf distribution, and writes each key that it misses.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { closeAll, condaProgram, makeOurs, makeRedis } from "./servers.ts";

/** `npm run test:setup` installs it. */
const names = 200_000;
const requests = 600_000;
const pipelined = 100;
const value = "v".repeat(200);
/** The second one is larger than the smallest cache, so that most keys are only on disk. */
const sizes = [
  { maxmemory: "6mb", cacheBytes: 256 << 20 },
  { maxmemory: "12mb", cacheBytes: 4 << 20 },
];

/** The same keys for both servers. The probability of key n is proportional to 1 / n. */
function zipfKeys(): string[] {
  let state = 1;
  return Array.from({ length: requests }, () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return `key:${Math.floor(names ** (state / 2 ** 32))}`;
  });
}

/** @returns the hit rate in the second half of the requests, in percent. */
async function hitRate(client: Redis, keys: readonly string[]): Promise<number> {
  await client.flushall();
  let hits = 0;
  for (let from = 0; from < keys.length; from += pipelined) {
    const some = keys.slice(from, from + pipelined);
    const found = await Promise.all(some.map((key) => client.get(key)));
    const missed = some.filter((_, n) => found[n] === null);
    await Promise.all(missed.map((key) => client.set(key, value)));
    if (from >= keys.length / 2) hits += some.length - missed.length;
  }
  return (200 * hits) / keys.length;
}

/** Sets the Redis memory limit so that it holds `count` keys. */
async function limitTo(redis: Redis, count: number): Promise<void> {
  await redis.config("SET", "maxmemory", "0");
  await redis.flushall();
  await Promise.all(Array.from({ length: count }, (_, n) => redis.set(`key:${n * 3}`, value)));
  await new Promise((resolve) => setTimeout(resolve, 3000));
  const used = /used_memory:(\d+)/.exec(await redis.info("memory"))?.[1] ?? "0";
  await redis.config("SET", "maxmemory", used);
}

export async function run(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const ours = await makeOurs("strongroom", folder);
  const peer = await makeRedis("Redis", folder, "everysec", condaProgram("redis-server"));
  for (const server of [ours, peer]) await server.start();
  const clients = [ours, peer].map(({ port }) => new Redis({ port, enableAutoPipelining: true }));
  const [own, redis] = clients;
  const keys = zipfKeys();
  try {
    for (const { maxmemory, cacheBytes } of sizes)
      for (const policy of ["allkeys-lfu", "allkeys-lru"]) {
        for (const client of clients) await client.config("SET", "maxmemory-policy", policy);
        await own.config("SET", "maxmemory", maxmemory, "cache-bytes", cacheBytes);
        const rate = await hitRate(own, keys);
        const count = await own.dbsize();
        await limitTo(redis, count);
        const other = `${(await hitRate(redis, keys)).toFixed(1)} % with ${await redis.dbsize()}`;
        const what = `${policy}, ${maxmemory}, cache of ${cacheBytes >> 20} MiB`;
        process.stdout.write(`${what}: ${rate.toFixed(1)} % with ${count} keys; Redis ${other}\n`);
      }
  } finally {
    for (const client of clients) client.disconnect();
    await closeAll([ours, peer], folder);
  }
}
