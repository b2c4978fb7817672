/**
 * Checks that clients with a local cache never keep a stale value, whatever changes the keys.
 * @module
 */

import { Redis } from "ioredis";
import { BasicClientSideCache, createClient } from "redis";
import { expect } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { Choices } from "../differential/random.ts";

const strings = ["a", "b", "c", "d"];
const hashes = ["h", "i"];

type Line = readonly [string, ...string[]];

function randomChange(choices: Choices): Line[] {
  const key = choices.of(strings);
  const other = choices.of(strings);
  const hash = choices.of(hashes);
  const value = String(choices.below(1000));
  const lines: Line[] = [
    ["SET", key, value],
    ["SET", key, value, "PX", "3"],
    ["MSET", key, value, other, value],
    ["APPEND", key, value],
    ["SETRANGE", key, "1", value],
    ["INCRBYFLOAT", "n", "1"],
    ["DEL", key, hash],
    ["UNLINK", key],
    ["GETDEL", key],
    ["RENAME", key, other],
    ["COPY", key, other, "REPLACE"],
    ["PEXPIRE", key, "2"],
    ["HSET", hash, "f", value],
    ["HDEL", hash, "f"],
    ["MOVE", key, "1"],
  ];
  if (choices.once(4)) return [["MULTI"], choices.of(lines), choices.of(lines), ["EXEC"]];
  return [choices.of(lines)];
}

/** Commands that invalidate all keys. */
const remapping: readonly Line[] = [["SWAPDB", "0", "1"], ["FLUSHDB"], ["FLUSHALL"]];

/**
 * When all keys are invalidated, node-redis 6.3 does not invalidate its pending reads. If a reply
 * and the invalidation that follows it arrive together, it therefore caches the old value. A test
 * cannot avoid that by waiting for the flush, because a follower applies it later than the leader.
 */
class Cache extends BasicClientSideCache {
  override clear(resetStats?: boolean): void {
    for (const [, entry] of this.entryEntries()) entry.invalidate();
    super.clear(resetStats);
  }
}

interface Reader {
  get(key: string): Promise<string | null>;
  hGetAll(key: string): Promise<Record<string, string>>;
}

/** All strings and hashes as text. */
async function valuesOf(client: Reader): Promise<string> {
  const found = [...strings.map((key) => client.get(key)), ...hashes.map((h) => client.hGetAll(h))];
  return JSON.stringify(await Promise.all<unknown>(found));
}

interface CachingReader {
  readonly port: number;
  /** Reads from the node of this port, even if it does not lead. */
  readonly readonly: boolean;
}

/** Changes keys at random, and compares the values of all caches after each round. */
export async function checkCaches(
  readers: readonly CachingReader[],
  writerPort: number,
  rounds: number,
): Promise<void> {
  const choices = new Choices(31);
  const caches = readers.map(() => new Cache({ ttl: 0, maxEntries: 0 }));
  const clients = readers.map(({ port, readonly }, n) =>
    createClient({
      url: `redis://127.0.0.1:${port}`,
      RESP: 3,
      readonly,
      clientSideCache: caches[n],
    }),
  );
  const plain = createClient({ url: `redis://127.0.0.1:${writerPort}` });
  const writer = new Redis(writerPort);
  await Promise.all([...clients, plain].map((client) => client.connect()));
  for (let round = 0; round < rounds; round++) {
    for (let step = 0; step < 10; step++) {
      const reads = clients.flatMap((client) => [
        client.get(choices.of(strings)),
        client.hGetAll(choices.of(hashes)),
      ]);
      const lines = randomChange(choices);
      const changes = lines.map(([name, ...args]) => writer.call(name, ...args).catch(() => null));
      await Promise.all([...reads, ...changes]);
    }
    const [name, ...args] = choices.of(remapping);
    if (choices.once(3)) await writer.call(name, ...args);
    // The node deletes expired keys some moments after their time, so all values are read again.
    await until(
      async () => new Set(await Promise.all([plain, ...clients].map(valuesOf))).size === 1,
    );
  }
  for (const cache of caches) expect(cache.stats().hitCount).toBeGreaterThan(rounds);
  for (const client of [...clients, plain]) client.destroy();
  writer.disconnect();
}
