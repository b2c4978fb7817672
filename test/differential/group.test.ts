// Goal: behind a round-robin load balancer, commands and settings that concern connections give the
// same results as with one Redis server.
// Method: each conversation has an administrator, and one client on each node. It runs with Redis,
// and then with the administrator on a follower and on the leader.
// @module-tag redis8
// @module-tag etcd
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { Queue, Worker } from "bullmq";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { LocalCluster } from "../support/cluster.ts";
import { RawClient } from "./client.ts";
import { redisOfTests } from "./redis.ts";
import { compareScripts, separateSessions } from "./server-scripts.ts";

const redis = redisOfTests();
let cluster: LocalCluster;
/** The leader's is the last one. */
let ports: number[];

beforeAll(async () => {
  cluster = await LocalCluster.start();
  const leader = (await cluster.leader()).port;
  ports = [...cluster.nodes.map(({ port }) => port).filter((port) => port !== leader), leader];
});
afterAll(() => cluster.stop());

/** Sends commands that are separated by `|` as a pipeline. */
function say(client: RawClient, lines: string): Promise<string> {
  const replies = lines
    .split("|")
    .map((line) => client.call(...line.split(" ").map((word) => word.replaceAll("_", " "))));
  return Promise.all(replies).then(
    (all) => all.join(""),
    () => "closed",
  );
}

async function each(clients: readonly RawClient[], lines: string): Promise<string[]> {
  const replies: string[] = [];
  for (const [n, client] of clients.entries())
    replies.push(await say(client, lines.replaceAll("#", `${n}`)));
  return replies;
}

const idOf = async (client: RawClient) => (await say(client, "client id")).slice(1, -2);
const untilShown = (admin: RawClient, field: string) =>
  until(async () => (await say(admin, "info everything")).includes(`\n${field}`));
const described = (list: string): string[] =>
  list
    .split("\n")
    .flatMap((line) => line.match(/ (name|flags|db|sub|cmd|user|lib-name)=\S*/g)?.join("") ?? [])
    .sort();

const defaults =
  "config set timeout 0 maxclients 500 slowlog-log-slower-than 10000 latency-monitor-threshold 0 " +
  "client-output-buffer-limit normal_0_0_0";

type Conversation = (admin: RawClient, clients: RawClient[], ports: number[]) => Promise<unknown>;

async function converse(conversation: Conversation, at: number, spread: number[]) {
  const [admin, ...clients] = await Promise.all([at, ...spread].map(RawClient.open));
  try {
    await each(clients, "client setname c#|exists k");
    await untilShown(admin, "connected_clients:4\r");
    await say(admin, "flushall|acl log reset|slowlog reset|latency reset|config resetstat");
    return await conversation(admin, clients, spread);
  } finally {
    for (const client of [admin, ...clients]) client.close();
    const cleaner = await RawClient.open(at);
    await say(cleaner, `client unpause|${defaults}|acl deluser app`);
    cleaner.close();
  }
}

function compare(name: string, conversation: Conversation): void {
  test(`group: ${name}`, async () => {
    redis.client.close();
    const expected = await converse(conversation, redis.port, Array(3).fill(redis.port));
    expect(await converse(conversation, ports[0], ports), "follower").toEqual(expected);
    expect(await converse(conversation, ports[2], ports), "leader").toEqual(expected);
  });
}

test("group: a follower answers the connection and server commands", async () => {
  const skipped = [
    // A follower cannot change the session inside a transaction.
    /^multi\|(hello|client reply|monitor)|multi\|ping\|subscribe/,
    // The replies depend on the replicas, or on the speed of the machine.
    /failover|replicaof|^wait |^slowlog reset/,
  ];
  const scripts = separateSessions.filter(
    (script) => !skipped.some((pattern) => pattern.test(script.replaceAll("\r\n", "|"))),
  );
  await compareScripts(redis.port, ports[0], scripts);
});

compare("CLIENT LIST has each client once, with its own id", async (admin, clients) => {
  const ids = await Promise.all(clients.map(idOf));
  const queued = await each(clients, "multi|client id|exec");
  await each(clients, "select #|client setinfo lib-name lib#");
  void say(clients[0], "blpop jobs 0");
  await say(clients[1], "subscribe news");
  await untilShown(admin, "blocked_clients:1");
  const lists = ["", " type pubsub", " type normal"].map((by) => say(admin, `client list${by}`));
  return [
    queued.map((reply, n) => reply.endsWith(`:${ids[n]}\r\n`)),
    (await Promise.all(lists)).map(described),
    (await say(admin, `client list id ${ids[1]} ${ids[2]} ${ids[0]}`)).match(/ name=\S+/g),
    (await say(admin, "multi|client list|exec")).match(/ name=\S+/g)?.sort(),
  ];
});

compare("CLIENT UNBLOCK ends the wait of any client", async (admin, clients) => {
  const replies: string[] = [];
  for (const client of clients)
    for (const line of [
      "client unblock #",
      "client unblock # error",
      "multi|client unblock #|exec",
    ]) {
      const unblock = line.replace("#", await idOf(client));
      const waiting = say(client, "xread block 0 streams events $");
      await untilShown(admin, "blocked_clients:1");
      replies.push(await say(admin, unblock), await waiting, await say(admin, unblock));
      await untilShown(admin, "blocked_clients:0");
    }
  return replies;
});

compare("a client that is killed by its id or address takes no element", async (admin, clients) => {
  const infos = await each(clients, "client info");
  const [id, address] = [/id=(\d+)/, /addr=(\S+)/].map((of) =>
    infos.map((one) => of.exec(one)?.[1]),
  );
  const waits = clients.map((client) => say(client, "blpop jobs 0"));
  await untilShown(admin, "blocked_clients:3");
  const kills = `client kill addr ${address[2]}|client kill ${address[0]}|client kill id ${id[1]}`;
  return [await say(admin, `${kills}|rpush jobs a|llen jobs|${kills}`), await Promise.all(waits)];
});

compare("CLIENT KILL counts each client once", async (admin, clients) => {
  await say(admin, "acl setuser app on nopass +@all ~* &*");
  await say(clients[0], "auth app x");
  await say(clients[1], "subscribe news");
  const kills = ["user app", "type normal", "type pubsub", "type normal skipme no"];
  const counts = await say(admin, kills.map((by) => `client kill ${by}`).join("|"));
  return [counts, await each([admin, ...clients], "ping")];
});

compare("CLIENT KILL in a transaction reaches all clients", async (admin, clients) => {
  await each(clients, "subscribe news");
  await say(admin, "multi|client kill type pubsub|exec");
  await untilShown(admin, "connected_clients:1\r");
  return each([admin, ...clients], "ping");
});

compare("CLIENT PAUSE stops the writes of all clients", async (admin, clients) => {
  await say(admin, "client pause 600000 write");
  const writes = clients.map((client) => say(client, "incr n"));
  await untilShown(admin, "blocked_clients:3");
  return [await say(admin, "get n|client unpause"), (await Promise.all(writes)).sort()];
});

compare("CLIENT REPLY and RESET apply to data commands", async (_, clients) => {
  const replies: string[] = [];
  for (const client of clients) {
    const id = await idOf(client);
    for (const line of ["client reply skip", "incr n", "client reply off", "incr n", "get n"])
      client.post(...line.split(" "));
    replies.push(await say(client, "client reply on|get n|select 1|watch n|multi|reset|get n"));
    expect(await idOf(client)).toBe(id);
  }
  return replies;
});

compare("CLIENT NO-TOUCH leaves keys idle", async (admin, clients) => {
  await say(admin, "set k v");
  const isIdle = async () => Number((await say(admin, "object idletime k")).slice(1)) >= 2;
  await until(isIdle);
  await each(clients, "client no-touch on|get k");
  return isIdle();
});

compare("REDIRECT takes the id of a client of the same node", async (admin, clients, spread) => {
  const messages: string[] = [];
  for (const [n, client] of clients.entries()) {
    const target = await RawClient.open(spread[n]);
    const id = await idOf(target);
    await target.call("SUBSCRIBE", "__redis__:invalidate");
    target.onMessage = (message) => messages.push(String(message));
    expect(await say(client, `client tracking on redirect ${id}|get k|client getredir`)).toContain(
      id,
    );
    await say(admin, "set k v");
    await until(() => messages.length > n);
    target.close();
  }
  await untilShown(admin, "tracking_clients:3");
  return messages;
});

compare("INFO counts each command once", async (admin, clients) => {
  await each(clients, "set k v|get k|get none|incr k|echo a|get|multi|get k|set j v|exec|watch w");
  await each(clients, "eval redis.call('set','j',redis.call('get','k')) 0|subscribe news#");
  await untilShown(admin, "cmdstat_subscribe:calls=3");
  const info = await say(admin, "info everything");
  const fields =
    /^(cmdstat_(get|set|incr|echo|eval|multi|exec):|errors|keyspace_|pubsub_c|watch|total_err).*/gm;
  return info
    .replace(/usec=\d+,usec_per_call=[\d.]+,|,slowlog.*/g, "")
    .match(fields)
    ?.sort();
});

compare("a client that has closed its side still gets INFO", (_admin, _clients, spread) =>
  Promise.all(
    spread.map(async (port) =>
      (await text(connect(port, "127.0.0.1").end("INFO clients\r\n"))).includes("# Clients"),
    ),
  ),
);

compare("SLOWLOG and LATENCY have the commands of all clients", async (admin, clients) => {
  await say(admin, "config set slowlog-log-slower-than 0 latency-monitor-threshold 1");
  for (const [n, client] of clients.entries())
    for (const line of [`echo word${n}`, `set key${n} v`]) {
      await say(client, line);
      await pause(3);
    }
  await say(clients[0], "eval for_n=1,3e6_do_end 0");
  await say(admin, "config set slowlog-log-slower-than -1 latency-monitor-threshold 0");
  return [
    (await say(admin, "slowlog get -1")).match(/^(word|key|c)\d/gm),
    (await say(admin, "latency histogram echo set")).match(/calls\r\n:\d+/g),
    (await say(admin, "latency latest")).includes("\ncommand"),
    await say(admin, "slowlog reset|latency reset command"),
    await each(clients, "slowlog len|latency history command"),
  ];
});

compare("permissions apply, and ACL LOG has all refusals", async (admin, clients) => {
  await say(admin, "acl setuser app on nopass +@read ~*");
  const refusals = await each(clients, "auth app x|client kill type normal");
  const log = await say(admin, "acl log");
  return [refusals, log.split("age-seconds")[0], await say(admin, "acl log reset|acl log")];
});

compare("MONITOR shows each command once", async (admin, clients) => {
  const lines: string[] = [];
  await say(admin, "monitor");
  admin.onMessage = (line) => lines.push(String(line).replace(/^\S+|127\S+/g, ""));
  await each(clients, "set k #|multi|get k|exec|eval redis.call('incr','k') 0|echo end");
  await until(() => lines.filter((line) => line.includes("end")).length === 3);
  return lines.sort();
});

compare("`timeout` closes idle clients, but none that sends PING", async (admin, clients) => {
  await say(admin, "config set timeout 3 maxmemory 0");
  await say(clients[1], "get k");
  await until(async () => {
    await Promise.all([say(clients[0], "ping"), pause(100)]);
    return !/name=c[12]/.test(await say(admin, "client list"));
  });
  return each(clients, "get k");
});

compare("an output limit applies to all clients", async (admin, clients) => {
  await say(admin, "setrange k 3000000 x|config set client-output-buffer-limit normal_1mb_0_0");
  return [
    await each(clients, "config get client-output-buffer-limit"),
    await each(clients, "get k"),
  ];
});

test("group: BullMQ finds the workers of all nodes", async () => {
  const workers = ports.map((port) => new Worker("q", async () => {}, { connection: { port } }));
  const queues = ports.map((port) => new Queue("q", { connection: { port } }));
  onTestFinished(async () => {
    await Promise.all([...workers, ...queues].map((one) => one.close()));
  });
  for (const queue of queues) await expect.poll(() => queue.getWorkersCount()).toBe(3);
});

test("group: blocked clients keep their ids during a handover", async () => {
  const [admin, ...clients] = await Promise.all([ports[0], ...ports].map(RawClient.open));
  const ids = await Promise.all(clients.map(idOf));
  await untilShown(admin, "blocked_clients:0");
  const waits = clients.map((client) => say(client, "blpop none 0"));
  await untilShown(admin, "blocked_clients:3");
  expect(await say(admin, "cluster failover")).toBe("+OK\r\n");
  for (const id of ids) await expect.poll(() => say(admin, `client unblock ${id}`)).toBe(":1\r\n");
  expect(await Promise.all(waits)).toEqual(Array(3).fill("*-1\r\n"));
  for (const client of [admin, ...clients]) client.close();
});
