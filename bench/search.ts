/**
 * Measures search beside Redis 8.8's vector sets: latency, recall, memory, and the time from a
 * restart to the first answer. Recall is counted against a brute-force search in this process.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { type Document, dimensions, documentSource, dotProduct, wordOf } from "./documents.ts";
import { closeAll, condaProgram, makeOurs, makeRedis, type Server } from "./servers.ts";

type Command = [name: string, ...args: (string | number | Buffer)[]];

const queryCount = 50;
const k = 10;
const batch = 500;
const rounds = 5;

const createIndex = `i PREFIX 1 doc: SCHEMA text TEXT tenant TAG kind TAG price NUMERIC SORTABLE
  vector VECTOR HNSW 6 TYPE FLOAT32 DIM ${dimensions} DISTANCE_METRIC COSINE`.split(/\s+/);

const print = (line: string): boolean => process.stdout.write(`${line}\n`);
const blobOf = (vector: Float32Array): Buffer => Buffer.from(vector.buffer);
const secondsSince = (beginMs: number): string => ((performance.now() - beginMs) / 1000).toFixed(1);

async function connected<Result>({ port }: Server, use: (client: Redis) => Promise<Result>) {
  const client = new Redis({ port, protocol: 2, enableReadyCheck: false });
  try {
    return await use(client);
  } finally {
    client.disconnect();
  }
}

/** Returns the query vectors, and a generator of the documents that follow them. */
function workload() {
  const next = documentSource();
  return { queries: Array.from({ length: queryCount }, () => next().vector), next };
}

/** The keys of each query's k nearest documents. */
function trueNeighbours(count: number): Set<string>[] {
  const { queries, next } = workload();
  const best = queries.map(() => Array.from({ length: k }, () => ({ n: -1, similarity: -1 })));
  for (let n = 0; n < count; n++) {
    const { vector } = next();
    for (let query = 0; query < queryCount; query++) {
      const similarity = dotProduct(queries[query], vector);
      if (similarity <= best[query][0].similarity) continue;
      best[query][0] = { n, similarity };
      best[query].sort((one, other) => one.similarity - other.similarity);
    }
  }
  return best.map((nearest) => new Set(nearest.map(({ n }) => `doc:${n}`)));
}

async function fill(server: Server, count: number, add: (key: string, of: Document) => Command) {
  const { next } = workload();
  await connected(server, async (client) => {
    for (let first = 0; first < count; first += batch) {
      const keys = Array.from({ length: Math.min(batch, count - first) }, (_, n) => first + n);
      await Promise.all(keys.map((n) => client.call(...add(`doc:${n}`, next()))));
      if (first % 100_000 === 0) process.stderr.write(`  ${server.name}: loading from ${first}\n`);
    }
  });
  print(`  ${server.name}: loading took ${server.cpuSeconds().toFixed(0)} s of CPU time`);
}

/** Restarts the server, and waits until it answers the query. */
async function restart(server: Server, query: Command): Promise<void> {
  await server.stop();
  const beginMs = performance.now();
  await server.start();
  await connected(server, async (client) => {
    const isLoading = (error: Error): boolean => {
      if (!error.message.startsWith("LOADING")) throw error;
      return true;
    };
    while (await client.call(...query).then(() => false, isLoading)) await sleep(50);
  });
  const cpu = `${server.cpuSeconds().toFixed(1)} s of CPU time`;
  print(`  ${server.name}: first answer ${secondsSince(beginMs)} s after a restart, ${cpu}`);
}

/** Prints the latency of the commands, and their recall if `expected` has their true results. */
async function measure(
  server: Server,
  name: string,
  commands: Command[],
  expected?: Set<string>[],
) {
  const latenciesMs: number[] = [];
  let found = 0;
  await connected(server, async (client) => {
    // The first round loads the documents, and lets V8 compile the code.
    for (const [n, command] of commands.entries()) {
      const keys = (await client.call(...command)) as string[];
      found += keys.filter((key) => expected?.[n].has(key)).length;
    }
    for (const command of Array(rounds).fill(commands).flat() as Command[]) {
      const beginMs = performance.now();
      await client.call(...command);
      latenciesMs.push(performance.now() - beginMs);
    }
  });
  const recall = expected ? `, recall ${(found / k / commands.length).toFixed(3)}` : "";
  print(`  ${server.name}, ${name}: ${percentiles(latenciesMs)}${recall}`);
}

function percentiles(latenciesMs: number[]): string {
  latenciesMs.sort((one, other) => one - other);
  const at = (share: number) => latenciesMs[Math.floor(latenciesMs.length * share)].toFixed(2);
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms`;
}

/** Prints the latency of PING while eight other clients repeat the commands. */
async function measurePing(server: Server, name: string, commands: Command[]): Promise<void> {
  const endMs = performance.now() + 3000;
  const latenciesMs: number[] = [];
  const search = async (client: Redis): Promise<void> => {
    for (let n = 0; performance.now() < endMs; n++) await client.call(...commands[n % queryCount]);
  };
  const ping = async (client: Redis): Promise<void> => {
    for (let beginMs = performance.now(); beginMs < endMs; beginMs = performance.now()) {
      await client.ping();
      latenciesMs.push(performance.now() - beginMs);
      await sleep(2);
    }
  };
  await Promise.all([ping, ...Array(8).fill(search)].map((run) => connected(server, run)));
  print(`  ${server.name}, PING beside eight clients of ${name}: ${percentiles(latenciesMs)}`);
}

async function measureOurs(server: Server, count: number, expected: Set<string>[]): Promise<void> {
  const { queries } = workload();
  const search = (query: string, ...more: Command[number][]): Command => {
    return ["FT.SEARCH", "i", query, ...more, "NOCONTENT", "DIALECT", 2];
  };
  const knn = (options: string, filter = "*"): Command[] =>
    queries.map((vector) => {
      return search(
        `${filter}=>[KNN ${k} @vector $q ${options}]`,
        "PARAMS",
        2,
        "q",
        blobOf(vector),
      );
    });
  await restart(server, knn("")[0]);
  const info = await connected(server, (client) => client.call("FT.INFO", "i"));
  const fields = info as string[];
  const bytes = Number(fields[fields.indexOf("total_index_memory_sz_mb") + 1]) * 2 ** 20;
  const process = `${Math.round(server.rssBytes() / 2 ** 20)} MiB in the process`;
  print(`  ${server.name}: ${Math.round(bytes / count)} bytes of index per document, ${process}`);
  await measure(server, "KNN", knn(""), expected);
  await measure(server, "KNN with EF_RUNTIME 100", knn("EF_RUNTIME 100"), expected);
  await measure(server, "exact KNN", knn("HYBRID_POLICY ADHOC_BF"), expected);
  await measure(server, "KNN of a tenth", knn("", "@kind:{k1}"));
  const tags = (n: number): string => `@tenant:{t${n}} @kind:{k${n % 10}}`;
  const words = (n: number): string => [0, 1, 2, 3].map((i) => wordOf(30 + n + i)).join("|");
  const sorted = queries.map((_, n) => search(tags(n), "SORTBY", "price"));
  const scored = queries.map((_, n) => search(words(n)));
  await measure(server, "two tags, sorted", sorted);
  await measure(server, "any of four words, scored", scored);
  await measurePing(server, "exact KNN", knn("HYBRID_POLICY ADHOC_BF"));
}

async function measureRedis(server: Server, expected: Set<string>[]): Promise<void> {
  const similar = (...more: Command[number][]): Command[] =>
    workload().queries.map((vector) => ["VSIM", "v", "FP32", blobOf(vector), "COUNT", k, ...more]);
  await restart(server, similar()[0]);
  print(`  ${server.name}: ${Math.round(server.rssBytes() / 2 ** 20)} MiB in the process`);
  await measure(server, "VSIM", similar(), expected);
  await measure(server, "VSIM with EF 1000", similar("EF", 1000), expected);
  await measurePing(server, "VSIM", similar());
}

async function load(server: Server, count: number): Promise<void> {
  await server.start();
  await connected(server, (client) => client.call("FT.CREATE", ...createIndex));
  await fill(server, count, (key, { vector, ...fields }) => {
    return ["HSET", key, ...Object.entries(fields).flat(), "vector", blobOf(vector)];
  });
}

/** @param hasRedis - Redis needs about 20 minutes to load a million vectors. */
export async function measureQueries(count: number, hasRedis: boolean): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const ours = await makeOurs("Strongroom", folder);
  const redis = await makeRedis("Redis", folder, "no", condaProgram("redis-server"));
  print(`\n${count.toLocaleString("en")} documents with ${dimensions} dimensions`);
  try {
    if (hasRedis) {
      await redis.start();
      await fill(redis, count, (key, { vector }) => ["VADD", "v", "FP32", blobOf(vector), key]);
      await connected(redis, rewriteLog);
    }
    await load(ours, count);
    const expected = trueNeighbours(count);
    await ours.quiet();
    await measureOurs(ours, count, expected);
    if (hasRedis) await measureRedis(redis, expected);
  } finally {
    await closeAll([ours, redis], folder);
  }
}

/** Makes Redis store its graph, so that a restart does not insert the vectors again. */
async function rewriteLog(client: Redis): Promise<void> {
  const isRewriting = async (): Promise<boolean> =>
    /aof_rewrite_(in_progress|scheduled):1/.test(await client.info("persistence"));
  while (await isRewriting()) await sleep(200);
  await client.bgrewriteaof();
  while (await isRewriting()) await sleep(200);
}
