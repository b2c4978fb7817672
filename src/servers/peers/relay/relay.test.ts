// Goal: a client notices no difference between a leader and a node that relays its commands. After
// a change of the leader it gets no wrong reply, and no write is sent twice.
// @module-tag slow

import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { sized } from "../../../platform/testing/sized.ts";
import { pause } from "../../../platform/testing/wait.ts";
import { FakeServer } from "../../redis/testing/fake.ts";
import { RelayPair } from "../testing/relay-pair.ts";

const step = fc.constantFrom(
  "set a 1",
  "incr a",
  "get a",
  "append a x",
  "del a",
  "ping",
  "select 1",
  "select 0",
  "multi",
  "exec",
  "discard",
  "watch a",
  "unwatch",
  "foo",
  "get",
  "hgetall h",
  "hset h f v",
  "client getname",
  "reset",
  "readwrite",
  `set b ${"x".repeat(100)}`,
  "get b",
);

test("relay: a pipeline gets the same replies as at the leader", { tags: "slow" }, async () => {
  const counts = fc.array(fc.integer({ min: 0, max: 5 }), { maxLength: 20 });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 30 }), counts, async (lines, some) => {
      const alone = new FakeServer().connect();
      const expected = lines.map((line) => alone.call(line)).join("");
      const pair = new RelayPair();
      const client = pair.follower.connect();
      let at = 0;
      for (const count of some) {
        if (client.transport.reading) {
          client.send(...lines.slice(at, at + count));
          at += count;
        }
        await pair.deliver(count);
        pair.leader.engine.apply(count % 3);
        pair.leader.host.settle();
      }
      await pair.settle();
      client.send(...lines.slice(at));
      await pair.settle();
      expect(client.transport.sent()).toBe(expected);
    }),
    { numRuns: sized(60, 200) },
  );
});

test("relay: replies have the protocol and the database that the client selected", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  client.send("hset h f v", "hello 3", "hgetall h", "multi", "select 2", "exec", "hgetall h");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/%1\r\n.*%0\r\n$/s);
  expect(client.connection.session.db).toBe(2);
  client.send("client setname n", "hello 2", "multi", "client getname", "exec");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/\*1\r\n\$1\r\nn\r\n$/);
});

test("relay: CONFIG and INFO agree about the cluster", async () => {
  const client = new RelayPair().follower.connect();
  expect(client.call("config get cluster-enabled")).toContain("\r\nyes\r\n");
  expect(client.call("info cluster")).toContain("cluster_enabled:1\r\n");
  expect(new FakeServer().connect().call("config get cluster-enabled")).toContain("\r\nno\r\n");
});

test("relay: an idle client stays connected when the leader changes", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  client.send("set a 1");
  await pair.settle();
  expect(client.transport.sent()).toBe("+OK\r\n");
  for (const view of pair.views) view.lead(1);
  await pair.settle();
  expect(client.transport.destroyed).toBe(false);
  expect(client.call("set a 2", "get a")).toBe("+OK\r\n$1\r\n2\r\n");
  expect(pair.leader.redis.clients.size).toBe(0);
});

test("relay: the leader runs the reads of READONLY clients if their node cannot", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  client.send("set a 1");
  await pair.settle();
  client.transport.sent();
  expect(client.call("readonly", "get a")).toBe("+OK\r\n$-1\r\n");
  pair.views[1].mayReadLocally = false;
  client.send("get a");
  await pair.settle();
  expect(client.transport.sent()).toBe("$1\r\n1\r\n");
});

/** Clients of both nodes, and a function that reports changes of keys at the leader. */
function cachingPair() {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  const changed = async (...keys: string[]): Promise<string> => {
    pair.leader.engine.report((observer) => observer.keysChanged?.(new Set(keys), null));
    await pair.settle();
    return client.transport.sent();
  };
  return { pair, client, changed };
}

test("relay: the leader reports changes of the keys that a client has cached", async () => {
  const { pair, client, changed } = cachingPair();
  client.send("hello 3", "client tracking on", "get a");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/\+OK\r\n_\r\n$/);
  const message = (key: string) => `>2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n${key}\r\n`;
  expect(await changed("a", "b")).toBe(message("a"));
  expect(await changed("a")).toBe("");
  client.send("client tracking off", "client tracking on optin", "get a");
  client.send("client caching yes", "get b", "get c");
  await pair.settle();
  client.transport.sent();
  expect(await changed("a", "b", "c")).toBe(message("b"));
  // The cache would miss the changes of another leader.
  for (const view of pair.views) view.lead(1);
  await pair.settle();
  const dropAll = ">2\r\n$10\r\ninvalidate\r\n_\r\n";
  expect(client.transport.sent()).toBe(dropAll);
  pair.follower.host.advance(1000);
  expect(client.transport.sent()).toBe(dropAll);
});

test("relay: a client that tracks prefixes still hears of changes after READWRITE", async () => {
  const { pair, client, changed } = cachingPair();
  client.send("hello 3", "readonly", "client tracking on bcast", "readwrite");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/invalidate\r\n_\r\n\+OK\r\n$/);
  expect(await changed("a")).toBe(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n");
});

test("relay: CLIENT TRACKING that waits for a leader is answered if its node wins", async () => {
  const { pair, client } = cachingPair();
  for (const view of pair.views) view.lead(null);
  client.send("client tracking on");
  await pair.deliver();
  expect(client.transport.sent()).toBe("");
  for (const view of pair.views) view.lead(1);
  let sent = "";
  for (; sent === ""; sent += client.transport.sent()) await pair.settle();
  expect(sent).toBe("+OK\r\n");
});

test("relay: messages never come in the middle of a long reply", async () => {
  const { pair, client } = cachingPair();
  client.send("hello 3", "subscribe news", `set a ${"x".repeat(60_000)}`);
  for (let n = 0; n < 4; n++) client.send(`append a ${"x".repeat(60_000)}`);
  await pair.settle();
  client.transport.sent();
  client.send("get a");
  let sent = "";
  for (let n = 0; n < 20; n++) {
    await pair.deliver(1);
    pair.follower.redis.pubsub.publish("news", Buffer.from("hello"));
    sent += client.transport.sent();
  }
  await pair.settle();
  sent += client.transport.sent();
  const message = ">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n";
  expect(sent.split(message)).toHaveLength(21);
  expect(sent.replaceAll(message, "")).toBe(`$300000\r\n${"x".repeat(300_000)}\r\n`);
});

test.each([["set a 1"], ["blpop l 0"]])(
  "relay: %s closes the client when the leader fails",
  async (command) => {
    const pair = new RelayPair();
    const client = pair.follower.connect();
    client.send(command);
    await pair.deliver();
    pair.views[1].failOver();
    await pair.settle();
    expect(client.transport.destroyed).toBe(true);
    expect(client.transport.sent()).toBe("");
  },
);

test("relay: a node that does not lead refuses the clients of other nodes", async () => {
  const pair = new RelayPair();
  pair.views[0].lead(null);
  const client = pair.follower.connect();
  client.send("set a 1");
  await pair.deliver();
  expect(pair.leader.redis.clients.size).toBe(0);
  expect(pair.leader.engine.pending).toEqual([]);
});

test("relay: the replies of a client that does not read them wait at the leader", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  client.send(`set a ${"x".repeat(60_000)}`);
  await pair.settle();
  client.transport.stuck = true;
  for (let n = 0; n < 400 && client.transport.reading; n++) {
    client.send("get a");
    await pair.deliver();
  }
  expect(client.transport.unsentBytes).toBeLessThan(1024 * 1024);
  const [relayed] = [...pair.leader.redis.clients.values()];
  expect(relayed?.stats.outputBytes).toBeGreaterThan(pair.leader.redis.totalOutput.shareBytes);
});

/** Nearly stops the monotonic clock in this test. @returns a function that advances it. */
function stopClock(): (pair: RelayPair, ms: number) => Promise<void> {
  let nowMs = Math.ceil(performance.now());
  let calls = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs + ++calls / 1000);
  onTestFinished(() => clock.mockRestore());
  return async (pair, ms) => {
    await pair.settle();
    nowMs += ms;
    await pause(60);
    await pair.settle();
  };
}

/** The other node knows no leader, or takes a node for it that does not lead any more. */
test.each([null, 0])("relay: without a leader only the first command waits (%s)", async (named) => {
  const pair = new RelayPair();
  pair.views[0].lead(null);
  pair.views[1].lead(named);
  const client = pair.follower.connect();
  const passTime = stopClock();
  client.send("set a 1", "set a 2", "get a", "ping");
  await passTime(pair, 4500);
  expect(client.transport.sent()).toBe("");
  // The clock hardly moves afterwards, so a second wait would never end.
  await passTime(pair, 501);
  let sent = "";
  for (; !sent.includes("PONG"); sent += client.transport.sent()) await pair.settle();
  expect(sent.match(/^-CLUSTERDOWN/gm)).toHaveLength(3);

  expect(pair.leader.engine.pending).toEqual([]);
});

test("relay: a transaction needs a leader only at EXEC, and never runs in parts", async () => {
  const pair = new RelayPair();
  for (const view of pair.views) view.lead(null);
  const client = pair.follower.connect();
  const passTime = stopClock();
  client.send("multi", "incr a", "exec", "multi", "incr a");
  await passTime(pair, 5001);
  let sent = "";
  for (; !sent.includes("CLUSTERDOWN"); sent += client.transport.sent()) await pair.settle();
  expect(sent).toMatch(/^\+OK\r\n\+QUEUED\r\n-CLUSTERDOWN .*\r\n\+OK\r\n\+QUEUED\r\n$/);
  for (const view of pair.views) view.lead(0);
  client.send("exec");
  await pair.settle();
  expect(client.transport.sent()).toBe("*1\r\n:1\r\n");
});

test("relay: the transactions of a pipeline do not wait for each other", async () => {
  const pair = new RelayPair();
  pair.follower.connect().send(...Array(5).fill(["multi", "incr a", "exec"]).flat());
  await pair.deliver();
  expect(pair.leader.engine.pending).toHaveLength(5);
});

test("relay: EXEC says why the leader has refused a queued command", async () => {
  const pair = new RelayPair();
  Object.assign(pair.leader.engine, { isOutOfMemory: true });
  const client = pair.follower.connect();
  client.send("multi", "set a 1", "set b 1", "exec", "get a");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/^(\+\w+\r\n){3}-EXECABORT .*: OOM .*\r\n\$-1\r\n$/);
});

test("relay: without a quorum, clients of both nodes get CLUSTERDOWN and stay", async () => {
  const pair = new RelayPair();
  const direct = pair.leader.connect();
  const relayed = pair.follower.connect();
  const inTransaction = pair.leader.connect();
  relayed.send("set a 1");
  inTransaction.send("multi", "incr a");
  await pair.settle();
  const clients = [direct, relayed, inTransaction];
  for (const client of clients) client.transport.sent();
  const passTime = stopClock();
  pair.views[0].stall(true);
  direct.send("set a 2");
  relayed.send("get a");
  inTransaction.send("exec");
  await passTime(pair, 5001);
  for (const { transport } of clients) {
    let sent = "";
    for (; sent === "" && !transport.destroyed; sent += transport.sent()) await pair.settle();
    expect(sent).toMatch(/^-CLUSTERDOWN/);
  }
  pair.views[0].stall(false);
  for (const client of clients) client.send("get a");
  await pair.settle();
  for (const { transport } of clients) expect(transport.sent()).toBe("$1\r\n1\r\n");
});

test("relay: a transaction survives a short stall, and a watch the next leader", async () => {
  const pair = new RelayPair();
  const client = pair.leader.connect();
  client.send("multi");
  pair.views[0].stall(true);
  client.send("incr a", "exec", "watch a");
  await pair.settle();
  pair.views[0].stall(false);
  let sent = "";
  for (; !/OK.*OK/s.test(sent); sent += client.transport.sent()) await pair.settle();
  expect(sent).toBe("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n+OK\r\n");
  client.call("set a 5");
  pair.views[0].stall(true);
  for (const view of pair.views) view.lead(1);
  client.send("multi", "incr a", "exec");
  await pair.settle();
  expect(client.transport.sent()).toBe("+OK\r\n+QUEUED\r\n*-1\r\n");
});

test("relay: the leader learns of CLIENT NO-TOUCH on an open relay", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  for (const line of ["get a", "client no-touch on", "get a"]) {
    client.send(line);
    await pair.settle();
  }
  const [relayed] = pair.leader.redis.clients.values();
  expect(relayed.session.noTouch).toBe(true);
});

test("relay: a read that the leader cannot confirm gets CLUSTERDOWN", async () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  pair.leader.engine.barrier = true;
  client.send("get a", "ping");
  await pair.settle();
  for (const connection of pair.leader.redis.clients.values()) connection.readRefused();
  pair.leader.host.settle();
  await pair.settle();
  expect(client.transport.sent()).toMatch(/^-CLUSTERDOWN .*\r\n\+PONG\r\n$/);
});

test("sentinel: a node names the last leader during an election, and later none", () => {
  const pair = new RelayPair();
  const client = pair.follower.connect();
  const ask = () => client.call("sentinel get-master-addr-by-name any");
  const before = ask();
  expect(before).toMatch(/^\*2/);
  pair.views[1].lead(null);
  expect(ask()).toBe(before);
  pair.follower.redis.masterNames.missedMs = pair.follower.redis.nowMs - 10_001;
  expect(ask()).toBe("*-1\r\n");
});

test("relay: the leader does not take a deleted user for a new one of the same name", async () => {
  const pair = new RelayPair();
  const rules = ["on", ">secret", "~*", "+@all"];
  for (const { redis } of [pair.leader, pair.follower]) await redis.users.set("app", rules);
  const client = pair.follower.connect();
  client.call("auth app secret");
  await pair.leader.redis.users.delete(["app"]);
  await pair.leader.redis.users.set("app", rules);
  client.send("get a");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/^-NOPERM/);
  pair.leader.host.advance(1);
  await pair.settle();
  expect(client.connection.closed).toBe(true);
});
