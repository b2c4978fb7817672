/**
 * Compares Strongroom with durable Valkey on a single connection. Most applications share a few
 * connections, so they cannot hide a wait behind other clients. With three nodes, a bare put to the
 * same etcd shows the lower limit for the time of a write.
 * @module
 */
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { GrpcConnection, GrpcError } from "../src/platform/net/grpc.ts";
import { EtcdChannel } from "../src/storage/log/etcd/client/channel.ts";
import { atMember, statusOf } from "../src/storage/log/etcd/client/maintenance.ts";
import { MessageWriter } from "../src/storage/log/etcd/client/protobuf.ts";
import { type Command, unlock } from "./application-loads.ts";
import { type Deployment, fillCache, infoOf, timed, withDeployments } from "./deployment.ts";
import type { CompareOptions } from "./servers.ts";
import { median } from "./statistics.ts";

interface ConnectionLoad {
  readonly name: string;
  /** Those of one operation. */
  readonly commands: readonly Command[];
  /** The number of operations that share the connection at a time. */
  readonly depth: number;
  /** If true, Valkey's client need not wait for a replica. */
  readonly changesNothing?: true;
  readonly viaFollower?: true;
}

/** Runs one round on a deployment. @returns the number of operations. */
type Round = (deployment: Deployment) => Promise<number>;

const value = "v".repeat(100);
const set = ["SET", "k", value];
const setAndPublish = [set, ["PUBLISH", "room", "hello"]];
const lock = [
  ["SET", "lock", "me", "NX"],
  ["GET", "k"],
  ["EVAL", unlock, "1", "lock", "me"],
];
const poll = ["SET", "taken", "me", "NX", "PX", "3600000"];

const loads: readonly ConnectionLoad[] = [
  { name: "serial-set", commands: [set], depth: 1 },
  { name: "serial-set-follower", commands: [set], depth: 1, viaFollower: true },
  { name: "lock-is-taken", commands: [poll], depth: 1, changesNothing: true },
  { name: "shared-lock", commands: lock, depth: 50 },
  { name: "shared-publish", commands: setAndPublish, depth: 50 },
  { name: "shared-publish-follower", commands: setAndPublish, depth: 50, viaFollower: true },
];

/** V8 compiles the code of a write only after thousands of them. */
const warmUpWrites = 10_000;
const warmUpRounds = 4;
const cache = { keys: 200_000, keysPerWrite: 500, valueBytes: 40 } as const;
/** It displaces a fifth of Strongroom's keys. */
const largeValueBytes = 8_000_000;
/** Time for the evictions and flushes that a refill has caused. */
const settleMs = 500;

/**
 * Valkey's replicas sync before they acknowledge, so WAIT is enough. WAITAOF would slow a single
 * client unfairly.
 */
const waitOf = ({ needsWait }: Deployment): Command[] => (needsWait ? [["WAIT", "1", "0"]] : []);

async function send(client: Redis, commands: readonly Command[]): Promise<void> {
  const pipeline = client.pipeline();
  for (const [name, ...args] of commands) pipeline.call(name, ...args);
  for (const [error] of (await pipeline.exec()) ?? []) if (error !== null) throw error;
}

/** @returns the number of calls. */
async function repeat(seconds: number, call: () => Promise<unknown>): Promise<number> {
  let count = 0;
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs; count++)
    await call();
  return count;
}

function roundOf(load: ConnectionLoad, seconds: number): Round {
  const operations = Array.from({ length: load.depth }, () => load.commands).flat();
  return async (deployment) => {
    const { admin } = (load.viaFollower && deployment.follower) || deployment;
    const commands = [...operations, ...(load.changesNothing ? [] : waitOf(deployment))];
    return load.depth * (await repeat(seconds, () => send(admin, commands)));
  };
}

/** The time of a put that goes straight to etcd's leader, in milliseconds. */
async function barePutMs({ etcdUrls }: Deployment, seconds: number): Promise<number> {
  const servers = { connect: (url: string) => new GrpcConnection(url), endpoints: etcdUrls };
  const statuses = await Promise.all(etcdUrls.map((url) => atMember(servers, url, statusOf)));
  const at = statuses.findIndex((one) => !(one instanceof GrpcError) && one.member === one.leader);
  if (at < 0) throw new Error("etcd has no leader");
  const channel = new EtcdChannel(servers, at);
  const put = (): Promise<Buffer> => {
    const request = new MessageWriter().data(1, Buffer.from("bench")).data(2, Buffer.from(value));
    return channel.call("/etcdserverpb.KV/Put", request, 10_000);
  };
  try {
    await put();
    const beginMs = performance.now();
    const count = await repeat(seconds, put);
    return (performance.now() - beginMs) / count;
  } finally {
    channel.close();
  }
}

async function measure(deployment: Deployment, round: Round) {
  const entries = (): Promise<number> => infoOf(deployment, "persistence", "applied_index");
  const before = await entries();
  const { rate, count, threadUs, totalUs } = await timed(deployment, () => round(deployment));
  return { ms: 1000 / rate, threadUs, totalUs, entries: ((await entries()) - before) / count };
}

/** Prints the medians of one load. @param putSeconds - If not 0, each round also has bare puts. */
async function compare(all: readonly Deployment[], round: Round, rounds: number, putSeconds = 0) {
  type Result = Awaited<ReturnType<typeof measure>>;
  const results = all.map((): Result[] => []);
  const putsMs: number[] = [];
  for (let n = -warmUpRounds; n < rounds; n++) {
    for (const [at, deployment] of all.entries())
      results[at].push(await measure(deployment, round));
    if (putSeconds > 0) putsMs.push(await barePutMs(all[0], putSeconds));
  }
  const of = (at: number, field: keyof Result): number =>
    median(results[at].slice(warmUpRounds).map((result) => result[field]));
  const lineOf = (name: string, ms: number): string =>
    `    ${(ms / of(0, "ms")).toFixed(2)} of ${name.padEnd(12)} ${ms.toFixed(3).padStart(8)} ms`;
  for (const [at, { name }] of all.entries()) {
    const cells = [
      lineOf(name, of(at, "ms")),
      `thread ${of(at, "threadUs").toFixed(1).padStart(6)} µs`,
      `all ${of(at, "totalUs").toFixed(1).padStart(6)} µs`,
      `${of(at, "entries").toFixed(3)} log entries`,
    ];
    console.log(cells.join("  "));
  }
  if (putSeconds > 0) console.log(lineOf("a bare put", median(putsMs.slice(warmUpRounds))));
}

/** Adds keys that did not exist before. */
class Filler {
  private added = 0;

  async add({ admin }: Deployment, count: number): Promise<number> {
    const small = "v".repeat(cache.valueBytes);
    for (let n = 0; n < count; n += cache.keysPerWrite) {
      const pairs = Array.from({ length: cache.keysPerWrite }, () => [`k${this.added++}`, small]);
      await admin.mset(pairs.flat());
    }
    return count;
  }
}

/** The longest wait of a small write while a large value displaces other keys. */
async function longestPauseMs(deployment: Deployment): Promise<number> {
  const other = new Redis(deployment.primary.port);
  let endMs = Number.POSITIVE_INFINITY;
  const large = other.set("large", Buffer.alloc(largeValueBytes, "v")).finally(() => {
    endMs = performance.now() + 2000;
    other.disconnect();
  });
  let longestMs = 0;
  for (let beginMs = performance.now(); beginMs < endMs; beginMs = performance.now()) {
    await send(deployment.admin, [set, ...waitOf(deployment)]);
    longestMs = Math.max(longestMs, performance.now() - beginMs);
    await sleep(5);
  }
  await large;
  return longestMs;
}

/** Adds tiny keys, first with room for them and then to a full cache. */
async function compareMset(all: readonly Deployment[], rounds: number): Promise<void> {
  const filler = new Filler();
  const round: Round = (deployment) => filler.add(deployment, cache.keys / 10);
  console.log("  mset, with room");
  await compare(all, round, rounds);
  for (const deployment of all)
    await fillCache(deployment, () => filler.add(deployment, cache.keys));
  console.log("  mset, in a full cache");
  await compare(all, round, rounds);
  console.log("  longest pause behind a large value");
  for (const deployment of all) {
    const pausesMs: number[] = [];
    for (let n = 0; n < rounds; n++) {
      pausesMs.push(await longestPauseMs(deployment));
      await deployment.admin.del("large");
      await filler.add(deployment, cache.keys / 2);
      await sleep(settleMs);
    }
    const ms = median(pausesMs);
    console.log(`    ${deployment.name.padEnd(12)} ${ms.toFixed(0).padStart(5)} ms`);
  }
}

export function compareFewClients(nodes: number, options: CompareOptions): Promise<void> {
  const { names, rounds, seconds, beside } = options;
  const isChosen = (name: string): boolean => names.length === 0 || names.includes(name);
  const chosen = loads.filter((load) => isChosen(load.name) && (nodes > 1 || !load.viaFollower));
  if (chosen.length === 0 && !isChosen("mset")) return Promise.resolve();
  console.log(`\nOne connection, ${nodes === 1 ? "one node" : `${nodes} nodes`}, ${rounds} rounds`);
  return withDeployments(nodes, async (deployments) => {
    await deployments.addStrongroom("strongroom");
    // Valkey's backlog counts towards its limit, and would displace keys.
    await deployments.addValkey(["--repl-backlog-size", "16kb"]);
    for (const other of beside) await deployments.addStrongroom(basename(other), other);
    for (const { admin } of chosen.length > 0 ? deployments.all : [])
      for (let n = 0; n < warmUpWrites; n++) await send(admin, [set]);
    for (const load of chosen) {
      console.log(`  ${load.name}`);
      const putSeconds = nodes > 1 && load.name === "serial-set" ? seconds : 0;
      await compare(deployments.all, roundOf(load, seconds), rounds, putSeconds);
    }
    if (isChosen("mset")) await compareMset(deployments.all, rounds);
  });
}
