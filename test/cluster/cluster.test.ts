// Goal: a cluster on real processes keeps every acknowledged write, whatever dies, and clients can
// use any node.
// Method: `npm run cluster`, kills, a deleted disk, and clients that remember acknowledged writes.
// @module-tag etcd

import { rmSync } from "node:fs";
import { connect } from "node:net";
import { Cluster, Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { checkCaches } from "../support/caches.ts";
import { LocalCluster } from "../support/cluster.ts";
import { runProgram } from "../support/commands.ts";
import { defaultFailureTimeout } from "../support/program.ts";
import { Client } from "../support/resp.ts";

let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await LocalCluster.start(undefined, [], defaultFailureTimeout);
});
afterAll(async () => {
  await cluster.stop();
});

/** Appends numbers to a list through one node, and remembers those that were acknowledged. */
class Appender {
  readonly acknowledged: number[] = [];
  readonly key: string;
  private readonly client: Redis;
  private running: Promise<void>;
  private over = false;

  constructor(port: number) {
    this.key = `list:${port}`;
    // A write without a reply may have been executed, so the client must not repeat it.
    const once = { autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0 };
    this.client = new Redis({ port, ...once, retryStrategy: () => 50 });
    this.client.on("error", () => {});
    this.running = this.append();
  }

  private async append(): Promise<void> {
    for (let n = 1; !this.over; n++)
      try {
        await this.client.rpush(this.key, n);
        this.acknowledged.push(n);
      } catch {
        await pause(20);
      }
  }

  async stop(): Promise<void> {
    this.over = true;
    await this.running;
    this.client.disconnect();
  }
}

test("cluster: expiries follow the wall clock after the founding and a handover", async () => {
  for (const { port } of cluster.nodes.slice(0, 2)) {
    const client = await Client.open({ port });
    if ((await cluster.leader()).port !== port) await client.call("CLUSTER", "FAILOVER");
    await until(async () => (await client.send("SET", "lock", "1", "PX", "60000")) === "OK");
    const setAtMs = Number(await client.call("PEXPIRETIME", "lock")) - 60_000;
    expect(setAtMs).toBeLessThan(Date.now() + 100);
    client.close();
  }
});

test("cluster: a follower is the leader when it replies to CLUSTER FAILOVER", async () => {
  for (const { port } of [...cluster.nodes, ...cluster.nodes]) {
    if ((await cluster.leader()).port === port) continue;
    const client = await Client.open({ port });
    // The reply must arrive even if the client has a relay to the old leader.
    await client.call("GET", "lock");
    await client.call("CLUSTER", "FAILOVER");
    expect(String(await client.call("ROLE"))).toMatch(/^master/);
    client.close();
  }
});

test("cluster: a transaction cannot contain a failover", async () => {
  for (const node of cluster.nodes) {
    const client = await Client.open(node);
    await client.call("MULTI");
    expect(String(await client.send("CLUSTER", "FAILOVER"))).toContain("not allowed");
    expect(String(await client.send("SENTINEL", "FAILOVER", "mymaster"))).toContain("not allowed");
    expect(String(await client.send("EXEC"))).toContain("EXECABORT");
    client.close();
  }
});

test("cluster: CLUSTER FAILOVER promotes its node even if the leader has just died", async () => {
  const leader = await cluster.leader();
  const [follower] = cluster.nodes.filter(({ name }) => name !== leader.name);
  const client = await Client.open(follower);
  // Otherwise the failover could wait for the login until this node has been elected.
  await client.call("GET", "lock");
  await Promise.all([cluster.kill(leader), client.call("CLUSTER", "FAILOVER", "FORCE")]);
  expect(String(await client.call("ROLE"))).toMatch(/^master/);
  client.close();
  await until(async () => {
    const restarted = await Client.open(leader).catch(() => null);
    return (await restarted?.send("SET", "lock", "1").finally(() => restarted.close())) === "OK";
  });
});

test("cluster: every node is a standalone master, until CONFIG SET changes all", async () => {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find(({ name }) => name !== leader.name) ?? leader;
  const place = ["--data-dir", follower.dataDir, "--state-dir", follower.stateDir];
  const clients = await Promise.all(cluster.nodes.map((node) => Client.open(node)));
  const requireHello = async (text: string): Promise<void> => {
    for (const client of clients)
      await expect.poll(async () => String(await client.call("HELLO"))).toContain(text);
  };
  const admin = await Client.open(follower);
  await requireHello("standalone,role,master");
  expect((await runProgram(["status", ...place])).output).toContain("use a standalone client");
  await admin.call("CONFIG", "SET", "cluster-enabled", "yes");
  await requireHello("mode,cluster");
  expect((await runProgram(["cluster", "status", ...place])).output).toContain("Redis Cluster");
  const routed = new Cluster([{ host: "127.0.0.1", port: follower.port }]);
  expect(await routed.set("routed", "1")).toBe("OK");
  routed.disconnect();
  await admin.call("CONFIG", "SET", "cluster-enabled", "no");
  await requireHello("standalone,role,master");
  for (const client of [admin, ...clients]) client.close();
});

test("cluster: ACL users are the same on every node, and every node enforces them", async () => {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find(({ name }) => name !== leader.name) ?? leader;
  const admin = new Redis({ port: follower.port });
  await admin.set("secret", "value");
  await admin.config("SET", "cluster-enabled", "yes");
  expect(await admin.call("ACL", "SETUSER", "ann", "on", ">pw", "~mine:*", "+@all")).toBe("OK");
  for (const { port } of cluster.nodes) {
    await expect.poll(() => admin.call("ACL", "GETUSER", "ann")).not.toBeNull();
    const ann = new Redis({ port, username: "ann", password: "pw", retryStrategy: () => 100 });
    ann.on("error", () => {});
    expect(await ann.set("mine:1", port)).toBe("OK");
    await expect(ann.get("secret")).rejects.toThrow(/NOPERM/);
    await expect(ann.multi().get("secret").exec()).rejects.toThrow(/NOPERM|EXECABORT/);
    const slot = await ann.call("CLUSTER", "KEYSLOT", "secret");
    expect(await ann.call("CLUSTER", "GETKEYSINSLOT", `${slot}`, "9")).toEqual([]);
    ann.disconnect();
  }
  const slot = Number(await admin.call("CLUSTER", "KEYSLOT", "secret"));
  await expect.poll(() => admin.cluster("GETKEYSINSLOT", slot, 9)).toContain("secret");
  const count = await admin.cluster("COUNTKEYSINSLOT", slot);
  expect(await admin.multi().cluster("COUNTKEYSINSLOT", slot).exec()).toEqual([[null, count]]);
  expect(await admin.call("ACL", "DELUSER", "ann")).toBe(1);
  await admin.config("SET", "cluster-enabled", "no");
  admin.disconnect();
});

test("cluster: a password and other protective settings hold at every node", async () => {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find(({ name }) => name !== leader.name) ?? leader;
  const admin = await Client.open({ port: follower.port });
  await admin.call("AUTH", "default", "any");
  await admin.call("CONFIG", "SET", "requirepass", "old");
  await admin.call("CONFIG", "SET", "requirepass", "new", "min-slaves-to-write", "3");
  for (const { port } of cluster.nodes) {
    const client = await Client.open({ port });
    await expect.poll(() => client.send("AUTH", "new")).toBe("OK");
    expect(String(await client.send("AUTH", "old"))).toMatch(/WRONGPASS/);
    expect(String(await client.send("SET", "k", "v"))).toMatch(/NOREPLICAS/);
    const script = (command: string) => client.send("EVAL", `return redis.call(${command})`, "0");
    expect(String(await script("'set', 'k', 'v'"))).toMatch(/NOREPLICAS/);
    expect(await script("'exists', 'k'")).toBe(0);
    client.close();
  }
  await admin.call("CONFIG", "SET", "requirepass", "", "min-replicas-to-write", "0");
  for (const { port } of cluster.nodes) {
    const client = await Client.open({ port });
    await expect.poll(() => client.send("PING")).toBe("PONG");
    client.close();
  }
  admin.close();
});

test("cluster: no acknowledged write is lost or repeated when processes die", async () => {
  const appenders = cluster.nodes.map(({ port }) => new Appender(port));
  const progress = (): Promise<void> => {
    const before = appenders.map(({ acknowledged }) => acknowledged.length);
    return until(() =>
      appenders.every(({ acknowledged }, n) => acknowledged.length > before[n] + 20),
    );
  };
  await progress();
  const first = await cluster.leader();
  const other = cluster.nodes.find(({ name }) => name !== first.name) ?? first;
  const sentinels = cluster.nodes.map(({ port }) => ({ host: "127.0.0.1", port }));
  const guided = new Redis({ sentinels, name: "any", maxRetriesPerRequest: null });
  const listener = new Redis({ port: other.port });
  const switches = [] as string[];
  guided.on("error", () => {});
  listener.on("message", (_, text) => switches.push(text));
  await listener.subscribe("+switch-master");
  expect(await guided.call("CONFIG", "GET", "port")).toEqual(["port", `${first.port}`]);
  await cluster.kill(first);
  await progress();
  const leader = await cluster.leader();
  // A Sentinel client finds the new leader.
  expect(await guided.call("CONFIG", "GET", "port")).toEqual(["port", `${leader.port}`]);
  if (leader.port !== first.port)
    await expect
      .poll(() => switches)
      .toContain(`mymaster 127.0.0.1 ${first.port} 127.0.0.1 ${leader.port}`);
  for (const client of [guided, listener]) client.disconnect();
  const follower = cluster.nodes.find(({ name }) => name !== leader.name);
  expect(follower).toBeDefined();
  if (follower !== undefined) {
    const restarted = cluster.kill(follower);
    rmSync(follower.dataDir, { recursive: true, force: true });
    await restarted;
  }
  const member = cluster.named("etcd-2");
  if (member !== undefined) await cluster.kill(member);
  await progress();
  for (const appender of appenders) await appender.stop();
  for (const { port } of cluster.nodes) {
    const client = new Redis({ port, maxRetriesPerRequest: null });
    client.on("error", () => {});
    for (const { key, acknowledged } of appenders) {
      const found = (await client.lrange(key, 0, -1)).map(Number);
      expect(acknowledged.length).toBeGreaterThan(0);
      expect(found).toEqual([...new Set(found)].sort((a, b) => a - b));
      expect(acknowledged.filter((n) => !found.includes(n))).toEqual([]);
    }
    client.disconnect();
  }
});

test("cluster: caches of clients at any node never keep a stale value", async () => {
  const leader = await cluster.leader();
  const readers = cluster.nodes.flatMap(({ port }) => [
    { port, readonly: false },
    { port, readonly: true },
  ]);
  await checkCaches(readers, leader.port, 10);
});

test("cluster: messages reach the subscribers of every node", async () => {
  const received: string[] = [];
  const subscribers = cluster.nodes.map(({ port }) => new Redis({ port }));
  for (const subscriber of subscribers) {
    subscriber.on("message", (_, message) => received.push(message));
    await subscriber.subscribe("news");
  }
  const publishers = cluster.nodes.map(({ port }) => new Redis({ port }));
  for (const publisher of publishers) {
    await expect.poll(() => publisher.pubsub("NUMSUB", "news")).toEqual(["news", 3]);
    expect(await publisher.publish("news", "hello")).toBe(3);
  }
  await until(() => received.length >= 9);
  expect(received).toEqual(Array.from({ length: 9 }, () => "hello"));
  const inScript = () =>
    publishers[0].eval("return redis.call('publish', KEYS[1], 'x')", 1, "news");
  await expect.poll(inScript).toBe(3);
  for (const client of subscribers) client.disconnect();
  await expect.poll(inScript).toBe(0);
  for (const client of publishers) client.disconnect();
});

test("cluster: a client that leaves while it waits takes no element, at any node", async () => {
  const admins = cluster.nodes.map(({ port }) => new Redis({ port }));
  const blocked = async (): Promise<number> => {
    const infos = await Promise.all(admins.map((admin) => admin.info("clients")));
    return Math.max(...infos.map((info) => Number(/blocked_clients:(\d+)/.exec(info)?.[1])));
  };
  for (const { port } of cluster.nodes) {
    const socket = connect(port, "127.0.0.1").resume();
    socket.write("BLPOP jobs 0\r\nSELECT 1\r\n");
    await until(async () => (await blocked()) === 1);
    socket.end();
    await until(async () => socket.closed && (await blocked()) === 0);
  }
  await admins[0].rpush("jobs", "one");
  expect(await admins[0].lpop("jobs")).toBe("one");
  for (const admin of admins) admin.disconnect();
});

test("cluster: a client of a follower stays connected when the leader stops", async () => {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find(({ name }) => name !== leader.name);
  const client = new Redis({ port: follower?.port ?? 0, retryStrategy: () => null });
  await client.set("stays", "1");
  process.kill(leader.pid, "SIGTERM");
  while (cluster.named(leader.name)?.pid === leader.pid) await pause(50);
  expect(await client.set("stays", "2")).toBe("OK");
  expect(await client.get("stays")).toBe("2");
  client.disconnect();
});

test("cluster: the launcher stops everything cleanly, and a new start finds the data", async () => {
  const [first] = cluster.nodes;
  const client = new Redis({ port: first?.port ?? 0 });
  await client.set("kept", "yes");
  client.disconnect();
  expect(await cluster.stop()).toBe(0);
  expect(cluster.processes).toEqual([]);
  cluster = await LocalCluster.start(cluster.folder, [], defaultFailureTimeout);
  const again = new Redis({ port: cluster.nodes[0]?.port ?? 0 });
  expect(await again.get("kept")).toBe("yes");
  again.disconnect();
});

test("cluster: a second launcher refuses the directory, and kills no process", async () => {
  const before = cluster.processes;
  await expect(LocalCluster.start(cluster.folder)).rejects.toThrow("is already running");
  expect(cluster.processes).toEqual(before);
});
