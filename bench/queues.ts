/**
 * Compares the SQS port with ElasticMQ, and measures how much a busy SQS port slows Redis clients.
 * Strongroom checks each signature and makes each step durable. ElasticMQ does neither.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { benchmarkFor, fill, loads, type Measured, valueBytes } from "./load.ts";
import { closeAll, freePort, makeElasticMq, makeOurs, programIn, type Server } from "./servers.ts";
import { cycle, SqsClient, type SqsTarget } from "./sqs-client.ts";
import { median } from "./statistics.ts";

const clients = 50;
const batches = [1, 10];
const keys = 10_000;
/**
 * Warm-up time as a multiple of one measurement, for each batch size. The JVM warms up much more
 * slowly than V8.
 */
const warmUps = { ours: 3, theirs: 8 };
const MessageBody = randomBytes(valueBytes / 2).toString("hex");

interface Rival extends SqsTarget {
  readonly server: Server;
}

/** Keeps the port busy until `end`. @returns messages per second, and per second of CPU. */
async function load(rival: Rival, batch: number, end: Promise<unknown>) {
  let isOver = false;
  let messages = 0;
  const beganMs = performance.now();
  const usedSeconds = rival.server.cpuSeconds();
  const work = async (): Promise<void> => {
    using client = new SqsClient(rival);
    const { QueueUrl } = await client.call("CreateQueue", { QueueName: "bench" });
    while (!isOver) {
      const count = await cycle(client, QueueUrl, batch, MessageBody);
      messages += count;
    }
  };
  const ended = end.finally(() => {
    isOver = true;
  });
  await Promise.all([ended, ...Array.from({ length: clients }, work)]);
  const rate = (1000 * messages) / (performance.now() - beganMs);
  return { rate, perCore: messages / (rival.server.cpuSeconds() - usedSeconds) };
}

const whole = (value: number): string => Math.round(value).toLocaleString("en").padStart(7);

async function compare(rivals: readonly Rival[], rounds: number, seconds: number): Promise<void> {
  for (const batch of batches) {
    const all = rivals.map((): Awaited<ReturnType<typeof load>>[] => []);
    for (let round = 0; round < rounds; round++)
      for (const [n, rival] of rivals.entries())
        all[n].push(await load(rival, batch, sleep(1000 * seconds)));
    const rates = all.map((own) => median(own.map(({ rate }) => rate)));
    console.log(`  batches of ${batch}: ${(rates[0] / rates[1]).toFixed(2)} of ElasticMQ`);
    for (const [n, { server }] of rivals.entries()) {
      const perCore = `${whole(median(all[n].map(({ perCore }) => perCore)))} per CPU second`;
      console.log(`    ${server.name.padEnd(10)} ${whole(rates[n])} messages/s ${perCore}`);
    }
  }
}

async function disturb(ours: Rival, seconds: number): Promise<void> {
  const { port } = ours.server;
  const text = ({ rate, p99Ms }: Measured) => `${whole(rate)}/s, p99 ${p99Ms.toFixed(1)} ms`;
  console.log(`\n${clients} Redis clients, alone and beside ${clients} SQS clients`);
  await fill(port, keys);
  for (const redis of loads.filter(({ pipeline }) => pipeline === 1)) {
    await benchmarkFor(port, redis, keys, 1);
    console.log(
      `  ${redis.name} alone:     ${text(await benchmarkFor(port, redis, keys, seconds))}`,
    );
    for (const batch of batches) {
      const beside = benchmarkFor(port, redis, keys, seconds);
      const queues = `${whole((await load(ours, batch, beside)).rate)} messages/s`;
      console.log(`    batches of ${`${batch}:`.padEnd(5)} ${text(await beside)}, ${queues}`);
    }
  }
}

/** @param seconds - Duration of one measurement, as a whole number. */
export async function run(rounds: number, seconds: number): Promise<void> {
  execFileSync("sh", [join(import.meta.dirname, "../scripts/elasticmq.sh")], { stdio: "inherit" });
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const port = await freePort();
  const flags = ["--sqs-port", `${port}`, "--admin-port", "0"];
  const servers = [await makeOurs("strongroom", folder, undefined, flags), await makeElasticMq()];
  try {
    for (const server of servers) await server.start();
    const [program, ...args] = programIn(folder);
    args.push("access-keys", "create", "default", "--json", "--data-dir", join(folder, "data"));
    const key = JSON.parse(execFileSync(program, args, { encoding: "utf8" }));
    const ours = { server: servers[0], port, key };
    const theirs = { server: servers[1], port: servers[1].port, key };
    console.log(`\nsend, receive and delete messages of 1 KiB, ${clients} clients, one queue`);
    for (const batch of batches) await load(theirs, batch, sleep(1000 * seconds * warmUps.theirs));
    for (const batch of batches) await load(ours, batch, sleep(1000 * seconds * warmUps.ours));
    await compare([ours, theirs], rounds, seconds);
    await theirs.server.kill();
    await disturb(ours, seconds);
  } finally {
    await closeAll(servers, folder);
  }
}
