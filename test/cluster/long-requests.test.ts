// Goal: a node that computes for seconds keeps its role, its clients and its peers.
// Method: endless read-only scripts, which `busy-reply-threshold` ends after a known time.
// @module-tag etcd

import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { type ListedProcess, LocalCluster } from "../support/cluster.ts";
import { defaultFailureTimeout } from "../support/program.ts";
import { Client } from "../support/resp.ts";

const endlessRead = ["EVAL_RO", "while true do end", "0"];
/** Longer than the failure timeout, and than two nodes wait for each other. */
const readMs = 5500;

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await LocalCluster.start(undefined, [], defaultFailureTimeout);
  const admin = await Client.open(await cluster.leader());
  await admin.call("CONFIG", "SET", "busy-reply-threshold", `${readMs}`);
  admin.close();
});
afterAll(async () => {
  await cluster.stop();
});

async function connect({ port }: ListedProcess): Promise<Client> {
  const client = await Client.open({ port });
  onTestFinished(() => client.close());
  return client;
}

async function roles(): Promise<{ leader: ListedProcess; follower: ListedProcess }> {
  const leader = await cluster.leader();
  return { leader, follower: cluster.nodes.filter(({ name }) => name !== leader.name)[0] };
}

async function requireFollowers(client: Client, count: number): Promise<void> {
  await client.call("CONFIG", "SET", "min-replicas-to-write", `${count}`);
  onTestFinished(async () => {
    await client.call("CONFIG", "SET", "min-replicas-to-write", "0");
  });
}

test("long requests: a request that computes for seconds causes no failover", async () => {
  const { leader, follower } = await roles();
  const clients = await Promise.all([follower, ...cluster.nodes].map(connect));
  const writer = await connect(leader);
  let isOver = false;
  const write = async (): Promise<void> => {
    for (; !isOver; await pause(20)) await writer.call("INCR", "meanwhile");
  };
  const compute = async (): Promise<void> => {
    for (let i = 0; i < 2; i++)
      expect(String(await clients[0].send(...endlessRead))).toContain("READ_TIMED_OUT");
    isOver = true;
  };
  // A failover would close these connections.
  await Promise.all([write(), compute()]);
  for (const client of clients) expect(await client.send("SET", "after", "1")).toBe("OK");
  expect((await cluster.leader()).name).toBe(leader.name);
});

test("long requests: a leader keeps its role even if its first request is long", async () => {
  const { follower: successor } = await roles();
  const client = await connect(successor);
  await client.call("CLUSTER", "FAILOVER");
  expect(String(await client.send(...endlessRead))).toContain("READ_TIMED_OUT");
  expect(await client.send("SET", "after", "2")).toBe("OK");
  expect((await cluster.leader()).name).toBe(successor.name);
});

test("long requests: the next message reaches the subscribers of other nodes", async () => {
  const { leader, follower } = await roles();
  const subscriber = new Redis({ port: follower.port });
  onTestFinished(() => subscriber.disconnect());
  const messages: string[] = [];
  subscriber.on("message", (_, text) => messages.push(text));
  await subscriber.subscribe("news");
  const client = await connect(leader);
  await client.call("PUBLISH", "news", "before");
  await until(() => messages.length > 0);
  await Promise.all(client.sendAll([endlessRead, ["PUBLISH", "news", "after"]]));
  await until(async () => {
    await client.call("PUBLISH", "news", "later");
    return messages.includes("later");
  });
  expect(messages.slice(0, 2)).toEqual(["before", "after"]);
});

test("long requests: the followers still count for the next write", async () => {
  const client = await connect(await cluster.leader());
  await requireFollowers(client, 1);
  const [read, write] = await Promise.all(client.sendAll([endlessRead, ["SET", "after", "3"]]));
  expect(String(read)).toContain("READ_TIMED_OUT");
  expect(write).toBe("OK");
});

test("long requests: a busy follower still counts, and keeps its clients", async () => {
  const { leader, follower } = await roles();
  const [writer, reader, blocked] = await Promise.all([leader, follower, follower].map(connect));
  await requireFollowers(writer, 2);
  await blocked.call("GET", "after");
  const popped = blocked.send("BLPOP", "jobs", "0");
  await reader.call("READONLY");
  let isOver = false;
  const read = reader.send(...endlessRead).finally(() => (isOver = true));
  for (; !isOver; await pause(20)) await writer.call("INCR", "meanwhile");
  expect(String(await read)).toContain("READ_TIMED_OUT");
  await writer.call("RPUSH", "jobs", "one");
  expect(await popped).toEqual(["jobs", "one"]);
});

test("long requests: a leader hands over if it is asked to during one", async () => {
  const leader = await cluster.leader();
  const client = await connect(leader);
  const [, reply] = await Promise.all([
    client.send(...endlessRead),
    client.send("CLUSTER", "FAILOVER"),
  ]);
  expect(reply).toBe("OK");
  expect((await cluster.leader()).name).not.toBe(leader.name);
});
