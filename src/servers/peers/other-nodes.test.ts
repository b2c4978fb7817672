// Goal: commands about clients stay correct and bounded when a node hangs or is restarting.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import { pause } from "../../platform/testing/wait.ts";
import { PendingAudit } from "../redis/audit.ts";
import { type FakeServer, FakeTransport } from "../redis/testing/fake.ts";
import { MonitorFeeds, monitorService } from "./monitor.ts";
import { RelayPair } from "./testing/relay-pair.ts";

type Client = ReturnType<FakeServer["connect"]>;

/** The leader has an administrator. The follower has a relayed client, and one that is not. */
async function group() {
  const pair = new RelayPair();
  for (const { engine } of [pair.leader, pair.follower]) await engine.identity.set(false);
  const ask = async (client: Client, line: string, waitMs = 0): Promise<string> => {
    client.send(line);
    await pause(waitMs);
    await pair.settle();
    return client.transport.sent();
  };
  const admin = pair.leader.connect();
  const worker = pair.follower.connect();
  const quiet = pair.follower.connect();
  quiet.call("client setname quiet");
  worker.call("client setname worker");
  await ask(worker, "get k");
  return { pair, ask, admin, worker, quiet };
}

const namesIn = (list: string) => list.match(/(?<= name=)\w+/g)?.sort();
const failing = (code: "PEER_BEHIND" | "PEER_UNREACHABLE") => () =>
  Promise.reject(new StrongroomError(code));

test("other nodes: a node that hangs delays one list, which still has its copies", async () => {
  const { pair, ask, admin } = await group();
  const hang = Promise.withResolvers<void>();
  pair.beforeCall = () => hang.promise;
  expect(namesIn(await ask(admin, "client list", 2100))).toEqual(["worker"]);
  expect(namesIn(await ask(admin, "client list"))).toEqual(["worker"]);
  hang.resolve();
  await pair.settle();
  expect(namesIn(await ask(admin, "client list"))).toEqual(["quiet", "worker"]);
});

test("other nodes: INFO keeps the last figures of a node that hangs", async () => {
  const { pair, ask, admin } = await group();
  expect(await ask(admin, "info clients")).toContain("connected_clients:3");
  pair.beforeCall = () => new Promise(() => {});
  expect(await ask(admin, "info clients", 300)).toContain("connected_clients:3");
});

test("other nodes: in cluster mode, statistics and pauses belong to one node", async () => {
  const { pair, ask, admin } = await group();
  await pair.leader.engine.identity.set(true);
  expect(await ask(admin, "info clients")).toContain("connected_clients:1");
  expect(await ask(admin, "client pause 1000 write")).toBe("+OK\r\n");
  expect(pair.follower.redis.pause.active).toBe(false);
  expect(namesIn(await ask(admin, "client list"))).toEqual(["quiet", "worker"]);
});

test("other nodes: concurrent reports share a call", async () => {
  const { pair } = await group();
  pair.beforeCall = vi.fn();
  const clients = Array.from({ length: 20 }, () => pair.leader.connect());
  for (const client of clients) client.send("client list");
  await pair.settle();
  for (const { transport } of clients) expect(transport.sent()).toContain("name=quiet");
  expect(pair.beforeCall).toHaveBeenCalledTimes(1);
});

test("other nodes: a change that a node has not confirmed fails, and is audited", async () => {
  const { pair, ask, admin, worker } = await group();
  pair.beforeCall = failing("PEER_UNREACHABLE");
  for (const line of ["client pause 0", "config set timeout 9", "client kill type pubsub"])
    expect(await ask(admin, line, 2100)).toMatch(/^-ERR node b has not confirmed/);
  expect(worker.connection.closed).toBe(false);
  using about = vi.spyOn(PendingAudit.prototype, "about");
  expect(await ask(admin, "client kill user default", 2100)).toMatch(/^-ERR node b/);
  expect(about).toHaveBeenCalledWith([{ subject: "user default", detail: { connections: 1 } }]);
  expect(worker.connection.closed).toBe(true);
});

test("other nodes: a change does not fail because of a node that restarts", async () => {
  const { pair, ask, admin } = await group();
  const { members } = pair.views[0];
  pair.beforeCall = failing("PEER_UNREACHABLE");
  expect(await ask(admin, "config set timeout 9", 500)).toBe("");
  members[1] = { ...members[1], alive: false };
  expect(await ask(admin, "ping", 100)).toBe("+OK\r\n+PONG\r\n");
  members[1] = { ...members[1], alive: true, index: undefined };
  expect(await ask(admin, "config set timeout 9", 2100)).toMatch(/^-ERR node b/);
  const facts = { systemCode: "ECONNREFUSED" };
  pair.beforeCall = () => Promise.reject(new StrongroomError("PEER_UNREACHABLE", "", { facts }));
  expect(await ask(admin, "config set timeout 9")).toBe("+OK\r\n");
});

test("other nodes: copies stand in for the clients of a node that declines", async () => {
  const { pair, ask, admin, worker } = await group();
  pair.beforeCall = failing("PEER_BEHIND");
  expect(namesIn(await ask(admin, "client list"))).toEqual(["worker"]);
  expect(await ask(admin, "client kill name worker")).toBe(":1\r\n");
  expect(worker.connection.closed).toBe(true);
});

test("other nodes: a client with copies on all nodes is listed and killed as one", async () => {
  const { pair, ask, admin, worker } = await group();
  const origin = { nodeId: "b", id: worker.connection.clientId };
  const servers = [pair.leader.redis, pair.follower.redis];
  for (const server of servers)
    server.add(Object.assign(new FakeTransport(), { relayed: true as const, origin }));
  expect((await ask(admin, "client list")).match(/^id=/gm)).toHaveLength(3);
  expect(await ask(admin, `client kill id ${origin.id}`)).toBe(":1\r\n");
  expect(servers.map(({ copies }) => copies.size)).toEqual([0, 0]);
});

test("other nodes: a copy counts neither for REDIRECT nor for maxclients", async () => {
  const { pair, ask, admin, worker } = await group();
  const redirect = `client tracking on redirect ${worker.connection.clientId}`;
  expect(await ask(admin, redirect)).toContain("does not exist on this node");
  pair.leader.redis.settings.set("maxclients", "2");
  pair.leader.connect();
  expect(() => pair.leader.connect()).toThrow("max number of clients");
});

test("other nodes: a MONITOR feed ends with its last client, or if it falls behind", async () => {
  const { pair, ask, admin, quiet } = await group();
  const { leader, follower } = pair;
  const feeds = new MonitorFeeds(follower.redis, async () => ({
    open: (_, request, events) => pair.open(request, events, monitorService(leader.redis)),
  }));
  follower.redis.cluster!.monitorOthers = () => feeds.start();
  expect(await ask(quiet, "monitor")).toBe("+OK\r\n");
  await ask(admin, "echo seen");
  expect(await ask(quiet, "reset")).toContain('"echo" "seen"');
  follower.host.advance(1000);
  await pair.settle();
  expect(leader.redis.monitors.size).toBe(0);
  await ask(quiet, "monitor");
  for (const feed of leader.redis.monitors)
    if (typeof feed === "function") feed("x".repeat(33 << 20));
  await pair.settle();
  expect([leader.redis.monitors.size, quiet.connection.closed]).toEqual([0, true]);
});

test("other nodes: WAITAOF runs on the leader, which has applied the client's writes", async () => {
  const { pair, ask, worker } = await group();
  for (const [count, { engine, redis }] of [pair.follower, pair.leader].entries()) {
    Object.assign(engine, { log: {} });
    redis.cluster!.applied = async () => count;
  }
  expect(await ask(worker, "waitaof 0 1 0")).toBe("*2\r\n:1\r\n:1\r\n");
});
