// Goal: the GETs that will run next are announced to the engine, and no input can turn this hint
// into a command.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { PipelinePrefetch } from "./pipeline-prefetch.ts";
import { FakeEngine, FakeServer } from "./testing/fake.ts";

const encoded = (...parts: string[]) =>
  `*${parts.length}\r\n${parts.map((part) => `$${part.length}\r\n${part}\r\n`).join("")}`;

test("prefetch: up to 16 leading GETs are announced together", () => {
  const engine = new FakeEngine();
  const prefetch = new PipelinePrefetch({ engine });
  const keys = Array.from({ length: 20 }, (_, n) => `key:${n}`);
  const text = Buffer.from(keys.map((key, n) => encoded(n % 2 ? "GET" : "get", key)).join(""));
  const at = prefetch.look(text, 0, text.length, 3);
  expect(prefetch.full).toBe(true);
  prefetch.announce();
  expect(prefetch.look(text, at, text.length, 3)).toBe(text.length);
  prefetch.announce();
  expect(engine.prefetched).toEqual([keys.slice(0, 16), keys.slice(16)]);
});

test("prefetch: a single GET and other commands are not announced", () => {
  const engine = new FakeEngine();
  const prefetch = new PipelinePrefetch({ engine });
  const one = encoded("get", "a");
  const long = encoded("get", "k".repeat(100));
  for (const text of [
    one,
    "",
    one + encoded("set", "a", "1"),
    encoded("set", "a", "1") + one + one,
    one + encoded("get"),
    one + encoded("mget", "a"),
    one + long + one,
    `${one}get a\r\n`,
    one + one.slice(0, -1),
    one + one.replace("$1", "$01234"),
    one + one.replace("$1", "$-1"),
    one + one.replace("$1\r", "$1x"),
  ]) {
    prefetch.look(Buffer.from(text), 0, text.length, 0);
    prefetch.announce();
    expect(engine.prefetched, text).toEqual([]);
  }
});

test("prefetch: no input causes a read outside the received bytes", async () => {
  const piece = fc.constantFrom(
    ...[
      encoded("get", "a"),
      encoded("GET", "key:1"),
      "*2\r\n$3\r\nget\r\n$",
      "99\r\n",
      "5",
      "\r\n",
    ],
  );
  await fc.assert(
    fc.property(fc.array(piece, { maxLength: 30 }), fc.nat(40), fc.nat(40), (pieces, skip, cut) => {
      const announced: number[] = [];
      const engine = new FakeEngine();
      const text = Buffer.from(pieces.join(""));
      const from = Math.min(skip, text.length);
      const to = Math.max(0, text.length - cut);
      engine.prefetch = (_, starts, ends, __, count) => {
        for (let n = 0; n < count; n++) announced.push(starts[n]!, ends[n]!);
      };
      const prefetch = new PipelinePrefetch({ engine });
      const at = prefetch.look(text, from, to, 0);
      prefetch.announce();
      expect(at).toBeGreaterThanOrEqual(from);
      expect(announced).toEqual([...announced].sort((a, b) => a - b));
      for (const place of announced) expect(place >= from && place <= to).toBe(true);
    }),
  );
});

test("prefetch: a pipeline is announced unless a write or MULTI precedes it", () => {
  const { server, connection } = new FakeServer().connect();
  const { engine } = server;
  const send = (...commands: string[]) => {
    const bytes = Buffer.from(commands.map((line) => encoded(...line.split(" "))).join(""));
    connection.receive(bytes, 0, bytes.length);
  };
  const keys = Array.from({ length: 40 }, (_, n) => `k${n}`);
  send(...keys.map((key) => `get ${key}`));
  expect(engine.prefetched.map((group) => group.length)).toEqual([16, 16, 8]);
  expect(engine.prefetched.flat()).toEqual(keys);
  send("set a 1", "get a", "get b");
  expect(engine.prefetched.length).toBe(3);
  engine.apply();
  server.host.settle();
  send("multi", "get a", "get b", "exec");
  expect(engine.prefetched.length).toBe(3);
});

test("prefetch: GETs of several connections are announced together", () => {
  const server = new FakeServer();
  const clients = Array.from({ length: 20 }, () => server.connect());
  const parts = clients.map((_, n) => encoded("get", `key:${n}`));
  const input = Buffer.from(parts.join(""));
  const rows = parts.map((part, n) => {
    const start = parts.slice(0, n).join("").length;
    return [start, start + part.length] as const;
  });
  const more = rows.map(([start, end], n) =>
    n < 17 ? clients[n]!.connection.announced(input, start, end) : false,
  );
  expect(more.indexOf(false)).toBe(15);
  expect(server.engine.prefetched).toEqual([]);
  for (const [n, [start, end]] of rows.entries()) clients[n]!.connection.receive(input, start, end);
  expect(server.engine.prefetched).toEqual([clients.slice(0, 16).map((_, n) => `key:${n}`)]);
  server.host.settle();
  expect(clients.map(({ transport }) => transport.sent())).toEqual(clients.map(() => "$-1\r\n"));
});
