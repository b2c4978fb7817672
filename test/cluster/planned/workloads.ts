/**
 * What applications do, each with a check of every reply. A workload opens its connections and
 * returns one step, which the caller repeats.
 * @module
 */
import assert from "node:assert/strict";
import type { SQS } from "@aws-sdk/client-sqs";
import type { Redis } from "ioredis";
import { pause, until } from "../../../src/platform/testing/wait.ts";
import type { MixedClient } from "../../support/mixed-client.ts";

/** The operations that were acknowledged to the clients of all nodes. */
export class Ledger {
  readonly counters = new Map<string, number>();
  /** The elements that were added to each kind of queue, and those that came out of it. */
  readonly added = { list: [], zset: [], stream: [], sqs: [] } as Record<QueueKind, string[]>;
  readonly taken = structuredClone(this.added);
  /** The number of messages that have been published on each channel. */
  readonly published = new Map<string, number>();

  /** @returns the new value. */
  increment(key: string): number {
    const value = (this.counters.get(key) ?? 0) + 1;
    this.counters.set(key, value);
    return value;
  }
}

type QueueKind = "list" | "zset" | "stream" | "sqs";

interface Site {
  readonly ledger: Ledger;
  /** A key name that no other workload uses. */
  readonly key: string;
  readonly sqs: SQS;
  readonly QueueUrl: string;
  connect(): Promise<Redis>;
  /** Opens a RESP3 client with a local cache. */
  connectCaching(): Promise<{ get(key: string): Promise<unknown> }>;
  connectMixed(key: string): Promise<MixedClient>;
}

export type Workload = (site: Site) => Promise<(round: number) => Promise<unknown>>;

const pipeline: Workload = async ({ connect, key, ledger }) => {
  const client = await connect();
  const script = String(await client.script("LOAD", "return redis.call('INCR', KEYS[1])"));
  const check = (value: unknown) => assert.equal(value, ledger.increment(key));
  const read = (value: unknown) => assert.equal(Number(value), ledger.counters.get(key));
  return () =>
    Promise.all([
      client.incr(key).then(check),
      client.get(key).then(read),
      client.ping(),
      client.evalsha(script, 1, key).then(check),
    ]);
};

/** Two transactions in one pipeline, and one that is built slowly. */
const transactions: Workload = async ({ connect, key, ledger }) => {
  const client = await connect();
  const check = (reply: unknown) => assert.deepEqual(reply, [ledger.increment(key)]);
  const send = () => [client.call("MULTI"), client.incr(key), client.call("EXEC").then(check)];
  return async () => {
    await Promise.all([...send(), ...send()]);
    await client.call("MULTI");
    assert.equal(await client.incr(key), "QUEUED");
    await pause(100);
    check(await client.call("EXEC"));
  };
};

const optimisticLock: Workload = async ({ connect, ledger }) => {
  const client = await connect();
  const key = "app:watched";
  await client.readonly();
  return async () => {
    const [, value] = await Promise.all([client.watch(key), client.get(key)]);
    const writing = client.multi().set(key, Number(value) + 1);
    if ((await writing.exec()) !== null) ledger.increment(key);
  };
};

/** Nearly always has a missing key watched, which another client briefly creates in odd rounds. */
const longWatch: Workload = async ({ connect, key }) => {
  const [client, other] = await Promise.all([connect(), connect()]);
  return async (round) => {
    await client.watch(key);
    if (round % 2 === 1) await other.multi().set(key, round).del(key).exec();
    await pause(100);
    const reply = await client.multi().del(key).exec();
    assert.deepEqual(reply, round % 2 === 1 ? null : [[null, 0]]);
  };
};

const mixed: Workload = async ({ connect, connectMixed, key }) => {
  const [publisher, client] = await Promise.all([connect(), connectMixed(key)]);
  return async () => {
    const { invalidations } = client;
    await client.step((channel, message) => publisher.publish(channel, message));
    const isInvalidated = () => client.invalidations > invalidations;
    await until(async () => isInvalidated() || (await publisher.ping()) !== "PONG");
    await pause(150);
  };
};

const producer: Workload = async ({ connect, key, ledger: { added } }) => {
  const client = await connect();
  return (round) => {
    const job = `${key}.${round}`;
    return Promise.all([
      client.lpush("app:list", job).then(() => added.list.push(job)),
      client.zadd("app:zset", round, job).then(() => added.zset.push(job)),
      client.xadd("app:stream", "*", "job", job).then(() => added.stream.push(job)),
    ]);
  };
};

const popper =
  (kind: "list" | "zset", command: string): Workload =>
  async ({ connect, ledger }) => {
    const client = await connect();
    return async () => {
      const [, job] = (await client.call(command, `app:${kind}`, 0)) as string[];
      ledger.taken[kind].push(job);
    };
  };

const groupReader: Workload = async ({ connect, key, ledger }) => {
  const client = await connect();
  const words = `GROUP workers ${key} BLOCK 0 NOACK STREAMS app:stream >`.split(" ");
  return async () => {
    const reply = (await client.call("XREADGROUP", ...words)) as [string, [string, string[]][]][];
    for (const [, [, job]] of reply[0][1]) ledger.taken.stream.push(job);
  };
};

/** A wait that finds nothing lasts for its whole timeout. */
const idleWaits: Workload = async ({ connect, key, sqs, QueueUrl }) => {
  const client = await connect();
  const poll = { QueueUrl: `${QueueUrl}-empty`, WaitTimeSeconds: 1 };
  const waits = [
    () => client.call("BLMPOP", 1, 1, key, "LEFT"),
    () => client.call("XREAD", "BLOCK", 1000, "STREAMS", key, "$"),
    async () => (await sqs.receiveMessage(poll)).Messages ?? null,
  ];
  return async (round) => {
    const beginMs = performance.now();
    assert.equal(await waits[round % waits.length](), null);
    // A node that is stopping answers its own long polls early, and then this fails.
    await sqs.listQueues({});
    assert.ok(performance.now() - beginMs > 900, `wait ${round % waits.length} has ended early`);
  };
};

const cache: Workload = async ({ connect, connectCaching, key }) => {
  const [writer, reader] = await Promise.all([connect(), connectCaching()]);
  return async (round) => {
    await writer.set(key, round);
    await until(async () => (await reader.get(key)) === String(round));
  };
};

/** A client that tracks a prefix, and never sends a data command. */
const prefixListener: Workload = async ({ connect, key }) => {
  const [writer, tracker, listener] = await Promise.all([connect(), connect(), connect()]);
  const id = await listener.client("ID");
  let notices = 0;
  await listener.on("messageBuffer", () => notices++).subscribe("__redis__:invalidate");
  await tracker.call("CLIENT", "TRACKING", "ON", "REDIRECT", id, "BCAST", "PREFIX", `${key}:`);
  return async (round) => {
    const before = notices;
    await writer.set(`${key}:a`, round);
    await until(async () => notices > before || (await tracker.ping()) !== "PONG");
  };
};

/** Publishes numbers, and expects those of all other nodes without a gap. */
const messaging: Workload = async ({ connect, key, ledger: { published } }) => {
  const [publisher, subscriber] = await Promise.all([connect(), connect()]);
  const last = new Map<string, number>();
  const gaps: string[] = [];
  subscriber.on("pmessage", (_, channel, text) => {
    const known = last.get(channel);
    if (known !== undefined && Number(text) !== known + 1) gaps.push(`${text} after ${known}`);
    last.set(channel, Number(text));
  });
  await subscriber.psubscribe("app:*");
  return async (round) => {
    await publisher.publish(key, String(round));
    published.set(key, round);
    const due = [...published].filter(([channel]) => last.has(channel));
    const hasAll = () => due.every(([channel, number]) => Number(last.get(channel)) >= number);
    await until(async () => hasAll() || (await publisher.ping()) !== "PONG");
    assert.deepEqual(gaps, []);
  };
};

const sender: Workload =
  async ({ sqs, QueueUrl, key, ledger }) =>
  async (round) => {
    await sqs.sendMessage({ QueueUrl, MessageBody: `${key}.${round}` });
    ledger.added.sqs.push(`${key}.${round}`);
    await pause(50);
  };

/** A message stays hidden for longer than the test, so one that reaches nobody is missing. */
const receiver: Workload =
  async ({ sqs, QueueUrl, ledger }) =>
  async () => {
    const input = { MaxNumberOfMessages: 10, VisibilityTimeout: 7200, WaitTimeSeconds: 20 };
    const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, ...input });
    ledger.taken.sqs.push(...Messages.map(({ Body }) => String(Body)));
    for (const { ReceiptHandle } of Messages) await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
  };

/** These end by themselves after each step. */
export const writers = {
  pipeline,
  transactions,
  optimisticLock,
  longWatch,
  mixed,
  producer,
  idleWaits,
  cache,
  prefixListener,
  messaging,
  sender,
};

/** These wait for the writers. */
export const consumers = {
  listWorker: popper("list", "BRPOP"),
  zsetWorker: popper("zset", "BZPOPMIN"),
  groupReader,
  receiver,
};
