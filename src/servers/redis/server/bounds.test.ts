// Goal: no server command takes unbounded time or memory, and a client that is refused or
// disconnected for that does not harm the others.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { longNamesMax, shortNameBytesMax } from "../../../base/long-names.ts";
import { PrefixIndex } from "../prefix-index.ts";
import { FakeServer } from "../testing/fake.ts";

const range = (count: number): number[] => Array.from({ length: count }, (_, n) => n);
const words = (count: number, word: (n: number) => string): string =>
  range(count).map(word).join(" ");

test("output: the client with the most unread output gets an error, and no other", () => {
  const server = new FakeServer();
  server.redis.totalOutput.bytesMax = 1 << 20;
  const greedy = server.connect();
  const other = server.connect();
  other.call(`SET k ${"v".repeat(50_000)}`);
  other.transport.stuck = true;
  other.call("GET k");
  expect(greedy.call(`MGET ${words(10, () => "k")}`).length).toBeGreaterThan(500_000);
  expect(greedy.call(`MGET ${words(100, () => "k")}`)).toMatch(/^-ERR \[REPLY_TOO_LARGE\].*\r\n$/);
  expect([greedy, other].map(({ transport }) => transport.destroyed)).toEqual([false, false]);
});

test("output: the limit holds for the sum of many clients", () => {
  const server = new FakeServer();
  server.redis.totalOutput.bytesMax = 8 << 20;
  server.connect().call("SETRANGE k 400000 v");
  for (const _ of range(100)) {
    const client = server.connect();
    client.transport.stuck = true;
    client.call("GET k");
  }
  const holders = [...server.redis.clients.values()].filter(
    (one) => one.output.unreadBytes > 400_000,
  );
  expect(holders.length).toBeLessThan(25);
  expect(holders.length).toBeGreaterThan(15);
});

test("output: the part of a long value that has been sent counts until the rest follows", () => {
  for (const [sentHeldBytes, isAllKept] of [
    [400_000, false],
    [0, true],
  ] as const) {
    const server = new FakeServer();
    server.redis.totalOutput.bytesMax = 8 << 20;
    server.connect().call("SETRANGE k 10000 v");
    const replies = range(100).map(() => {
      const client = server.connect();
      Object.assign(client.transport, { stuck: true, sentHeldBytes });
      client.call("GET k", "GET k", "GET k", "GET k", "GET k", "GET k", "GET k");
      return client.transport.destroyed;
    });
    expect(server.redis.clients.size > replies.length).toBe(isAllKept);
  }
});

test("patterns: a costly subscriber is disconnected, and the others get the message", () => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 100_000;
  const [costly, other, publisher] = range(3).map(() => server.connect());
  other.call("PSUBSCRIBE b*");
  costly.call(`PSUBSCRIBE ${words(50, (n) => `*${"a".repeat(100)}b${n}*`)}`);
  other.call("PSUBSCRIBE a*");
  // The count begins again in each tick.
  for (const _ of range(200)) publisher.call("PUBLISH c m");
  expect(costly.transport.destroyed).toBe(false);
  expect(publisher.call(`PUBLISH ${"a".repeat(200)} m`)).toBe(":1\r\n");
  expect(costly.transport.destroyed).toBe(true);
  expect(other.transport.sent()).toContain("pmessage");
});

test("patterns: more connections do not get more time for matching", () => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 1_000_000;
  const [other, publisher] = range(2).map(() => server.connect());
  other.call("PSUBSCRIBE 199:*");
  // Each of these takes about 50,000 steps for one channel, and none for the others.
  const costly = range(200).map(() => server.connect());
  for (const [n, client] of costly.entries()) client.call(`PSUBSCRIBE ${n}:*${"a".repeat(100)}b*`);
  publisher.call("MULTI");
  for (const n of range(200)) publisher.call(`PUBLISH ${n}:${"a".repeat(500)} m`);
  publisher.call("EXEC");
  const served = costly.findLastIndex(({ transport }) => !transport.destroyed);
  expect(served).toBeGreaterThan(5);
  expect(served).toBeLessThan(25);
  expect(other.transport.sent()).toContain("pmessage");
});

test("patterns: many short comparisons count, and nobody misses a message silently", () => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 100_000;
  const [costly, other, publisher] = range(3).map(() => server.connect());
  // The steps run out during the comparison with the pattern that both have.
  costly.call(`PSUBSCRIBE ${words(850, (n) => `[q]${n}`)} *${"a".repeat(100)}b`);
  other.call(`PSUBSCRIBE *${"a".repeat(100)}b`);
  publisher.call(`PUBLISH ${"a".repeat(200)}b m`);
  expect(costly.transport.destroyed).toBe(true);
  expect(other.transport.sent()).toContain("pmessage");
});

test("patterns: PUBSUB CHANNELS and CONFIG GET end at the budget", () => {
  const server = new FakeServer();
  Object.assign(server.engine.settings, { get: () => "100000" });
  server.connect().call(`SUBSCRIBE ${words(50, (n) => "a".repeat(200) + n)}`);
  const client = server.connect();
  expect(client.call("PUBSUB CHANNELS a*")).toMatch(/^\*50\r/);
  expect(client.call(`PUBSUB CHANNELS *${"a".repeat(100)}b`)).toContain("REQUEST_TOO_LONG");
  expect(client.call(`CONFIG GET ${words(1000, () => "*x?")}`)).toContain("REQUEST_TOO_LONG");
});

test.each(["", "P", "S"])("%sSUBSCRIBE: the deliveries of one tick are limited", (letter) => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 100_000;
  const [other, publisher, ...crowd] = range(100).map(() => server.connect());
  other.call("SUBSCRIBE quiet");
  for (const client of crowd) client.call(`${letter}SUBSCRIBE busy`);
  const publishing = Array(100).fill(`${letter === "S" ? "S" : ""}PUBLISH busy m`);
  for (const line of publishing) expect(publisher.call(line)).toBe(":98\r\n");
  publisher.call("MULTI", ...publishing, "PUBLISH quiet last", "EXEC");
  expect(crowd.filter(({ transport }) => transport.destroyed)).toHaveLength(98);
  expect(other.transport.sent()).toContain("last");
});

test("PUBLISH: a pipeline waits for the next turn, and loses no subscriber", async () => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 5_000_000;
  const [publisher, ...crowd] = range(101).map(() => server.connect());
  for (const client of crowd) client.call("SUBSCRIBE busy");
  let replies = publisher.call(...range(1000).map((n) => `PUBLISH busy m${n}`));
  for (const _ of range(3)) {
    await server.engine.nextTurn();
    replies += publisher.call();
  }
  expect(replies).toBe(":100\r\n".repeat(1000));
  expect(crowd[99].transport.sent()).toContain("m999");
});

test("tracking: if a broadcast is too large, the remaining clients flush their caches", () => {
  const server = new FakeServer();
  server.redis.tracking.broadcastBytesMax = 100_000;
  const clients = range(100).map(() => server.connect());
  for (const client of clients)
    client.call("HELLO 3", "CLIENT TRACKING ON BCAST PREFIX a PREFIX b");
  const change = (keys: string[]): string[] => {
    for (const observer of server.engine.observers.all) observer.keysChanged?.(new Set(keys), null);
    return clients.map((client) => client.call());
  };
  const flush = ">2\r\n$10\r\ninvalidate\r\n_\r\n";
  const messages = change(range(100).flatMap((n) => [`a${n}`, `b${n}`]));
  expect(messages[0]).toContain("a99");
  expect(messages.slice(20)).toEqual(Array(80).fill(flush));
  for (const message of messages) expect(message).toContain(flush);
  for (const message of change(["a:next"])) expect(message).toContain("a:next");
});

test("subscriptions: long names are limited, and give their room back", () => {
  const server = new FakeServer();
  const one = server.connect();
  const other = server.connect();
  const subscribe = (n: number): string => `SUBSCRIBE ${"x".repeat(shortNameBytesMax)}${n}`;
  for (const n of range(longNamesMax)) one.call(subscribe(n));
  expect(other.call(subscribe(-1))).toMatch(/^-ERR for subscriptions/);
  expect(other.call(subscribe(0))).toContain("subscribe");
  one.connection.kill();
  expect(other.call(subscribe(-1))).toMatch(/:2\r\n$/);
});

test.each([
  `COMMAND DOCS ${words(2001, () => "client")}`,
  `CLIENT TRACKING ON BCAST ${words(1001, (n) => `PREFIX ${n}:`)}`,
  `ACL SETUSER u ${words(10_001, () => "on")}`,
])("arguments: too many are refused (%#)", async (line) => {
  const client = new FakeServer().connect();
  client.send(line);
  await new Promise(setImmediate);
  expect(client.call()).toMatch(/^-ERR (too many|A client can track)/);
});

test("transaction: slow server commands end after their time, and its writes all run", () => {
  const server = new FakeServer();
  const stats = server.host.processStats();
  server.host.processStats = () => {
    server.host.block(6000);
    return stats;
  };
  const replies = server
    .connect()
    .call("MULTI", "INFO cpu", "INFO cpu", "ECHO e", "INCR n", "EXEC");
  expect(replies).toMatch(/used_cpu.*REQUEST_TOO_LONG[^\n]*\n\$1\r\ne\r\n:1\r\n$/s);
});

test("pipeline: after a slow server command, other clients get their turn", async () => {
  const server = new FakeServer();
  const stats = server.host.processStats();
  const slow = vi.spyOn(server.host, "processStats").mockImplementation(() => {
    server.host.block(200);
    return stats;
  });
  const client = server.connect();
  expect(client.call("INFO cpu", "PING")).not.toContain("PONG");
  slow.mockRestore();
  await server.engine.nextTurn();
  expect(client.call()).toBe("+PONG\r\n");
});

test("watchdog: the slow reads of many clients in one turn do not add up", () => {
  const server = new FakeServer();
  const noted = vi.spyOn(server.engine, "noteProgress");
  for (const { connection } of range(3).map(() => server.connect()))
    connection.receive(Buffer.from("GET k\r\n"), 0, 7);
  expect(noted).toHaveBeenCalledTimes(3);
});

test("texts: a client's name and a line of MONITOR are limited", () => {
  const server = new FakeServer();
  const monitor = server.connect();
  const client = server.connect();
  expect(client.call(`CLIENT SETNAME ${"n".repeat(5000)}`)).toContain("cannot be longer");
  monitor.call("MONITOR");
  const key = `$50000\r\n${"k".repeat(50_000)}`;
  client.call("*31", "$4\r\nMGET", ...range(30).map(() => key));
  expect(monitor.transport.sent().slice(-30)).toContain('" ... (9 more arguments)');
});

test("prefix index: it finds exactly the prefixes of a key", () => {
  const texts = range(128).map((n) => (n + 1).toString(2).slice(1));
  for (const step of [1, 3, 7]) {
    const prefixes = texts.filter((_, n) => n % step === step - 1);
    const index = new PrefixIndex(prefixes);
    for (const key of texts)
      expect([...index.of(key)].reverse()).toEqual(prefixes.filter((one) => key.startsWith(one)));
  }
});

test("input: long commands of several clients share a limit, and free it when they end", () => {
  const server = new FakeServer();
  server.redis.limits.totalBytesMax = 5 << 20;
  const [first, second, third] = range(3).map(() => server.connect());
  const bytes = 4 << 20;
  const parts = [`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${bytes}\r\n`, "v".repeat(bytes), "\r\n"];
  const send = ({ connection }: typeof first, texts: string[]): void => {
    for (const text of texts) connection.receive(Buffer.from(text), 0, text.length);
  };
  send(first, parts.slice(0, 2));
  send(second, parts.slice(0, 2));
  expect(second.transport.sent()).toContain("too many long commands");
  first.connection.gone();
  send(third, parts);
  expect(third.call("STRLEN k")).toContain(`:${bytes}`);
  expect(server.redis.limits.totalBytes).toBe(0);
});

const long = (n: number): string => `${n}`.padEnd(10_000, "x");

test.each([
  ["a transaction", ["MULTI", ...range(20).map((n) => `SET k ${long(n)}`)]],
  ["short queued commands", ["MULTI", ...range(400).map(() => "GET k")]],
  ["watches", range(10).map((n) => `WATCH ${long(n)}`)],
  ["subscriptions", range(10).map((n) => `PSUBSCRIBE ${long(n)}`)],
  ["prefixes", range(20).map((n) => `CLIENT TRACKING ON BCAST PREFIX ${long(n + 10)}`)],
  ["many empty arguments", ["*100000", ...range(7000).map(() => "$0\r\n")]],
  ["an incomplete command", ["*2", "$3", "GET", "$900000", "x".repeat(200_000)]],
])("memory: the largest clients are evicted if many keep %s", (_, lines) => {
  const server = new FakeServer();
  const { eviction, clients } = server.redis;
  eviction.bytesMax = 1 << 20;
  const small = server.connect();
  small.call("MULTI", "INCR n");
  const greedy = range(12).map(() => server.connect());
  for (const client of greedy) client.call(...lines);
  const left = greedy.filter(({ transport }) => !transport.destroyed).length;
  expect(left).toBeGreaterThan(0);
  expect(left).toBeLessThan(6);
  expect(small.call("EXEC")).toBe("*1\r\n:1\r\n");
  expect(small.call("INFO stats")).toContain(`evicted_clients:${12 - left}\r`);
  for (const client of [...clients.values()]) client.kill();
  expect(eviction.bytes).toBe(0);
});

test("memory: a blocking command with too many keys does not reach the log", () => {
  const server = new FakeServer();
  server.redis.eviction.bytesMax = 1 << 20;
  const write = vi.spyOn(server.engine, "write");
  expect(server.connect().call(`BLPOP ${words(2000, String)} 0`)).toContain("REQUEST_TOO_LARGE");
  expect(write).not.toHaveBeenCalled();
});

test("memory: clients without a password are evicted before a larger one", async () => {
  const server = new FakeServer();
  server.redis.eviction.bytesMax = 100_000;
  const known = server.connect();
  await server.engine.users.set("default", [">word"]);
  known.call("AUTH word", "MULTI", ...range(5).map((n) => `SET k ${long(n)}`));
  for (const _ of range(10)) server.connect().call("*3", "$4", "AUTH", "$10000", long(1));
  expect(server.redis.stats.evictedClients).toBeGreaterThan(0);
  expect(known.transport.destroyed).toBe(false);
});

test.each(["GET", "ECHO"])("memory: few long %ss wait behind a pending write", (name) => {
  const server = new FakeServer();
  const lines = ["INCR n", ...range(50).map((n) => `${name} ${long(n)}`)];
  const bytes = Buffer.from(`${lines.join("\r\n")}\r\n`);
  server.connect().connection.receive(bytes, 0, bytes.length);
  expect(server.redis.stats.commands).toBeLessThan(10);
});

test("memory: a client that gives up what it has kept is not evicted", () => {
  const server = new FakeServer();
  const client = server.connect();
  client.call(`WATCH ${long(1)}`, "MULTI", `SET k ${long(2)}`);
  client.call("EXEC", `SUBSCRIBE ${long(3)}`);
  client.call("UNSUBSCRIBE");
  expect(server.redis.eviction.bytes).toBeLessThan(1000);
});

test("memory: on a small node, long names fill neither watches nor the tracking table", () => {
  const server = new FakeServer();
  Object.assign(server.engine, { memoryLimits: { temporaryMax: 400_000 } });
  const client = server.connect();
  expect(client.call(...range(30).map((n) => `WATCH ${long(n)}`))).toContain("too many watched");
  client.call("HELLO 3", "CLIENT TRACKING ON");
  expect(client.call(...range(30).map((n) => `GET ${long(n + 10)}`))).toContain("invalidate");
  expect(server.redis.tracking.counts.keys).toBeLessThan(10);
  expect(client.call(...range(30).map((n) => `SUBSCRIBE ${long(n)}`))).toContain("too many sub");
});
