// Goal: watches last as long as on a single node, whichever node leads. A transaction never runs
// without them, and its connection is closed only if it may have run.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { RelayPair } from "../testing/relay-pair.ts";

const transaction = ["multi", "incr a", "exec"];
const aborted = "+OK\r\n+QUEUED\r\n*-1\r\n";
const firstRun = "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n";

async function watching(node: "leader" | "follower", isReplicated = false) {
  const pair = new RelayPair();
  if (isReplicated) Object.assign(pair.follower.engine, { keyspace: pair.leader.engine.keyspace });
  const client = pair[node].connect();
  const call = async (...commands: string[]): Promise<string> => {
    if (commands.length > 0) client.send(...commands);
    await pair.settle();
    return client.transport.sent();
  };
  const reelect = (): void => {
    pair.views[0].handOver();
    pair.views[0].lead(0);
  };
  await call("watch a");
  return { pair, client, call, reelect };
}

for (const node of ["leader", "follower"] as const) {
  test.each(["ping", "exec", "discard", "watch b"])(
    `watches: those of the ${node} hold after a change of leader, and after %s`,
    async (command) => {
      const { call, reelect } = await watching(node);
      await call(command);
      reelect();
      await call();
      await call(command);
      expect(await call(...transaction)).toBe(firstRun);
    },
  );

  test.each(["ping", "exec", "discard", "watch b"])(
    `watches: a change fails only the next transaction on the ${node}, also after %s`,
    async (command) => {
      const { call, reelect } = await watching(node, true);
      await call(command, "set a 0");
      reelect();
      await call();
      await call(command);
      expect(await call(...transaction)).toBe(aborted);
      expect(await call(...transaction)).toBe(firstRun);
    },
  );

  test.each([["unwatch"], ["reset"], ["multi", "discard"], ["multi", "unknown", "exec"]])(
    `watches: the ${node} forgets those from before a change of leader after %s`,
    async (...commands) => {
      const { pair, call, reelect } = await watching(node);
      await call("set a 0");
      reelect();
      await call();
      await call(...commands);
      expect(pair.leader.engine.tokens.size + pair.follower.engine.tokens.size).toBe(0);
      expect(await call(...transaction)).toBe(firstRun);
    },
  );
}

test("watches: a transaction that reaches the leader during a handover runs", async () => {
  const { client, call, reelect } = await watching("follower");
  client.send(...transaction);
  reelect();
  expect(await call()).toBe(firstRun);
});

test("watches: each key is sent once, and counts as client memory on both nodes", async () => {
  const { pair, call } = await watching("follower");
  const mark = vi.spyOn(pair.leader.engine.watches, "mark");
  await call(`watch ${"k".repeat(50_000)}`);
  for (let n = 0; n < 5; n++) await call("get a");
  expect(mark).toHaveBeenCalledOnce();
  const counted = () => [pair.leader, pair.follower].map(({ redis }) => redis.eviction.bytes);
  expect(Math.min(...counted())).toBeGreaterThan(50_000);
  await call("unwatch");
  expect(Math.max(...counted())).toBeLessThan(5000);
});

test("watches: WATCH waits until the leader has confirmed its role", async () => {
  const { pair, call } = await watching("leader");
  pair.leader.engine.barrier = true;
  expect(await call("watch b")).toBe("");
  pair.leader.engine.barred[0].readReady();
  pair.leader.host.settle();
  expect(await call()).toBe("+OK\r\n");
});

test("watches: a leader that resigns answers the transactions it has logged", async () => {
  const { pair, client, call } = await watching("follower");
  client.send(...transaction);
  await pair.deliver();
  pair.views[0].handOver();
  expect(await call()).toBe(firstRun);
  expect(client.transport.destroyed).toBe(false);
  expect(pair.leader.redis.clients.size).toBe(0);
});

test("watches: a transaction that may have run gets no error", async () => {
  const { pair, client, call } = await watching("follower");
  client.send(...transaction);
  pair.views[1].failOver();
  expect(await call()).toBe("+OK\r\n+QUEUED\r\n");
  expect(client.transport.destroyed).toBe(true);
});

test("watches: after READONLY, the leader runs the reads while a key is watched", async () => {
  const { pair, call } = await watching("follower");
  pair.leader.connect().call("set b new");
  expect(await call("readonly", "get b")).toBe("+OK\r\n$3\r\nnew\r\n");
  expect(await call("unwatch", "get b")).toBe("+OK\r\n$-1\r\n");
});

test.each([["discard"], ["unknown", "exec"], ["unknown", "discard"], ["exec now"]])(
  "watches: those on the leader end with MULTI and %s",
  async (...commands) => {
    const { pair, call } = await watching("follower");
    await call("multi", ...commands);
    pair.leader.connect().call("set a 0");
    expect(await call(...transaction)).toBe(firstRun);
  },
);
