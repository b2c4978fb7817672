// Goal: the steps of docs/moving-back-to-redis.md lose no acknowledged write, a large snapshot
// causes no failover, and a replica of a surviving node needs no second snapshot.
// Method: Redis follows one of three nodes while counters and BullMQ jobs run. The leader is
// killed, and the clients later move to Redis. STRONGROOM_TEST_KEYS sets the size of the data.
// @module-tag etcd
// @module-tag redis8

import { Queue, Worker } from "bullmq";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { LocalCluster } from "../support/cluster.ts";
import { defaultFailureTimeout } from "../support/program.ts";
import { type Follower, infoOf, startFollower, untilCaughtUp } from "../support/redis-replicas.ts";
import { Client } from "../support/resp.ts";
import { runProgram } from "../support/server.ts";

const keyCount = Number(process.env.STRONGROOM_TEST_KEYS ?? 200_000);
const batchKeys = 1000;

async function fill(client: Client): Promise<void> {
  for (let from = 0; from < keyCount; from += batchKeys) {
    const pairs = Array.from({ length: batchKeys }, (_, n) => [`key:${from + n}`, `value:${n}`]);
    await client.call("MSET", ...pairs.flat());
  }
}

/** An application that adds jobs, completes them, and appends to a list and a stream. */
class Application {
  readonly added: string[] = [];
  readonly pushed: string[] = [];
  /** The longest time between two acknowledged writes. */
  gapMsMax = 0;
  private lastMs = performance.now();
  private count = 0;
  private clients: { redis: Redis; queue: Queue; worker: Worker } | null = null;

  start(port: number): void {
    const connection = { port, maxRetriesPerRequest: null, retryStrategy: () => 50 };
    const redis = new Redis(connection).on("error", () => {});
    const queue = new Queue("jobs", { connection }).on("error", () => {});
    const stalled = { lockDuration: 3000, stalledInterval: 1000, maxStalledCount: 100 };
    const worker = new Worker("jobs", async () => "done", { connection, ...stalled });
    const clients = { redis, queue, worker: worker.on("error", () => {}) };
    this.clients = clients;
    const repeat = async (write: (id: string) => Promise<unknown>, done: string[]) => {
      while (this.clients === clients) {
        const id = `id-${this.count++}`;
        await write(id).then(
          () => this.acknowledged(done, id),
          () => {},
        );
        await pause(5);
      }
    };
    const push = async (id: string): Promise<void> => {
      await redis.xadd("events", "MAXLEN", "~", 500, "*", "id", id);
      await redis.rpush("pushed", id);
    };
    void repeat((jobId) => queue.add("job", {}, { jobId }), this.added);
    void repeat(push, this.pushed);
  }

  private acknowledged(done: string[], id: string): void {
    done.push(id);
    this.gapMsMax = Math.max(this.gapMsMax, performance.now() - this.lastMs);
    this.lastMs = performance.now();
  }

  /** Resolves once many more writes have been acknowledged. */
  async progressed(): Promise<void> {
    const wanted = this.added.length + 200;
    await until(() => this.added.length > wanted);
  }

  /** Drops the connections without waiting for their commands. */
  stop(): void {
    const { clients } = this;
    this.clients = null;
    clients?.redis.disconnect();
    clients?.queue.disconnect().catch(() => {});
    clients?.worker.close(true).catch(() => {});
  }
}

/** Waits for the first snapshot. @returns the longest time that the node took to answer. */
async function untilOnline(node: Client): Promise<number> {
  let replyMsMax = 0;
  for (;;) {
    const startMs = performance.now();
    const { redis_replica0: line = "" } = await infoOf(node, "replication");
    replyMsMax = Math.max(replyMsMax, performance.now() - startMs);
    if (line.includes("state=online")) return replyMsMax;
    await pause(20);
  }
}

async function cutOver(nodes: readonly Client[], followed: Client, { client }: Follower) {
  for (const node of nodes) await node.call("CLIENT", "PAUSE", 3_600_000, "WRITE");
  expect((await infoOf(followed, "replication")).strongroom_leader).toBe("1");
  await untilCaughtUp(followed, 1);
  await client.call("REPLICAOF", "NO", "ONE");
}

test("redis replicas: Redis follows through a failover and takes over without a loss", async () => {
  process.env.STRONGROOM_REDIS_REPLICAS = "redis-7.4";
  const cluster = await LocalCluster.start(undefined, [], defaultFailureTimeout);
  const application = new Application();
  onTestFinished(async () => {
    application.stop();
    await cluster.crash();
  });
  const leader = await cluster.leader();
  await fill(await Client.open(leader));
  const { port } = cluster.nodes.find(({ name }) => name !== leader.name) ?? leader;
  const followed = await Client.open({ port });
  await followed.call("CONFIG", "SET", "client-output-buffer-limit", "replica 1gb 0 0");
  application.start(port);
  await application.progressed();

  const startMs = performance.now();
  const follower = await startFollower("redis8", port);
  const replyMsMax = await untilOnline(followed);
  const snapshotMs = performance.now() - startMs;
  expect((await cluster.leader()).name).toBe(leader.name);

  await cluster.kill(leader);
  await application.progressed();
  const leads = async () => (await infoOf(followed, "replication")).strongroom_leader === "1";
  if (!(await leads())) await followed.call("CLUSTER", "FAILOVER");
  await until(leads);
  await application.progressed();
  expect((await infoOf(followed, "stats")).sync_full).toBe("1");

  const open = (node: { port: number }) => Client.open(node).catch(() => null);
  const nodes = (await Promise.all(cluster.nodes.map(open))).filter((node) => node !== null);
  application.gapMsMax = 0;
  await cutOver(nodes, followed, follower);
  const sides = [`redis://127.0.0.1:${follower.port}`, "--to", `redis://127.0.0.1:${port}`];
  expect((await runProgram(["import", ...sides, "--compare"])).output).toContain("no difference");
  application.stop();
  application.start(follower.port);
  await application.progressed();
  const { gapMsMax: pauseMs } = application;
  const added = [...application.added];
  const pushed = [...application.pushed];
  console.log({ keyCount, snapshotMs, replyMsMax, pauseMs, jobs: added.length });

  const missing = async (wanted: string[], ...read: (string | number)[]): Promise<string[]> => {
    const found = new Set((await follower.client.call(...read)) as string[]);
    return wanted.filter((id) => !found.has(id));
  };
  expect(await missing(pushed, "LRANGE", "pushed", 0, -1)).toEqual([]);
  await expect.poll(() => missing(added, "ZRANGE", "bull:jobs:completed", 0, -1)).toEqual([]);
  expect(await follower.client.call("DBSIZE")).toBeGreaterThan(keyCount);
  await follower.stop();
});
