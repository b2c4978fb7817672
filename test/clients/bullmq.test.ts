// Goal: BullMQ works, and SIGKILL of the node loses no job.
// Method: every kind of job in one queue while the node is killed. Each acknowledged job completes.

import { join } from "node:path";
import { FlowProducer, type Job, Queue, Worker } from "bullmq";
import { afterAll, expect, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { Server } from "../support/server.ts";

const server = new Server();
const path = join(server.folder, "redis.sock");
server.flags = ["--unixsocket", path];
const connection = { path, maxRetriesPerRequest: null, retryStrategy: () => 100 };
const limiter = { max: 20, duration: 100 };
/** The test takes a few seconds, but much longer on a busy machine. */
const msMax = 60_000;

const open: { close(): Promise<unknown> }[] = [];
afterAll(async () => {
  await Promise.allSettled(open.map((each) => each.close()));
  await server.kill();
});

/** Closes it after the test. A lost connection is not a failure, because the client reconnects. */
function kept<T extends Queue | Worker | FlowProducer>(each: T): T {
  open.push(each);
  (each as Queue).on("error", () => {});
  return each;
}

/** @param started - Receives each job whenever it starts, including retries. */
function startWorker(name: string, started: Job[]): Worker {
  const run = async (job: Job): Promise<string> => {
    started.push(job);
    if (job.name === "retried" && job.attemptsMade < 2) throw new Error("of the test");
    await pause(5);
    return job.name;
  };
  const stalled = { lockDuration: 2000, stalledInterval: 500, maxStalledCount: 10 };
  return kept(new Worker(name, run, { connection, concurrency: 10, limiter, ...stalled }));
}

test("bullmq: all jobs complete although the node is killed", { timeout: 2 * msMax }, async () => {
  await server.start();
  const queue = kept(new Queue("jobs", { connection }));
  const flows = kept(new FlowProducer({ connection }));
  const started: Job[] = [];
  const expected = new Set<string>();
  const add = async (name: string, options = {}): Promise<void> => {
    const jobId = `${name}-${expected.size}`;
    expected.add((await queue.add(name, {}, { jobId, ...options })).id as string);
  };
  await queue.upsertJobScheduler("repeated", { every: 200, limit: 3 }, { name: "repeated" });
  const children = [1, 2].map(() => ({ name: "child", queueName: "jobs" }));
  const flow = await flows.add({ name: "parent", queueName: "jobs", children });
  expected.add(flow.job.id as string);
  await add("retried", { attempts: 3, backoff: 20 });
  await add("urgent", { priority: 1 });
  for (let n = 0; n < 10; n++) await add("delayed", { delay: 1000 });
  startWorker("jobs", started);

  const adding = (async () => {
    for (let n = 0; n < 100; n++) await add("plain");
  })();
  await until(async () => started.length > 20);
  await server.kill();
  await server.start();
  await adding;

  const completed = async (): Promise<Job[]> => queue.getJobs("completed");
  await until(async () => {
    const jobs = await completed();
    const ids = new Set(jobs.map(({ id }) => id as string));
    const repeated = jobs.filter(({ name }) => name === "repeated");
    return [...expected].every((id) => ids.has(id)) && repeated.length >= 3;
  });
  expect(await queue.getJobCounts("waiting", "active", "delayed", "failed")).toEqual({
    waiting: 0,
    active: 0,
    delayed: 0,
    failed: 0,
  });
  expect(Object.values(await flow.job.getChildrenValues())).toEqual(["child", "child"]);
  const order = started.map(({ name }) => name);
  expect(order.lastIndexOf("child")).toBeLessThan(order.lastIndexOf("parent"));
  const times = (await completed()).map((job) => job.processedOn as number).sort((a, b) => a - b);
  const fastest = times.slice(limiter.max).map((time, n) => time - times[n]);
  expect(Math.min(...fastest)).toBeGreaterThanOrEqual(limiter.duration / 2);
});
