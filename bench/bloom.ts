/**
 * Measures the bytes that BF.ADD writes to the disk if the filter is larger than the cache.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { closeAll, makeNodes, type Server } from "./servers.ts";

const pipelined = 1000;
/** At an error rate of 0.01, a filter of this capacity has 100 MB. */
const largeCapacity = 72_500_000;

async function add(client: Redis, count: number): Promise<void> {
  for (let at = 0; at < count; at += pipelined) {
    const pipeline = client.pipeline();
    for (let n = at; n < at + pipelined; n++) pipeline.call("BF.ADD", "filter", `item:${n}`);
    for (const [error] of (await pipeline.exec()) ?? []) if (error !== null) throw error;
  }
}

/** Creates a filter with half of its bits set, as if it had reached its capacity. */
async function createFull(client: Redis, capacity: number): Promise<void> {
  await client.call("BF.RESERVE", "filter", 0.01, capacity);
  const bytes = Math.floor(capacity * 1.378);
  const piece = Buffer.alloc(1 << 19, 0x55);
  for (let at = 0; at < bytes; at += piece.length) {
    const part = piece.subarray(0, bytes - at);
    await client.call("BF.LOADCHUNK", "filter", at + part.length + 1, part);
  }
}

async function measureWrites(server: Server, client: Redis): Promise<void> {
  const adds = 50_000;
  await client.config("SET", "cache-bytes", 33_000_000);
  await createFull(client, largeCapacity);
  await server.quiet();
  const before = server.writtenBytes();
  await add(client, adds);
  await server.quiet();
  const kilobytes = (server.writtenBytes() - before) / adds / 1000;
  console.log(`  ${server.name}: ${kilobytes.toFixed(1)} KB written for each add`);
}

/** @param beside - Other checkouts. */
export async function run(beside: readonly string[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const nodes = await makeNodes(folder, beside);
  console.log("\nA filter of 100 MB with a cache of 33 MB");
  try {
    for (const server of nodes) {
      await server.start();
      const client = new Redis({ port: server.port });
      await measureWrites(server, client).finally(() => client.disconnect());
      await server.kill();
    }
  } finally {
    await closeAll(nodes, folder);
  }
}
