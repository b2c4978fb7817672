// Goal: every node counts the subscribers of the group, and a cluster client counts them once.
// Method: two nodes in memory, whose frames arrive only when the test delivers them.
import { expect, test } from "vitest";
import { SubscriptionReport, subscriptionsService } from "./subscriptions.ts";
import { RelayPair } from "./testing/relay-pair.ts";

function group() {
  const pair = new RelayPair();
  const servers = [pair.leader, pair.follower];
  const reports = servers.map(({ redis }, n) => {
    const service = subscriptionsService(servers[1 - n].redis.pubsub);
    const report = new SubscriptionReport(redis, async () => ({
      open: (_, request, events) => pair.open(request, events, service),
    }));
    redis.pubsub.onChange = (...change) => report.changed(...change);
    return report;
  });
  pair.reportSubscriptions = (node) => reports[node].confirmed();
  return { pair, servers, reports };
}

const counted = (count: number): string => `*2\r\n$1\r\nc\r\n:${count}\r\n`;

test("subscribers: each node answers for the group, until the other one leaves", async () => {
  const { pair, servers, reports } = group();
  const long = "x".repeat(300_000);
  pair.leader.connect().send("subscribe c", "psubscribe c*");
  const client = pair.follower.connect();
  client.send("*2", "$9", "subscribe", `$${long.length}`, long);
  client.send("subscribe c", "psubscribe c* ?", "ssubscribe c");
  await pair.settle();
  for (const server of servers) {
    const asking = server.connect();
    expect(asking.call("pubsub numsub c", "pubsub shardnumsub c")).toBe(counted(2) + counted(1));
    asking.send("publish c m", "spublish c m", "pubsub numpat");
    await pair.settle();
    expect(asking.transport.sent()).toBe(":5\r\n:1\r\n:2\r\n");
    expect(asking.call("pubsub channels x*")).toContain(long);
    expect(asking.call("pubsub shardchannels")).toBe("*1\r\n$1\r\nc\r\n");
  }
  reports[1].stop();
  await pair.settle();
  expect(pair.leader.connect().call("publish c m", "pubsub numpat")).toBe(":2\r\n:1\r\n");
});

test("subscribers: SUBSCRIBE waits for the other node, but not for a stalled one", async () => {
  const { pair } = group();
  const client = pair.follower.connect();
  const sentAfter = async (ms: number): Promise<string> => {
    pair.follower.host.advance(ms);
    await pair.deliver(0);
    pair.follower.host.settle();
    return client.transport.sent();
  };
  client.send("subscribe a");
  expect(await sentAfter(999)).toBe("");
  expect(await sentAfter(1)).toContain(":1");
  client.send("subscribe b");
  expect(await sentAfter(0)).toContain(":2");
  await pair.settle();
  client.send("subscribe c");
  expect(await sentAfter(0)).toBe("");
  await pair.settle();
  expect(client.transport.sent()).toContain(":3");
  expect(pair.leader.connect().call("pubsub numsub c")).toBe(counted(1));
});

test("subscribers: the answers for a cluster client add up, also after a handover", async () => {
  const { pair, servers } = group();
  for (const server of servers) server.connect().send("subscribe c");
  await pair.settle();
  const clients = servers.map((server) => server.connect());
  const answers = () => clients.map((client) => client.call("pubsub numsub c"));
  clients[1].call("readonly");
  expect(answers()).toEqual([counted(2), counted(0)]);
  for (const view of pair.views) view.lead(1);
  expect(answers()).toEqual([counted(2), counted(0)]);
  pair.views[1].members.shift();
  expect(answers()[1]).toBe(counted(2));
});

test("subscribers: the answers for GLIDE's cluster client add up without READONLY", async () => {
  const { pair, servers } = group();
  pair.follower.connect().send("subscribe c");
  await pair.settle();
  const clients = servers.map((server) => server.connect());
  const answers = () => clients.map((client) => client.call("pubsub numsub c"));
  for (const client of clients) client.call("client setinfo lib-name GlidePy");
  expect(answers()).toEqual([counted(1), counted(1)]);
  for (const server of servers) server.connect().call("client setname glide_management_connection");
  expect(answers()).toEqual([counted(1), counted(0)]);
  expect(pair.follower.connect().call("pubsub numsub c")).toBe(counted(1));
  for (const view of pair.views) view.lead(1);
  expect(answers()).toEqual([counted(0), counted(1)]);
});

test("subscribers: new names are refused while those of other nodes fill the memory", async () => {
  const { pair, reports } = group();
  const { engine } = pair.leader;
  Object.assign(engine, { memoryLimits: { ...engine.memoryLimits, temporaryMax: 10_000 } });
  pair.follower.connect().send(`subscribe c ${"x".repeat(10_000)}`);
  const client = pair.leader.connect();
  const subscribe = async (name: string): Promise<string> => {
    await pair.settle();
    client.send(`subscribe ${name}`);
    await pair.settle();
    return client.transport.sent();
  };
  expect(await subscribe("new")).toContain("too many subscriptions");
  expect(await subscribe("c")).toContain(":1");
  reports[1].stop();
  expect(await subscribe("new")).toContain(":2");
});
