// Goal: the subscribers of a group see what those of one Redis would: one order, no gap on an open
// connection, and no message before its write. Only a failure disconnects them.
// Method: three whole nodes in memory, whose frames and log entries arrive with delays.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { replicaOf } from "../../backup/write/testing/rig.ts";
import { leaderOf } from "../../cluster/testing/nodes.ts";
import { chooser } from "../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../platform/testing/sized.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { MessageCheck } from "../redis/testing/message-check.ts";
import { ServerGroup } from "./testing/server-group.ts";

const subscribeAll = (group: ServerGroup, command = "subscribe news") =>
  Promise.all([0, 1, 2].map((node) => group.clientWith(node, command)));

async function checked(writes: boolean) {
  const group = await ServerGroup.open();
  const random = chooser(runSeed());
  const below = (limit: number): number => Math.floor(random() * limit);
  const disturbances: string[] = [];
  group.links.delayMs = () => (below(20) === 0 ? below(60) : below(3));
  group.entryDelays.fill(() => pause(below(4)));
  group.commitDelay = async () => below(4) === 0 && pause(below(8));
  const check = new MessageCheck({
    channel: "news",
    nodeCount: 3,
    connect: async (node) =>
      group.nodes[node].node.cluster?.self.alive ? group.connect(node) : null,
    disturbed: (node, what) => disturbances.push(`${node}: ${what}`),
    pauseMs: () => below(12),
  });
  check.writes = writes;
  return { group, below, disturbances, check };
}

test.each([true, false])("messages: handovers disturb nobody; with writes: %s", async (writes) => {
  const { group, below, disturbances, check } = await checked(writes);
  for (let turn = 0, leader = 0; turn < sized(25, 300); turn++) {
    leader = (leader + 1 + below(2)) % 3;
    await pause(below(2) * below(100));
    await group.handOver(leader);
  }
  expect([...(await check.stop()), ...disturbances]).toEqual([]);
  expect(check.counts.received).toBeGreaterThan(100);
  expect(check.counts.subscriptions).toBe(3);
});

test.each([true, false])("messages: no failure leaves a gap; with writes: %s", async (writes) => {
  const { group, below, check } = await checked(writes);
  const faults = [
    async (node: number) => group.links.reset("abc"[node]),
    async (node: number) => pause(below(2) ? 500 : 4500).then(group.isolate(node)),
    async () => group.cluster.depose(),
    (node: number) => group.kill(node).then(() => group.start(node)),
  ];
  for (let turn = 0; turn < sized(4, 80); turn++) {
    await pause(200);
    const leader = group.nodes.indexOf(await leaderOf(group.nodes));
    group.cluster.group.mayLead = (nodeId) => nodeId !== "abc"[leader];
    await faults[turn % faults.length](turn % 8 < 4 ? leader : below(3));
  }
  await pause(1000);
  expect(await check.stop()).toEqual([]);
  expect(check.counts.subscriptions).toBeGreaterThan(3);
});

test("messages: keyspace events keep their place, even for a node that lags", async () => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(1, "config set notify-keyspace-events E$");
  const subscribers = await subscribeAll(group, "psubscribe [c_]*");
  group.entryDelays[2] = () => pause(3000);
  await client.call("set a 1; publish c b; multi; set c 1; publish c d; set e 1; exec");
  await group.handOver(1);
  await client.call("publish c f; set g 1");
  for (const subscriber of subscribers) {
    await subscriber.call("ping");
    expect(subscriber.pushes.join("")).toBe("abcdefg");
  }
});

test("messages: a subscription has those from its confirmation to its end", async () => {
  const group = await ServerGroup.open();
  const [publisher, early, late] = [0, 1, 1].map((node) => group.connect(node));
  await early.call("subscribe news");
  await late.call("get a");
  group.links.delayMs = () => 50;
  await publisher.call("publish news 1");
  await late.call("subscribe news");
  await publisher.call("publish news 2");
  await Promise.all([early.call("unsubscribe news"), late.call("unsubscribe")]);
  expect([early.pushes, late.pushes]).toEqual([["1", "2"], ["2"]]);
});

test("messages: they do not overtake a relayed reply with an older value", async () => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(1, "hello 3; subscribe news; set k old");
  const seen: unknown[] = [];
  client.onMessage = (message) => queueMicrotask(() => seen.push(message));
  const commands = ["publish news first", "set x 1", "get k", "set k new", "publish news changed"];
  const replies = client.sendAll(commands.map((command) => command.split(" ")));
  await replies[2].then((value) => seen.push(value));
  await client.call("ping");
  expect(seen).toEqual(["first", "old", "changed"]);
});

test.each(["reset", "quit"])("messages: the earlier ones precede the reply to %s", async (end) => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(1, "subscribe news");
  group.links.delayMs = () => 50;
  await group.connect(0).call("publish news 1");
  expect(await subscriber.call(end)).toMatch(/RESET|OK/);
  expect(subscriber.pushes).toEqual(["1"]);
});

test("messages: a READONLY client finds the write, unless its node lags for long", async () => {
  const group = await ServerGroup.open();
  const writer = group.connect(0);
  const reader = await group.clientWith(1, "readonly; get k");
  const subscriber = await group.clientWith(1, "subscribe news");
  group.entryDelays[1] = () => pause(300);
  await writer.call("set k 1; publish news 1");
  await until(() => subscriber.pushes.length === 1);
  expect(await reader.call("get k")).toBe("1");
  group.entryDelays[1] = () => pause(4000);
  await writer.call("set k 2; publish news 2");
  await pause(1100);
  await writer.call("set k 3; publish news 3");
  await pause(20);
  expect(subscriber.pushes).toEqual(["1", "2", "3"]);
});

test("messages: a crash of the leader disconnects only those that may lack some", async () => {
  const group = await ServerGroup.open();
  const commands = ["subscribe news", "psubscribe *", "ssubscribe s", "get a"];
  commands.push("subscribe +switch-master", "subscribe __redis__:invalidate");
  const clients = await Promise.all(commands.map((command) => group.clientWith(1, command)));
  await group.kill(0);
  await pause(1000);
  expect(clients.map(({ destroyed }) => destroyed)).toEqual([
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
  expect(clients[4].pushes).toHaveLength(1);
});

test("messages: a crash of another follower or a short partition closes nobody", async () => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(1, "subscribe news");
  await group.kill(2);
  const reconnect = group.isolate(1);
  await group.connect(0).call("publish news 1; eval redis.call('publish','news',2) 0");
  await pause(3000).then(reconnect);
  expect([await subscriber.call("ping"), subscriber.pushes]).toEqual(["pong ", ["1", "2"]]);
});

test("messages: a term that a node has missed disconnects its subscribers", async () => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(2, "subscribe news");
  const service = group.links.services.get("b 19")!;
  group.links.services.delete("b 19");
  await group.handOver(1);
  await group.connect(1).call("publish news missed");
  await group.handOver(0);
  await group.connect(0).call("publish news later");
  expect([await subscriber.call("ping"), subscriber.pushes]).toEqual(["closed", []]);
  group.links.services.set("b 19", service);
  await group.clientWith(2, "subscribe news");
});

test("messages: a leader that cannot confirm its role acknowledges none", async () => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(0, "subscribe news");
  const client = await group.clientWith(0, "readonly");
  const { log } = replicaOf(group.nodes[0]);
  vi.spyOn(log, "mayRead", "get").mockReturnValue(false);
  vi.spyOn(log, "barrier").mockRejectedValue(new Error("no quorum"));
  expect(await client.call("publish news 1")).toBe("CLUSTERDOWN");
  expect(await client.call("multi; publish news 2; exec")).toBe("OK QUEUED CLUSTERDOWN");
  expect(subscriber.pushes).toEqual([]);
});

test.each([0, 1])("messages: nor does it answer the PING of a subscriber at %i", async (node) => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(node, "subscribe news");
  const { log } = replicaOf(group.nodes[0]);
  vi.spyOn(log, "mayRead", "get").mockReturnValue(false);
  const barrier = vi.spyOn(log, "barrier").mockRejectedValue(new Error("no quorum"));
  const reply = subscriber.call("ping");
  expect(await Promise.race([reply, pause(2000)])).toBeUndefined();
  barrier.mockResolvedValue();
  expect(await reply).toBe("pong ");
});

test.each(["set a 1; publish news 1; set b 1", "multi; set a 1; publish news 1; set b 1; exec"])(
  "messages: they take effect with their writes, even if the client has left: %s",
  async (commands) => {
    const group = await ServerGroup.open();
    const subscriber = await group.clientWith(1, "subscribe news");
    const client = group.connect(0);
    void client.call(commands);
    client.close();
    await until(async () => (await group.connect(0).call("get b")) === "1");
    await subscriber.call("ping");
    expect(subscriber.pushes).toEqual(["1"]);
  },
);

const megabyte = "x".repeat(1 << 20);

/** Publishes to a subscriber of a follower, from a leader that queues at most 8 MiB for it. */
async function flood(prepare: (group: ServerGroup) => unknown, command = "publish news") {
  const group = await ServerGroup.open();
  Object.assign(group.servers[0].engine.memoryLimits, { temporaryMax: 8 << 20 });
  const publisher = group.connect(0);
  const subscriber = await group.clientWith(1, "subscribe news");
  await prepare(group);
  const beginMs = performance.now();
  for (let n = 0; n < 16; n++) await publisher.call(`${command} ${megabyte}`);
  const tookMs = performance.now() - beginMs;
  return { tookMs, reply: await subscriber.call("ping"), count: subscriber.pushes.length };
}

test.each(["publish news", "eval redis.call('publish','news',ARGV[1]) 0"])(
  "messages: publishers wait for a follower that is slow: %s",
  async (command) => {
    const slow = (group: ServerGroup) => Object.assign(group.links, { delayMs: () => 100 });
    expect(await flood(slow, command)).toMatchObject({ reply: "pong ", count: 16 });
  },
);

test("messages: a backlog for a slow follower delays scripts for only a second", async () => {
  const group = await ServerGroup.open();
  const subscriber = await group.clientWith(1, "subscribe news");
  group.links.delayMs = () => 200;
  const script = "eval redis.call('publish','news',string.rep('x',100000)) 0";
  await group.connect(0).call(Array(80).fill(script).join("; "));
  const beginMs = performance.now();
  await group.connect(0).call("eval redis.call('set','lock','1') 0");
  expect(performance.now() - beginMs).toBeLessThan(1300);
  expect([await subscriber.call("ping"), subscriber.pushes.length]).toEqual(["pong ", 80]);
});

test("messages: a follower that accepts nothing delays them for only a second", async () => {
  const { tookMs, reply } = await flood((group) => void pause(2500).then(group.isolate(1)));
  expect(tookMs).toBeLessThan(1300);
  expect(reply).toBe("closed");
});

test("messages: a flood that cannot wait disconnects only its own receivers", async () => {
  const group = await ServerGroup.open();
  Object.assign(group.servers[0].engine.memoryLimits, { temporaryMax: 8 << 20 });
  const commands = ["subscribe news", "subscribe other", "psubscribe o*"];
  const subscribers = await Promise.all(commands.map((command) => group.clientWith(1, command)));
  group.links.delayMs = () => 20;
  const script = "eval redis.call('publish','other',string.rep('x',100000)) 0";
  await group.connect(0).call(`${Array(200).fill(script).join("; ")}; publish news last`);
  const replies = await Promise.all(subscribers.map((one) => one.call("ping")));
  expect([replies, subscribers[0].pushes]).toEqual([["pong ", "closed", "closed"], ["last"]]);
});
