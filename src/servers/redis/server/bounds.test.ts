// Goal: no server command takes unbounded time or memory, and a client that is refused or
// disconnected for that does not harm the others.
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
  const [greedy, other] = [server.connect(), server.connect()];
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
  const holders = [...server.redis.clients.values()].filter((one) => one.unreadBytes > 400_000);
  expect(holders.length).toBeLessThan(25);
  expect(holders.length).toBeGreaterThan(15);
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

test("patterns: PUBSUB CHANNELS and CONFIG GET end at the budget", () => {
  const server = new FakeServer();
  Object.assign(server.engine.settings, { get: () => "100000" });
  server.connect().call(`SUBSCRIBE ${words(50, (n) => "a".repeat(200) + n)}`);
  const client = server.connect();
  expect(client.call("PUBSUB CHANNELS a*")).toMatch(/^\*50\r/);
  expect(client.call(`PUBSUB CHANNELS *${"a".repeat(100)}b`)).toContain("REQUEST_TOO_LONG");
  expect(client.call(`CONFIG GET ${words(1000, () => "*x?")}`)).toContain("REQUEST_TOO_LONG");
});

test("subscriptions: long names are limited, and give their room back", () => {
  const server = new FakeServer();
  const [one, other] = [server.connect(), server.connect()];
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

test("texts: a client's name and a line of MONITOR are limited", () => {
  const server = new FakeServer();
  const [monitor, client] = [server.connect(), server.connect()];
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
