// Goal: a revoked credential gains nothing on a node whose users are old or missing, a valid one is
// never called wrong, and an operator can still examine that node.
// Method: whole nodes with a Redis server each, but without sockets. The clients use commands that
// a follower runs itself, because no leader checks those.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { eventsOf, replicaOf } from "../../backup/write/testing/rig.ts";
import { StrongroomError } from "../../base/errors.ts";
import { closeAll, inStep, leaderOf, TestCluster } from "../../cluster/testing/nodes.ts";
import { corruptValue } from "../../node/testing/corruption.ts";
import { fresh, openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import type { PeerNetwork } from "../../replica/peers/peer-network.ts";
import { commands } from "../../state/commands/table.ts";
import { StateMachine } from "../../state/machine/machine.ts";
import type { Connection } from "../redis/connection/connection.ts";
import type { ClusterServices } from "../redis/context.ts";
import { RedisServer } from "../redis/server/server.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { localMessaging } from "../redis/testing/messaging.ts";
import { nodeHost } from "./host.ts";

const host = nodeHost((error) => expect.unreachable(String(error)));

function serve({ node }: TestNode, dataServer?: RedisServer): RedisServer {
  const calls = {
    messagingFor: localMessaging,
    async reportSubscriptions() {},
    appliedBy: () => 0,
  };
  const cluster = node.cluster && ({ view: node.cluster, ...calls } as unknown as ClusterServices);
  const settings = { port: 6379, "tls-auth-clients-user": "CN" } as const;
  const { engine } = node;
  const server = new RedisServer({ engine, cluster, host, commands, settings, dataServer });
  onTestFinished(() => server.close());
  return server;
}

/** @returns a function that sends commands, and returns the first word of each reply. */
function connect(server: RedisServer, commonName?: string, address = "127.0.0.1:1") {
  const transport = Object.assign(new FakeTransport(), { address });
  const certificate = () => (commonName ? { serialNumber: "01", names: () => [commonName] } : null);
  const connection = server.connect(transport, certificate) as Connection;
  transport.connection = connection;
  return async (...lines: string[]): Promise<string> => {
    const replies: string[] = [];
    for (const line of lines) {
      connection.receive(Buffer.from(`${line}\r\n`), 0, line.length + 2);
      await until(() => connection.quiet || connection.closed);
      replies.push(transport.sent().split(/\s/)[0] || "closed");
    }
    return replies.join(" ");
  };
}

const setUser = ({ node }: TestNode, name: string, rules: string) =>
  node.engine.users.set(name, rules.split(" "));

async function openGroup({ isOpen = false } = {}) {
  const cluster = new TestCluster();
  const leader = await cluster.open("a");
  let stall = Promise.withResolvers<void>();
  stall.resolve();
  const parts = cluster.slowParts("b", 0, () => stall.promise);
  const follower = await cluster.open("b", {}, { cluster: parts });
  onTestFinished(() => {
    stall.resolve();
    return closeAll([leader, follower]);
  });
  if (!isOpen) await setUser(leader, "default", ">admin");
  await setUser(leader, "app", "on >old ~* &* +@all");
  await leader.run("set", "k", "x".repeat(3000));
  await inStep([leader, follower]);
  const stopApplying = (): void => {
    stall = Promise.withResolvers();
  };
  const isolate = (): void => {
    stopApplying();
    cluster.peers.unreachable.add("b");
  };
  const reconnect = () => cluster.peers.unreachable.clear();
  const steps = { stopApplying, apply: () => stall.resolve(), isolate, reconnect };
  return { cluster, leader, follower, server: serve(follower), ...steps };
}

const guarded = ["get k", "publish c m", "subscribe c", "config set timeout 1", "acl list"];
const probes = ["ping", "readonly", "select 0", "client setname x"];

test("logins: a follower that is behind knows each change once it is acknowledged", async () => {
  const { leader, server, stopApplying } = await openGroup();
  stopApplying();
  await setUser(leader, "app", "resetpass >new");
  expect(await connect(server)("auth app old", "pubsub numpat")).toBe("-WRONGPASS -NOAUTH");
  await setUser(leader, "app", "resetpass >newer -pubsub");
  expect(await connect(server)("hello 3 auth app newer", "pubsub numpat")).toBe("%7 -NOPERM");
  await setUser(leader, "app", "off");
  expect(await connect(server, "app")("acl list")).toBe("-NOAUTH");
  await setUser(leader, "billing", "on &* +@all");
  expect(await connect(server, "billing")("pubsub numpat")).toBe(":0");
});

test("logins: a first password also applies to new and reset connections there", async () => {
  const { leader, server, stopApplying } = await openGroup({ isOpen: true });
  const earlier = connect(server);
  await earlier("ping");
  stopApplying();
  await setUser(leader, "default", ">admin");
  expect(await earlier("pubsub numpat", "reset", "ping")).toBe(":0 +RESET -NOAUTH");
  const waiting = connect(server);
  for (const client of [() => connect(server), () => waiting]) {
    await setUser(leader, "default", "nopass");
    await pause(1000);
    expect(await client()("pubsub numpat")).toBe(":0");
    await setUser(leader, "default", ">admin");
    expect(await client()("pubsub numpat")).toBe("-NOAUTH");
  }
});

test.each(["password", "certificate", "nothing"])(
  "logins: without a leader, a login with %s permits only probes, and is checked later",
  async (kind) => {
    const { leader, server, isolate, reconnect } = await openGroup({ isOpen: kind === "nothing" });
    isolate();
    await setUser(leader, "app", "off");
    await setUser(leader, "default", ">admin");
    const thief = connect(server, kind === "certificate" ? "app" : undefined);
    if (kind === "password") await thief("auth app old");
    expect(await thief(...probes)).toBe("+PONG +OK +OK +OK");
    for (const line of guarded) expect(await thief(line), line).toBe("-CLUSTERDOWN");
    expect(await thief("multi", "get k", "exec")).toBe("+OK +QUEUED -CLUSTERDOWN");
    reconnect();
    expect(await thief("get k")).toBe("closed");
  },
);

test("logins: a confirmed login outlives its password and its leader, even if idle", async () => {
  const { leader, server, isolate, reconnect, apply } = await openGroup();
  isolate();
  const client = connect(server);
  await client("auth app old", "readonly");
  reconnect();
  apply();
  await pause(1000);
  await setUser(leader, "app", "resetpass >new");
  await pause(1000);
  isolate();
  expect(await client("get k", "pubsub numpat")).toBe("$3000 :0");
});

test("logins: a new password waits for a failover, and never gets WRONGPASS", async () => {
  const { cluster, leader, server, isolate, apply } = await openGroup();
  isolate();
  await setUser(leader, "app", "resetpass >new");
  expect(await connect(server)("auth app new")).toBe("-CLUSTERDOWN");
  await pause(2000);
  const valid = connect(server)("auth app new", "get k");
  const revoked = connect(server)("auth app old", "get k");
  await pause(2000);
  await cluster.kill(leader);
  apply();
  expect([await valid, await revoked]).toEqual(["+OK $3000", "+OK closed"]);
});

test("logins: a new certificate waits for a leader, and never gets NOAUTH", async () => {
  const { leader, server, isolate, reconnect } = await openGroup();
  isolate();
  await setUser(leader, "billing", "on &* +@all");
  const client = connect(server, "billing");
  expect(await connect(server, "nobody")("hello 3 auth default admin", "ping")).toBe("%7 +PONG");
  const refused = connect(server, "billing");
  expect(await refused("hello 3", "multi")).toBe("-CLUSTERDOWN -CLUSTERDOWN");
  reconnect();
  expect(await refused("pubsub numpat"), "the rest of its transaction").toBe("closed");
  expect(await client("hello 3", "pubsub numpat")).toBe("%7 :0");
});

test("logins: only current users show that no password is configured", async () => {
  const { leader, server, isolate } = await openGroup({ isOpen: true });
  expect(await connect(server)("auth admin")).toBe("-ERR");
  isolate();
  await setUser(leader, "default", ">admin");
  expect(await connect(server)("auth admin")).toBe("-CLUSTERDOWN");
});

test("logins: a deposed leader that has not noticed it confirms nothing", async () => {
  const { leader, server } = await openGroup();
  const { log } = replicaOf(leader);
  vi.spyOn(log, "mayRead", "get").mockReturnValue(false);
  const servers = [serve(leader), server];
  const tryAll = () => Promise.all(servers.map((one) => connect(one, "app")("pubsub numpat")));
  expect(await tryAll()).toEqual([":0", ":0"]);
  const earlier = connect(servers[0], "app");
  await earlier("readonly", "multi", "readwrite", "auth admin");
  vi.spyOn(log, "barrier").mockReturnValue(new Promise(() => {}));
  expect(await earlier("exec", "pubsub numpat")).toBe("*2 -CLUSTERDOWN");
  expect(await tryAll()).toEqual(["-CLUSTERDOWN", "-CLUSTERDOWN"]);
});

test("logins: a connection does not pass to a new user of the same name", async () => {
  const { leader, server, isolate, reconnect, apply } = await openGroup();
  const deleted = connect(server, "app");
  await deleted("ping");
  isolate();
  await leader.node.engine.users.delete(["app"]);
  await setUser(leader, "app", "on >old ~* &* +@all");
  reconnect();
  await pause(1000);
  expect(await deleted("pubsub numpat")).toBe("closed");
  // The follower now replays the deletion, which must not affect the new user.
  const successor = connect(server, "app");
  await successor("ping");
  apply();
  await pause(1000);
  expect(await successor("pubsub numpat")).toBe(":0");
});

test("logins: a follower that has caught up takes changes from its log again", async () => {
  const { cluster, leader, follower, server, stopApplying, apply } = await openGroup();
  stopApplying();
  await setUser(leader, "app", ">new");
  const client = connect(server);
  await client("auth app new");
  cluster.peers.unreachable.add("b");
  apply();
  await setUser(leader, "app", "-pubsub");
  await inStep([leader, follower]);
  expect(await client("pubsub numpat")).toBe("-NOPERM");
});

test("logins: the sentinel port starts no failover on the strength of old users", async () => {
  const { leader, follower, server, stopApplying } = await openGroup({ isOpen: true });
  stopApplying();
  await setUser(leader, "default", ">admin");
  expect(await connect(serve(follower, server))("sentinel failover mymaster")).toBe("-NOPERM");
});

test("logins: a node whose repair is interrupted keeps its users", async () => {
  const { cluster, leader, follower, server } = await openGroup();
  const application = connect(server, "app");
  const outsider = connect(server);
  for (const { last } = cluster.group; cluster.group.first <= last;) {
    await leader.run("incr", "n");
    await inStep([leader, follower]);
    for (const { node } of [leader, follower]) await node.checkpoint();
  }
  const network = replicaOf(follower).node.peers.network as PeerNetwork;
  const snapshot = network.snapshot.bind(network);
  vi.spyOn(network, "snapshot").mockImplementationOnce(async function* (...all) {
    let chunks = 0;
    for await (const chunk of snapshot(...all)) {
      if (chunks++ === 2) break;
      yield chunk;
    }
    cluster.peers.unreachable.add("b");
    throw new StrongroomError("PEER_UNREACHABLE");
  });
  corruptValue(cluster.disks.get("b") as MemoryDisk, 3000);
  await follower.node.engine.evictAll();
  await follower.run("get", "k");
  await until(() => follower.node.status().appliedIndex === 0);
  expect(await outsider("auth default guess", "ping")).toBe("-CLUSTERDOWN -NOAUTH");
  expect(await connect(server)("auth admin", "ping")).toBe("+OK +PONG");
  cluster.peers.unreachable.clear();
  await until(() => eventsOf(follower).includes("store-repaired"));
  expect([await outsider("acl list"), await application("acl list")]).toEqual(["-NOAUTH", "*2"]);
});

/** Opens a node that halts at the first write in its log. */
async function halting(open: () => Promise<TestNode>): Promise<TestNode> {
  using _ = vi.spyOn(StateMachine.prototype, "apply").mockImplementation(() => {
    throw new StrongroomError("FORMAT_RANGE");
  });
  const test = await open();
  onTestFinished(() => test.node.close());
  expect(test.node.status().state).toBe("halted");
  return test;
}

test.each([false, true])("logins: a member that halts early asks (open: %s)", async (isOpen) => {
  const { cluster, reconnect } = await openGroup({ isOpen });
  const server = serve(await halting(() => cluster.open("c")));
  cluster.peers.unreachable.add("c");
  expect(await connect(server)("auth default guess", "info")).toBe("-CLUSTERDOWN -CLUSTERDOWN");
  const remote = connect(server, undefined, "192.0.2.1:1");
  expect(await remote("auth app old")).toBe("-CLUSTERDOWN");
  reconnect();
  expect(await remote("auth app old"), "protected mode").toBe(isOpen ? "closed" : "+OK");
  const replies = await connect(server)("ping", "auth app old");
  expect(replies).toBe(isOpen ? "+PONG +OK" : "-NOAUTH +OK");
});

test("logins: a single node that halts in its replay is not open", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("set", "k", "1");
  await setUser(first, "default", ">admin");
  const killed = disk.fork({ kind: "kept" });
  await first.node.close();
  const server = serve(await halting(() => openTestNode(killed)));
  expect(await connect(server)("auth default guess", "config get dir")).toBe("-ERR -ERR");
  server.users.require(host.sha256(Buffer.from("admin")));
  expect(await connect(server)("auth admin", "ping", "acl list")).toBe("+OK +PONG -ERR");
});

test("logins: a group that starts halted admits operators, and all after a skip", async () => {
  const { cluster, leader, follower } = await openGroup();
  await closeAll([leader, follower]);
  cluster.group.entries.push(Buffer.alloc(100, 7));
  const nodes = [await cluster.open("a"), await cluster.open("b")];
  onTestFinished(() => closeAll(nodes));
  const operator = connect(serve(nodes[0]));
  expect(await operator("auth admin", "info", "get k")).toMatch(/^\+OK \$\d+ -CLUSTERDOWN$/);
  await nodes[0].node.keys.skip(fresh(), cluster.group.last, "a bug");
  await leaderOf(nodes);
  expect(await operator("get k")).toBe("$3000");
});

test("logins: a node that waits for a recovery answers while its store is closed", async () => {
  const { cluster, leader, follower, server } = await openGroup();
  const { engine } = follower.node;
  cluster.group.lose(0);
  await until(() => follower.node.engine !== engine);
  await closeAll([leader, follower]);
  expect(await connect(server)("auth admin", "ping", "get k")).toBe("+OK +PONG -CLUSTERDOWN");
});

test("debug: it is refused by default, even for a local client", async () => {
  const node = await openTestNode(new MemoryDisk());
  onTestFinished(() => node.node.close());
  expect(await connect(serve(node))("debug sleep 0", "ping")).toBe("-ERR +PONG");
});
