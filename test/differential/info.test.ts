// Goal: a node has the fields of INFO and CLIENT LIST and the parameters of CONFIG that exporters
// and other tools read from Redis 8.8, with real values.
// @module-tag redis8

import { connect } from "node:net";
import { expect, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { RawClient } from "./client.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";
import { readTree, type Tree } from "./wire.ts";

const redis = redisOfTests();
const node = nodeOfTests();

function items(tree: Tree | undefined): Tree[] {
  return tree === undefined || typeof tree === "string" ? [] : tree.items;
}

async function fields(client: RawClient, ...command: string[]): Promise<Map<string, string>> {
  const text = (await client.call(...command)).toString();
  return new Map(
    [...text.matchAll(/^([\w-]+):(.*)\r$/gm)].map(([, name, value]) => [name!, value!]),
  );
}

/** How Redis was compiled, its modules, and parts of its memory and event loop. */
const ofRedisOnly = new RegExp(
  "^(atomicvar_api|gcc_version|module|listener0|io_thread|(instantaneous_)?eventloop|allocator|" +
    "mem_(replica|clients_normal_|cluster|overhead)|used_memory_peak_time|rdb_saves_consecutive|" +
    "active_clients|total_client_processing|avg_pipeline|evicted_scripts|" +
    "expired_\\w+_active)",
);

test("info: has the fields of Redis", async () => {
  const expected = [...(await fields(redis.client, "INFO")).keys()];
  const found = await fields(node.client, "INFO");
  expect(expected.filter((name) => !found.has(name) && !ofRedisOnly.test(name))).toEqual([]);
});

test("info: CLIENT LIST has every field of Redis, in the same order", async () => {
  const names = async (client: RawClient): Promise<string[]> =>
    (await client.call("CLIENT", "INFO")).toString().match(/[\w-]+(?==)/g) ?? [];
  const expected = await names(redis.client);
  expect((await names(node.client)).slice(0, expected.length)).toEqual(expected);
  const line = (await node.client.call("CLIENT", "LIST")).toString();
  expect(line).toMatch(/ qbuf=26 .* argv-mem=10 .* tot-mem=[1-9]/);
});

test("info: CONFIG GET knows every parameter of Redis", async () => {
  const names = async (client: RawClient): Promise<string[]> => {
    const lines = (await client.call("CONFIG", "GET", "*")).toString().split("\r\n");
    return lines.filter((_, i) => i % 4 === 2);
  };
  const found = await names(node.client);
  expect((await names(redis.client)).filter((name) => !found.includes(name))).toEqual([]);
});

test("info: avg_ttl and latencystats have real values", async () => {
  await node.client.call("CONFIG", "SET", "latency-tracking", "yes");
  for (let n = 0; n < 10; n++) await node.client.call("SET", `k${n}`, "v", "EX", "1000");
  await node.client.call("SAVE");
  let average = 0;
  for (let tries = 0; average === 0 && tries < 100; tries++) {
    await pause(100);
    const line = (await fields(node.client, "INFO", "keyspace")).get("db0") ?? "";
    average = Number(/^keys=10,expires=10,avg_ttl=(\d+)$/.exec(line)?.[1] ?? 0);
  }
  expect(average).toBeGreaterThan(900_000);
  expect(average).toBeLessThanOrEqual(1_001_000);
  const latencies = (await node.client.call("INFO", "latencystats")).toString();
  expect(latencies).toMatch(/latency_percentiles_usec_set:p50=[\d.]+,p99=[\d.]+,p99.9=[\d.]+\r\n/);
});

const spelled = `SeT k v|gEt k|ApPend k x|CoNfig gEt timeout|ObJect enCoding k|EcHo A|iNcr nUmber
MuLti|sEt k 1|GeT k|ExEc|MEMORY usage k|SUBSTR k 0 0|Client GETNAME`.split(/[|\n]/);

test("slow log: shows command names as the client wrote them", async () => {
  const logged = async (client: RawClient): Promise<string[]> => {
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", "0");
    await client.call("SLOWLOG", "RESET");
    for (const line of spelled) await client.call(...line.split(" "));
    const log = readTree(await client.call("SLOWLOG", "GET", "100"));
    await client.call("CONFIG", "SET", "slowlog-log-slower-than", "10000");
    return items(log)
      .map((entry) => items(items(entry)[3]).map((word) => String(word).slice(1)))
      .map((words) => words.join(" "))
      .sort();
  };
  expect(await logged(node.client)).toEqual(await logged(redis.client));
});

test("monitor: shows command names as the client wrote them", async () => {
  const shown = async (client: RawClient, port: number): Promise<string[]> => {
    const monitor = connect(port, "127.0.0.1", () => monitor.write("MONITOR\r\n"));
    let text = "";
    monitor.on("data", (data) => {
      text += data.toString("latin1");
    });
    await until(() => text.includes("OK"));
    for (const line of [...spelled, "ECHO finished"]) await client.call(...line.split(" "));
    await until(() => text.includes("finished"));
    monitor.destroy();
    return text.match(/(?<=\] ).*(?=\r)/g)?.sort() ?? [];
  };
  expect(await shown(node.client, node.port)).toEqual(await shown(redis.client, redis.port));
});
