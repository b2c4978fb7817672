// Goal: with `cluster-enabled no`, every node answers the probes of clients as a standalone master
// does, while Sentinel clients and operators still find the leader.
// @module-tag slow
import { expect, test } from "vitest";
import { RelayPair } from "../peers/testing/relay-pair.ts";
import { FakeServer } from "./testing/fake.ts";

function standalonePair(): RelayPair {
  const pair = new RelayPair();
  for (const { engine } of [pair.leader, pair.follower]) engine.identity.isClusterEnabled = false;
  return pair;
}

const ask = (server: FakeServer, line: string): string => server.connect().call(line);

test.each([
  ["info server", /redis_mode:\w+/],
  ["info cluster", /cluster_enabled:\d/],
  ["info replication", /^role:\w+/m],
  ["hello 3", /mode.*modules/s],
  ["config get cluster-enabled", /.+/s],
  ["cluster slots", /.+/],
  ["cluster shards", /.+/],
  ["cluster nodes", /.+/],
  ["cluster info", /.+/],
  ["cluster keyslot a", /.+/],
  ["asking", /.+/],
])("identity: in standalone mode, `%s` answers as on a single node", (line, part) => {
  const answerOf = (server: FakeServer) => part.exec(ask(server, line))?.[0];
  const { leader, follower } = standalonePair();
  const expected = answerOf(new FakeServer());
  expect([leader, follower].map(answerOf)).toEqual([expected, expected]);
  expect(answerOf(new RelayPair().follower)).not.toBe(expected);
});

test("identity: ROLE, SENTINEL and strongroom_leader still identify the leader", () => {
  const { leader, follower } = standalonePair();
  expect(ask(follower, "role")).toContain("slave");
  expect(ask(follower, "sentinel get-master-addr-by-name m")).toContain("\r\na\r\n");
  expect(ask(follower, "info replication")).toContain("slaves:0\r\nstrongroom_leader:0");
  expect(ask(leader, "info replication")).toContain("strongroom_leader:1");
});

test("identity: a follower without a leader, or with a sentinel port, reports its role", () => {
  const isolated = standalonePair();
  Object.assign(isolated.views[1], { reachesLeader: false });
  const watched = standalonePair();
  Object.assign(watched.views[1].self, { sentinelPort: 26379 });
  for (const { follower } of [isolated, watched]) {
    expect(ask(follower, "info replication")).toContain("role:slave");
    expect(ask(follower, "hello 2")).toMatch(/standalone.*replica/s);
  }
});

test("identity: after READONLY, a standalone follower still counts the subscribers", async () => {
  const pair = standalonePair();
  pair.follower.connect().send("subscribe news");
  await pair.settle();
  const client = pair.follower.connect();
  client.call("readonly");
  expect(client.call("pubsub numsub news")).toContain(":1");
});

test("identity: CONFIG SET takes only yes or no, alone, and in a cluster", async () => {
  const pair = standalonePair();
  const client = pair.leader.connect();
  client.send("config set cluster-enabled 1", "config set cluster-enabled yes maxmemory 0");
  await pair.settle();
  expect(client.transport.sent()).toMatch(/'yes' or 'no'.*separate command/s);
  expect(pair.leader.engine.identity.isClusterEnabled).toBe(false);
  expect(ask(new FakeServer(), "config set cluster-enabled yes")).toContain("immutable");
});

// Each word is the name of a field of Redis, or the part of one for which probes search.
test.each([
  "role",
  "redis_version",
  "redis_mode",
  "run_id",
  "tcp_port",
  "uptime_in_seconds",
  "connected_slaves",
  "cluster_enabled",
  "aof_enabled",
  "master_repl_offset",
])("identity: `INFO | grep %s` finds one line", (word) => {
  const { leader, follower } = standalonePair();
  for (const server of [new FakeServer(), leader, follower, new RelayPair().follower]) {
    const lines = ask(server, "info server persistence replication cluster").split("\r\n");
    expect(lines.filter((line) => line.includes(word))).toHaveLength(1);
  }
});
