/**
 * The applications of the soak test, built on the usual client libraries. Each keeps a bounded
 * amount of data, under names that keep changing, and checks what it reads.
 * @module
 */
import assert from "node:assert/strict";
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { type EventEmitter, once } from "node:events";
import type { ServerResponse } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { SQS } from "@aws-sdk/client-sqs";
import { Queue, QueueEvents, Worker } from "bullmq";
import { RedisStore } from "connect-redis";
import { Redis } from "ioredis";
import { createClient } from "redis";
import type { Database } from "./database.ts";

/** Sets an application up. @returns one of its operations, which throws if the result is wrong. */
type Program = (database: Database) => Promise<() => Promise<unknown>>;

// These two packages have no type declarations.
const [express, session] = ["express", "express-session"].map(createRequire(import.meta.url));

const host = "127.0.0.1";
const text = (bytes: number): string => randomBytes(bytes / 2).toString("hex");
const connect = async ({ port, tls }: Database) =>
  createClient({ socket: tls ? { host, port, tls: true, ...tls } : { host, port } }).connect();

const jobs: Program = async ({ port, tls }) => {
  const connection = { host, port, ...(tls && { tls }) };
  const queue = new Queue("mail", { connection, defaultJobOptions: { removeOnComplete: 100 } });
  const events = new QueueEvents("mail", { connection });
  const worker = new Worker("mail", async ({ data }) => data.body, { connection });
  const errors: Error[] = [];
  for (const emitter of [queue, events, worker] as EventEmitter[])
    emitter.on("error", (error) => errors.push(error));
  await events.waitUntilReady();
  return async () => {
    assert.ifError(errors.shift());
    const body = text(200);
    const job = await queue.add("send", { body });
    assert.equal(await job.waitUntilFinished(events, 60_000), body);
  };
};

const sessions: Program = async (database) => {
  const store = new RedisStore({ client: await connect(database) });
  const options = { secret: text(32), resave: false, saveUninitialized: false };
  const app = express().use(session({ store, ...options, cookie: { maxAge: 120_000 } }));
  app.get("/", ({ session: state }: { session: { visits?: number } }, response: ServerResponse) => {
    state.visits = (state.visits ?? 0) + 1;
    response.end(String(state.visits));
  });
  const server = app.listen(0, host);
  await once(server, "listening");
  const url = `http://${host}:${(server.address() as AddressInfo).port}`;
  return async () => {
    const first = await fetch(url);
    assert.equal(await first.text(), "1");
    const second = await fetch(url, { headers: { cookie: first.headers.getSetCookie()[0] } });
    assert.equal(await second.text(), "2");
  };
};

/** Like a PHP application, it opens a connection for each request. */
const cache: Program = async ({ port, tls }) => {
  return async () => {
    // A failed connection also rejects the commands.
    const client = new Redis({ host, port, ...(tls && { tls }), retryStrategy: null }).on(
      "error",
      () => {},
    );
    try {
      const keys = Array.from({ length: 20 }, () => `page:${randomUUID()}`);
      const page = text(2000);
      await Promise.all(keys.map((key) => client.set(key, page, "EX", 30 + randomInt(60))));
      assert.deepEqual(await client.mget(keys), Array(keys.length).fill(page));
    } finally {
      client.disconnect();
    }
  };
};

const queues: Program = async ({ sqsPort, tls }) => {
  const credentials = { accessKeyId: "any", secretAccessKey: "any" };
  const endpoint = `${tls ? "https" : "http"}://${host}:${sqsPort}`;
  const requestHandler = { httpsAgent: { ...tls } };
  const sqs = new SQS({ endpoint, region: "us-east-1", credentials, requestHandler });
  const Attributes = { FifoQueue: "true" };
  const { QueueUrl } = await sqs.createQueue({ QueueName: "orders.fifo", Attributes });
  return async () => {
    const ids = { MessageGroupId: randomUUID(), MessageDeduplicationId: randomUUID() };
    const MessageBody = text(1000);
    await sqs.sendMessage({ QueueUrl, MessageBody, ...ids });
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 });
    assert.equal(Messages[0]?.Body, MessageBody);
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle: Messages[0].ReceiptHandle });
  };
};

const search: Program = async (database) => {
  const client = await connect(database);
  const vector = "VECTOR HNSW 6 TYPE FLOAT32 DIM 64 DISTANCE_METRIC L2";
  const schema = `$.body AS body TEXT $.embedding AS embedding ${vector}`;
  await client.sendCommand(`FT.CREATE notes ON JSON PREFIX 1 note: SCHEMA ${schema}`.split(" "));
  return async () => {
    const key = `note:${randomUUID()}`;
    const words = Array.from({ length: 20 }, () => `w${text(8)}`);
    const embedding = Float32Array.from({ length: 64 }, Math.random);
    const document = { body: words.join(" "), embedding: [...embedding] };
    await client.multi().json.set(key, "$", document).expire(key, 120).exec();
    const options = { PARAMS: { q: Buffer.from(embedding.buffer) }, DIALECT: 2 };
    for (const query of [words[0], "*=>[KNN 1 @embedding $q]"])
      assert.equal((await client.ft.search("notes", query, options)).documents[0]?.id, key);
  };
};

export const programs: Readonly<Record<string, Program>> = {
  jobs,
  sessions,
  cache,
  queues,
  search,
};

/** Stores the data of a new tenant, and erases it from all nodes and from the backup. */
export async function eraseTenant(database: Database): Promise<void> {
  const client = await connect(database);
  const prefix = `tenant:${randomUUID()}:`;
  await client.mSet(Array.from({ length: 100 }, (_, n) => [prefix + n, text(100)]).flat());
  await database.command("erase", "--prefix", prefix, "--wait");
  assert.equal(await client.exists(`${prefix}0`), 0);
  await client.close();
}
