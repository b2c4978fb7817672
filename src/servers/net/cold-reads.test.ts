// Goal: no command makes the main thread wait for the disk, and a client cannot tell that it
// waited.
// Method: a real node on a memory disk with an empty page cache, which counts the reads that block.
// A second node, which never meets the disk, gives the expected replies.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { noAudit } from "../../audit/event.ts";
import { TestCluster } from "../../cluster/testing/nodes.ts";
import { LibraryClient } from "../../library/client.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../../platform/testing/memory-page-cache.ts";
import { until } from "../../platform/testing/wait.ts";
import { repeatsMax } from "../../replica/prepare/cold-reads.ts";
import { commands } from "../../state/commands/table.ts";
import { RedisServer } from "../redis/server/server.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { nodeHost } from "./host.ts";

const each = (count: number, word: (n: number) => string): string[] =>
  Array.from({ length: count }, (_, n) => word(n));
const words = (count: number, word: (n: number) => string): string => each(count, word).join(" ");
const padded = (n: number): string => `${n}`.padStart(40, "0");

const data = [
  `mset ${words(60, (n) => `k${n} ${n}`)}`,
  ...each(3, (part) => `hset h ${words(1000, (n) => `f${part * 1000 + n} ${padded(n)}`)}`),
  `hset long ${words(60, (n) => `f${n} ${padded(n).repeat(20)}`)}`,
  `sadd s ${words(1200, padded)}`,
  `sadd t ${words(1200, (n) => padded(2 * n))}`,
  `zadd z ${words(1200, (n) => `${n} ${padded(n)}`)}`,
  `rpush l ${words(1200, padded)}`,
  `rpush few ${words(30, (n) => `${n}`)}`,
  ...each(300, (n) => `xadd x ${n + 1}-1 f ${padded(n)}`),
  "xgroup create x g 0",
  "pfadd p a b",
  ...each(12, (n) => `setrange big ${n * 30_000} ${n}`),
];

async function started(filled = data, clock = systemClock) {
  const disk = new MemoryDisk();
  const opened = await openTestNode(disk, { flushBytes: 1 << 20, flushIntervalMs: 60_000 }, clock);
  const { node } = opened;
  const redis = new RedisServer({
    engine: node.engine,
    host: nodeHost(() => {}),
    commands,
    settings: {},
  });
  onTestFinished(async () => {
    disk.pageCache?.hold(false);
    redis.close();
    await node.close();
  });
  const connect = () => {
    const transport = new FakeTransport();
    const connection = redis.add(transport);
    transport.connection = connection;
    /** Sends the commands as one pipeline, and resolves with all that arrives until its end. */
    const call = async (...lines: string[]): Promise<string> => {
      const bytes = Buffer.from([...lines, "echo end", ""].join("\r\n"));
      connection.receive(bytes, 0, bytes.length);
      let received = "";
      await until(() => {
        received += transport.sent();
        return received.endsWith("$3\r\nend\r\n");
      });
      return received.slice(0, -"$3\r\nend\r\n".length);
    };
    return { call, connection, transport };
  };
  const { call } = connect();
  await call(...filled);
  const cool = async (): Promise<MemoryPageCache> => {
    await node.engine.evictAll();
    disk.pageCache = new MemoryPageCache();
    return disk.pageCache;
  };
  return { disk, node, replica: replicaOf(opened), call, connect, cool };
}

/** Commands, separated by semicolons, and the most rounds of fetches that they may take. */
const cases: [string, number][] = [
  ["get k1", 1],
  [`mget none ${words(50, (n) => `k${n}`)}`, 1],
  [each(50, (n) => `get k${n}`).join(";"), 1],
  [each(25, (n) => `incr k${n};strlen k${n + 25}`).join(";"), 1],
  [`exists ${words(50, (n) => `k${n}`)};ttl h;type z;object encoding s;memory usage k55`, 5],
  ["hgetall h", 14],
  ["hvals long", 7],
  [`hmget h ${words(40, (n) => `f${n * 70}`)}`, 4],
  [each(40, (n) => `hget h f${n * 70}`).join(";"), 4],
  [`hset h ${words(40, (n) => `f${n * 70} new`)};hdel h f1 f2`, 6],
  ["lrange l 0 -1;lindex l 600", 8],
  ["zrevrange z 100 900", 8],
  [`zadd z ${words(20, (n) => `${n * 50} m${n}`)};zrank z m3`, 30],
  ["sintercard 2 s t;sunionstore u s t", 14],
  ["xrange x - + count 200;xadd x 999-1 f v;xreadgroup group g c count 2 streams x >", 14],
  ["sort few by k* get k*", 33],
  ["lpush l a;rpop l;blpop few 0;blmove l few right left 0", 7],
  ["pfcount p;pfadd p c;append k2 x;rename k3 k4;del k5 k6;get k4", 1],
  ["watch k1 k2 k3;multi;get k4;hget h f7;ping;exec", 6],
  ["watch k1;multi;get k4;incr k5;hget h f9;hset h f8 x;select 0;exec;get k5", 9],
  ["set new 1;hget h f2000;set new 2;get k9;get new", 5],
  [`eval "return redis.call('incr', KEYS[1]) + redis.call('get', 'k8')" 1 k7`, 4],
  [`eval_ro "return redis.pcall('mget', KEYS[1], 'k11', 'none')" 1 k10`, 3],
  ["copy h h2;copy long long2;hlen h2", 40],
  ["get big", 4],
  ["bitcount big;getbit big 900000", 4],
  ["setbit big 900000 1;append big x;getrange big 59000 61000", 6],
  ["dump few;getdel big", 5],
  ["client reply skip;get k12;get k13", 1],
];

test("cold reads: commands give the same replies and counts, without a blocking read", {
  tags: "slow",
}, async () => {
  const cold = await started();
  const warm = await started();
  const counts = async ({ call }: typeof cold) =>
    (await call("info stats commandstats")).match(/keyspace_\w+:\d+|cmdstat_[\w|]+:calls=\d+/g);
  for (const [text, rounds] of cases) {
    const cache = await cold.cool();
    const lines = text.split(";");
    const name = text.slice(0, 50);
    expect(sorted(await cold.call(...lines)), name).toEqual(sorted(await warm.call(...lines)));
    expect.soft([name, cache.blockingReads, cache.fetches > 0]).toEqual([name, 0, true]);
    expect.soft(cache.rounds, name).toBeLessThanOrEqual(rounds);
  }
  expect(await counts(cold)).toEqual(await counts(warm));
});

/** Each node has its own order of hashes. Short replies keep their order. */
const sorted = (reply: string): unknown =>
  reply.length < 40_000 ? reply : reply.split("\r\n").sort();

test("cold reads: commands without keys, and random ones, end after a few rounds", async () => {
  const { call, cool } = await started();
  for (const line of ["keys *", "scan 0 count 50", "randomkey", "srandmember s", "hrandfield h"]) {
    const cache = await cool();
    expect(await call(line), line).toMatch(/^(\*70|\*2|\$\d+)\r\n/);
    expect([line, cache.blockingReads]).toEqual([line, 0]);
    expect(cache.rounds, line).toBeLessThanOrEqual(4);
  }
  const drawn = new Set<string>();
  for (let n = 0; n < 8; n++) drawn.add(await call("srandmember s"));
  expect(drawn.size).toBeGreaterThan(2);
});

test("cold reads: others go on, and the waiting client sees their changes", async () => {
  const { call, connect, cool } = await started(data.slice(0, 1));
  const cache = await cool();
  cache.hold(true);
  const waiting = connect().call("mget k1 k2", "incr k3", "get k3");
  await call("set k1 new", "set k3 7");
  expect(await call("get k1")).toBe("$3\r\nnew\r\n");
  cache.hold(false);
  expect(await waiting).toBe("*2\r\n$3\r\nnew\r\n$1\r\n2\r\n:8\r\n$1\r\n8\r\n");
});

test("cold reads: a change during the wait of EXEC stops it, and new rules apply", async () => {
  const { call, connect, cool } = await started(data.slice(0, 1));
  await call("acl setuser ann on nopass +@all ~*");
  const one = connect();
  const ann = connect();
  await one.call("watch k1");
  await ann.call("auth ann x");
  const cache = await cool();
  await call("get k1", "acl setuser bob");
  cache.hold(true);
  const replies = [one.call("multi", "incr k2", "exec"), ann.call("get k3")];
  await call("set k1 other", "acl setuser ann resetkeys");
  cache.hold(false);
  expect(await replies[0]).toBe("+OK\r\n+QUEUED\r\n*-1\r\n");
  expect(await replies[1]).toMatch(/^-NOPERM/);
});

test("cold reads: monitor, slow log, events and tracking see a command once", async () => {
  const { call, connect, cool } = await started(data.slice(0, 1));
  const monitor = connect();
  const events = connect();
  const tracked = connect();
  await call("config set notify-keyspace-events Em slowlog-log-slower-than 0");
  await events.call("hello 3", "psubscribe *");
  await tracked.call("hello 3", "client tracking on optin");
  await cool();
  monitor.connection.receive(Buffer.from("monitor\r\n"), 0, 9);
  await tracked.call("client caching yes", "mget none k1", `eval_ro "redis.call('get', 'k2')" 0`);
  await call("set k1 x");
  const count = (text: string, word: string): number => text.split(word).length - 1;
  const shown = monitor.transport.sent();
  expect([count(shown, '"mget"'), count(shown, '"get" "k2"')]).toEqual([1, 1]);
  expect(count(await call("slowlog get 100"), "mget")).toBe(1);
  expect(count(await events.call(), "keymiss")).toBe(1);
  expect(count(await tracked.call(), "invalidate")).toBe(1);
});

test("cold reads: a corrupted or unreadable record gives the errors of a direct read", async () => {
  const { call, cool, disk } = await started(["set k 1"]);
  const store = (path: string): boolean => path.includes("/store/");
  await cool();
  disk.fail("read", "EIO", 100, store);
  expect(await call("get k", "incr k")).toMatch(/^(-ERR \[STORE_READ_FAILED\].*\r\n){2}$/);
  disk.clearFaults();
  const cache = await cool();
  const read = cache.add.bind(cache);
  cache.add = (path, position) => {
    if (!cache.has(path, position)) disk.rot(path, position + 70);
    read(path, position);
  };
  expect(await call("get k", "incr k")).toMatch(
    /^-ERR \[STORE_RECORD_DAMAGED\].*\r\n-ERR \[NODE_RECORD_NEEDED\].*\r\n$/,
  );
});

test("cold reads: a command ends even if the page cache keeps nothing", async () => {
  const { call, cool } = await started(["set k 1"]);
  const cache = await cool();
  cache.forgets = true;
  expect(await call("incr k")).toBe(":2\r\n");
  expect([cache.rounds, cache.blockingReads]).toEqual([repeatsMax, 1]);
});

test("cold reads: a compaction may delete the file, and a client may leave", async () => {
  const { call, connect, cool, disk, replica } = await started([data[0], "set dead 1"]);
  await cool();
  await call("set dead 2");
  const cache = await cool();
  const before = [...disk.contents().keys()].filter((path) => /\/store\/.*seg/.test(path));
  cache.hold(true);
  const staying = connect();
  const leaving = connect();
  const reply = staying.call(`mget ${words(60, (n) => `k${n}`)}`, "get k7");
  leaving.connection.receive(Buffer.from("incr k7\r\n"), 0, 9);
  leaving.connection.kill();
  const { store } = replica;
  await store.compactor.compact();
  await store.removed();
  expect(before.filter((path) => disk.status(path) === null)).not.toEqual([]);
  cache.hold(false);
  expect(await reply).toMatch(/^\*60\r\n.*\$2\r\n59\r\n\$1\r\n7\r\n$/s);
});

test("cold reads: calls of the library keep their order, and share the rounds", async () => {
  const { cool, node } = await started();
  const library = new LibraryClient(node, noAudit, {});
  const cache = await cool();
  const call = (line: string) => library.call(null, 0, line.split(" "));
  const replies = await Promise.all([
    ...each(30, (n) => `incr k${n}`).map(call),
    ...["get k1", "hlen h", "blpop few 0"].map(call),
    library.transaction(null, 0, [
      ["get", "k40"],
      ["incr", "k41"],
    ]),
  ]);
  expect(JSON.stringify(replies.slice(0, 30))).toBe(`[${each(30, (n) => `${n + 1}`)}]`);
  expect(replies.slice(30).map(String)).toEqual(["2", "3000", "few,0", "40,42"]);
  expect([cache.blockingReads, cache.rounds]).toEqual([0, 3]);
});

test("cold reads: expiry, eviction and the removal of pages fetch their records", async () => {
  let aheadMs = 0;
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + aheadMs };
  const expiring = each(40, (n) => `expire k${n} 100`);
  const timed = each(20, (n) => `hsetex t${n} ex 100 fields 1 f v`);
  const { call, cool, node, replica } = await started([...data, ...expiring, ...timed], clock);
  const { databases } = replica;
  // A compaction could move a record between its fetch and its use, which costs a blocking read.
  await replica.store.compactor.stop();
  const cache = await cool();
  await call("del long z");
  aheadMs = 102_000;
  await until(() => node.engine.statistics.counters().expiredKeys === 40);
  await until(() => node.engine.statistics.counters().expiredFields === 20);
  await until(() => databases.resident.dropped.waiting === 0);
  await node.checkpoint();
  await call("config set maxmemory-policy allkeys-lru maxmemory 1");
  await until(() => node.engine.statistics.counters().evictedKeys >= 20);
  expect(cache.blockingReads).toBe(0);
});

test("cold reads: a follower fetches the records of an entry together", async () => {
  const cluster = new TestCluster();
  const leader = await cluster.open("a");
  const follower = await cluster.open("b");
  onTestFinished(() => follower.node.close().then(() => leader.node.close()));
  const caughtUp = () => until(() => applied(follower) === applied(leader));
  const applied = (node: typeof leader): number => replicaOf(node).machine.appliedIndex;
  await leader.run("mset", ...data[0].split(" ").slice(1));
  await caughtUp();
  await follower.node.engine.evictAll();
  const cache = new MemoryPageCache();
  (cluster.disks.get("b") as MemoryDisk).pageCache = cache;
  // The first miss tells the node that its disk is in use.
  await follower.run("get", "k0");
  await leader.exec(...each(50, (n) => `incr k${n + 1}`).map((line) => line.split(" ")));
  await caughtUp();
  expect(await follower.run("get", "k50")).toBe("$2\r\n51\r\n");
  expect([cache.blockingReads, cache.fetches, cache.rounds]).toEqual([1, 50, 1]);
});
