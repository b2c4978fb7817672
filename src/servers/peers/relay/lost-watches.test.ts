// Goal: after a change of leader, a watched transaction gets an error. It never runs without its
// watches, and its connection is closed only if it may have run.
// @module-tag slow
import { expect, test } from "vitest";
import { RelayPair } from "../testing/relay-pair.ts";

const transaction = ["multi", "incr a", "exec"];
const interrupted = /^\+OK\r\n\+QUEUED\r\n-EXECABORT .*WATCH_INTERRUPTED.*\r\n$/;
const firstRun = "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n";

async function watching(node: "leader" | "follower") {
  const pair = new RelayPair();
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
    `lost watches: only the next transaction on the ${node} fails, also after %s`,
    async (command) => {
      const { call, reelect } = await watching(node);
      await call(command);
      reelect();
      await call();
      await call(command);
      expect(await call(...transaction)).toMatch(interrupted);
      expect(await call(...transaction)).toBe(firstRun);
    },
  );

  test.each([["unwatch"], ["reset"], ["multi", "discard"]])(
    `lost watches: the ${node} forgets them after %s`,
    async (...commands) => {
      const { call, reelect } = await watching(node);
      reelect();
      await call();
      await call(...commands);
      expect(await call(...transaction)).toBe(firstRun);
    },
  );
}

test("lost watches: a transaction that reaches the leader too late gets an error", async () => {
  const { client, call, reelect } = await watching("follower");
  client.send(...transaction);
  reelect();
  expect(await call()).toMatch(interrupted);
  expect(await call(...transaction)).toBe(firstRun);
});

test("lost watches: a leader that resigns answers the transactions it has logged", async () => {
  const { pair, client, call } = await watching("follower");
  client.send(...transaction);
  await pair.deliver();
  pair.views[0].handOver();
  expect(await call()).toBe(firstRun);
  expect(client.transport.destroyed).toBe(false);
  expect(pair.leader.redis.clients.size).toBe(0);
});

test("lost watches: a transaction that may have run gets no error", async () => {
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
