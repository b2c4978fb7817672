// Goal: replies keep the order of the requests, and each read sees the state right after the write
// before it, whatever is pending. A client that does not read, or sends too much, uses bounded
// memory.
// @module-tag slow

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../../../base/errors.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { outputBytesHigh } from "../output-limits.ts";
import { FakeServer } from "../testing/fake.ts";

test("connection: reads wait for earlier writes and see the state right after them", () => {
  const client = new FakeServer().connect();
  client.send("set a 1", "get a", "ping x", "set a 2", "get a", "select 3", "get a");
  expect(client.transport.sent()).toBe("");
  client.server.engine.apply(1);
  client.server.host.settle();
  expect(client.transport.sent()).toBe("+OK\r\n$1\r\n1\r\n$1\r\nx\r\n");
  client.server.engine.apply(1);
  client.server.host.settle();
  expect(client.transport.sent()).toBe("+OK\r\n$1\r\n2\r\n+OK\r\n$-1\r\n");
});

test("connection: replies leave together with that of a write, unless the log stalls", () => {
  const client = new FakeServer().connect();
  const flush = vi.spyOn(client.transport, "flush");
  expect(client.call("multi", "incr n", "exec")).toBe("+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
  expect(flush).toHaveBeenCalledOnce();
  for (const n of [1, 2]) {
    client.send("get n", "incr n");
    client.server.host.advance(25);
    expect(client.transport.sent()).toBe(`$1\r\n${n}\r\n`);
    expect(client.call()).toBe(`:${n + 1}\r\n`);
  }
});

const step = fc.constantFrom(
  "set a 1",
  "incr a",
  "get a",
  "append a x",
  "del a",
  "ping",
  "echo e",
  "select 1",
  "select 0",
  "multi",
  "exec",
  "discard",
  "watch a",
  "foo",
  "get",
  "set a 1 zz",
  "client setname n",
  "client getname",
  "time 1",
);

test("connection: a pipeline gets the same replies as single commands", {
  tags: "slow",
}, async () => {
  const applied = fc.array(fc.integer({ min: 0, max: 4 }), { maxLength: 30 });
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 40 }), applied, (lines, counts) => {
      const alone = new FakeServer().connect();
      const expected = lines.map((line) => alone.call(line)).join("");
      const piped = new FakeServer().connect();
      let at = 0;
      for (const count of counts) {
        const some = lines.slice(at, at + count);
        at += some.length;
        if (piped.transport.reading) piped.send(...some);
        else at -= some.length;
        piped.server.engine.apply(count % 3);
        piped.server.host.settle();
      }
      expect(piped.transport.sent() + piped.call(...lines.slice(at))).toBe(expected);
    }),
    { numRuns: sized(150, 400) },
  );
});

test("connection: a transaction without writes waits for earlier writes", () => {
  const client = new FakeServer().connect();
  client.send("set a 1", "multi", "get a", "exec", "get a");
  expect(client.transport.sent()).toBe("");
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\n1\r\n$1\r\n1\r\n");
});

test("connection: a busy engine delays transactions like other writes", () => {
  const client = new FakeServer().connect();
  client.server.engine.busy = true;
  client.send("multi", "set a 1", "exec", "set b 2");
  expect(client.transport.reading).toBe(false);
  expect(client.server.engine.pending.length).toBe(0);
  client.server.engine.busy = false;
  client.server.engine.report((observer) => observer.ready?.());
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n+OK\r\n");
});

test("connection: the error of a refused transaction is sent in order", () => {
  const client = new FakeServer().connect();
  const { engine } = client.server;
  const { exec } = engine;
  engine.exec = () => {
    engine.exec = exec;
    throw new CommandError("EXECABORT of a test");
  };
  client.send("set a 1", "multi", "incr a", "exec", "incr a", "multi", "incr a", "exec");
  expect(client.transport.sent()).toBe("");
  client.settle();
  const taken = "+OK\r\n+QUEUED\r\n*1\r\n:3\r\n";
  const refused = "-EXECABORT of a test\r\n";
  expect(client.transport.sent()).toBe(`+OK\r\n+OK\r\n+QUEUED\r\n${refused}:2\r\n${taken}`);
  expect(client.call("get a")).toBe("$1\r\n3\r\n");
});

test("connection: a change of the protocol waits for earlier replies", () => {
  const client = new FakeServer().connect();
  client.send("set a 1", "get b", "hello 3", "get b", "set a 2");
  expect(client.transport.reading).toBe(false);
  client.server.engine.apply();
  client.server.host.settle();
  const text = client.transport.sent();
  expect(text.startsWith("+OK\r\n$-1\r\n%7\r\n")).toBe(true);
  expect(text.endsWith("_\r\n")).toBe(true);
  expect(client.transport.reading).toBe(true);
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n");
});

test("connection: a client that does not read is not served until it reads", () => {
  const client = new FakeServer().connect();
  client.call(`set big ${"x".repeat(60_000)}`);
  client.transport.stuck = true;
  for (let i = 0; i < 40; i++) client.send(...Array(20).fill("get big"));
  expect(client.transport.unsentBytes).toBeLessThan(outputBytesHigh + 200_000);
  // The client may be waiting until it has sent its whole pipeline.
  expect(client.transport.reading).toBe(true);
  client.transport.stuck = false;
  client.transport.unsentBytes = 0;
  client.connection.drained();
  client.server.host.settle();
  expect(client.transport.reading).toBe(true);
  expect(client.transport.sent().length).toBeGreaterThan(700 * 60_000);
});

test("connection: a subscriber or monitor that never reads is closed at the hard limit", {
  tags: "slow",
}, () => {
  for (const [listen, least] of [
    ["subscribe news", 32 << 20],
    ["monitor", 32 << 20],
  ] as const) {
    const server = new FakeServer();
    const listener = server.connect();
    listener.call(listen);
    listener.transport.stuck = true;
    const speaker = server.connect();
    const message = "m".repeat(60_000);
    let sent = 0;
    for (; sent < 2 * least && !listener.transport.destroyed; sent += message.length)
      speaker.call(`publish news ${message}`);
    expect(sent).toBeGreaterThan(least - 200_000);
    expect(listener.transport.destroyed).toBe(true);
    expect(speaker.call("publish news x")).toBe(":0\r\n");
  }
});

test("connection: configured output limits apply, the soft one after its time", () => {
  const server = new FakeServer();
  const admin = server.connect();
  admin.call('config set client-output-buffer-limit "normal 100kb 0 0 pubsub 1mb 50000 10"');
  const reader = server.connect();
  reader.call(`set big ${"x".repeat(60_000)}`, "get big");
  expect(reader.transport.destroyed).toBe(false);
  reader.send("get big", "get big");
  expect(reader.transport.destroyed).toBe(true);
  const listener = server.connect();
  listener.call("subscribe news");
  listener.transport.stuck = true;
  admin.call(`publish news ${"m".repeat(60_000)}`);
  server.host.advance(5000);
  listener.transport.unsentBytes = 0;
  server.host.advance(1000);
  admin.call(`publish news ${"m".repeat(60_000)}`);
  server.host.advance(9000);
  expect(listener.transport.destroyed).toBe(false);
  for (let n = 0; n < 3; n++) server.host.advance(1000);
  expect(listener.transport.destroyed).toBe(true);
});

test("connection: a reply that exceeds the hard limit is discarded while it is written", () => {
  for (const lines of [
    [`mget ${"big ".repeat(400)}`],
    ["multi", ...Array(400).fill("get big"), "set big x", "client reply on", "get big", "exec"],
  ]) {
    const server = new FakeServer();
    const other = server.connect();
    other.call(`set big ${"x".repeat(60_000)}`, "set long 1");
    other.call('config set client-output-buffer-limit "normal 1mb 0 0"');
    const client = server.connect();
    let heldMost = 0;
    const note = (): void => {
      heldMost = Math.max(heldMost, client.connection.stats.outputBytes);
    };
    const { keyspace } = server.engine;
    const database = keyspace.database.bind(keyspace);
    keyspace.database = (db) => {
      note();
      return database(db);
    };
    client.transport.destroy = () => {
      note();
      client.transport.destroyed = true;
    };
    client.send(...lines, "del long");
    client.settle();
    expect(client.transport.destroyed).toBe(true);
    expect(client.transport.sent()).not.toContain("x");
    expect(heldMost).toBeLessThan((1 << 20) + 100_000);
    expect(other.call("exists long")).toBe(":1\r\n");
  }
});

test("connection: a read-only transaction waits for the barrier, except after READONLY", () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  engine.barrier = true;
  client.send("multi", "get a", "exec", "ping");
  expect(client.transport.sent()).toBe("+OK\r\n+QUEUED\r\n");
  engine.barred.shift()?.readReady();
  host.settle();
  expect(client.transport.sent()).toBe("*1\r\n$-1\r\n+PONG\r\n");
  expect(client.call("readonly", "multi", "get a", "exec")).toContain("*1\r\n$-1\r\n");
  expect(engine.barred).toHaveLength(0);
  client.call("readwrite");
  client.send("multi", "get a", "exec", "get a");
  client.server.host.settle();
  expect(engine.barred).toHaveLength(1);
  engine.barred.shift()?.readReady();
  host.settle();
  expect(engine.barred).toHaveLength(1);
});

test("connection: the syntax of output limits is checked as in Redis", () => {
  const client = new FakeServer().connect();
  const set = (text: string): string =>
    client.call(`config set client-output-buffer-limit "${text}"`);
  expect(set("normal 1 2")).toContain("Wrong number of arguments in buffer limit");
  expect(set("master 1 2 3")).toContain("Invalid client class specified");
  for (const wrong of ["normal x 2 3", "normal 1 y 3", "normal 1 2 -3", "normal 1 2 3s"])
    expect(set(wrong)).toContain("Error in hard, soft or soft_seconds setting");
  expect(set("replica 1mb 0 0 PUBSUB 2mb 1kb 5")).toBe("+OK\r\n");
  expect(client.call("config get client-output-buffer-limit")).toContain(
    "normal 0 0 0 slave 1048576 0 0 pubsub 2097152 1024 5",
  );
});

test("connection: MONITOR shows a command once, even if it has to wait repeatedly", () => {
  const server = new FakeServer();
  const monitor = server.connect();
  monitor.call("monitor");
  const client = server.connect();
  server.engine.barrier = true;
  client.send("set k 1", "info server", "get k");
  client.settle();
  server.engine.barred.shift()?.readReady();
  server.host.settle();
  client.call("client pause 100");
  client.send("client reply skip", "set k 2", "get k");
  server.host.advance(200);
  client.settle();
  const seen = monitor.transport.sent().match(/] .*/g) ?? [];
  expect(seen.filter((line) => line.includes('"set" "k" "1"'))).toHaveLength(1);
  expect(seen.filter((line) => line.includes('"get" "k"')).length).toBeLessThanOrEqual(2);
  expect(seen.filter((line) => line.includes('"info"'))).toHaveLength(1);
  expect(seen.filter((line) => line.includes('"set" "k" "2"'))).toHaveLength(1);
});

test("connection: reads that need a barrier wait for it in order", () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  engine.barrier = true;
  client.send("get a", "ping", "set a 1");
  expect(client.transport.sent()).toBe("");
  expect(engine.pending).toHaveLength(0);
  engine.barred.shift()?.readReady();
  host.settle();
  expect(client.transport.sent()).toBe("$-1\r\n+PONG\r\n");
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n");
  expect(client.call("readonly", "get a")).toBe("+OK\r\n$1\r\n1\r\n");
});

test("connection: writes of a closed connection are applied without a reply", () => {
  const server = new FakeServer();
  const client = server.connect();
  client.send("set a 1", "get a", "set b 2");
  client.connection.gone();
  client.settle();
  expect(client.transport.sent()).toBe("");
  expect(server.redis.clients.size).toBe(0);
  expect(server.connect().call("get b")).toBe("$1\r\n2\r\n");
});

test("connection: a protocol error follows pending replies and closes the connection", () => {
  const client = new FakeServer().connect();
  client.send("set a 1", "*1", "x");
  expect(client.transport.sent()).toBe("");
  client.settle();
  expect(client.transport.sent()).toBe("+OK\r\n-ERR Protocol error: expected '$', got 'x'\r\n");
  expect(client.transport.ended).toBe(true);
});

test("connection: a bug in a command causes one error reply and a report", () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  engine.read = () => {
    throw new TypeError("bug");
  };
  expect(client.call("get a", "ping")).toBe("-ERR internal error\r\n+PONG\r\n");
  expect(host.bugs).toHaveLength(1);
});

test("connection: CLIENT REPLY OFF and SKIP discard only their replies", () => {
  const client = new FakeServer().connect();
  expect(client.call("client reply skip", "set a 1", "ping z")).toBe("$1\r\nz\r\n");
  expect(client.call("set a 2", "client reply skip", "get a", "get a")).toBe("+OK\r\n$1\r\n2\r\n");
  expect(client.call("client reply off", "ping", "set a 3", "client reply on", "get a")).toBe(
    "+OK\r\n$1\r\n3\r\n",
  );
});

test("connection: published messages are sent even with CLIENT REPLY OFF", () => {
  const server = new FakeServer();
  const client = server.connect();
  const other = server.connect();
  const message = ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n";
  const joined = ">3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n";
  client.call("hello 3", "client reply off");
  expect(client.call("set a 1", "subscribe c", "ping")).toBe(joined);
  expect(other.call("publish c m")).toBe(":1\r\n");
  client.settle();
  expect(client.transport.sent()).toBe(message);
  expect(client.call("multi", "ping", "set a 2", "subscribe c", "exec", "publish c m")).toBe(
    joined + message,
  );
  expect(client.call("client reply on", "client reply skip", "unsubscribe d", "ping")).toBe(
    "+OK\r\n>3\r\n$11\r\nunsubscribe\r\n$1\r\nd\r\n:1\r\n+PONG\r\n",
  );
});

test("connection: CLIENT REPLY SKIP also applies to a read that waits for a barrier", () => {
  const server = new FakeServer();
  const client = server.connect();
  client.call("set a 1");
  server.engine.barrier = true;
  expect(client.call("client reply skip", "get a", "ping")).toBe("");
  server.engine.barrier = false;
  client.connection.readReady();
  client.settle();
  expect(client.transport.sent()).toBe("+PONG\r\n");
});

test("connection: QUIT sends all earlier replies and runs no later command", () => {
  const client = new FakeServer().connect();
  expect(client.call("set a 1", "quit", "set a 2")).toBe("+OK\r\n+OK\r\n");
  expect(client.transport.ended).toBe(true);
});

test("connection: SAVE replies after the checkpoint, and later commands wait", async () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  client.send("save", "ping");
  expect(client.transport.sent()).toBe("");
  engine.checkpoints.shift()?.();
  for (let i = 0; i < 5; i++) await Promise.resolve();
  host.settle();
  expect(client.transport.sent()).toBe("+OK\r\n+PONG\r\n");
});

test("connection: a checkpoint on a full disk is not reported as a bug", async () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  vi.spyOn(engine, "checkpoint").mockRejectedValue(new StrongroomError("STORE_DISK_FULL"));
  const report = vi.spyOn(host, "report");
  client.send("bgsave", "bgrewriteaof", "save");
  for (let i = 0; i < 5; i++) await Promise.resolve();
  host.settle();
  expect(client.transport.sent()).toMatch(/started\r\n-ERR \[STORE_DISK_FULL\] .*free disk space/);
  expect(report).not.toHaveBeenCalled();
});

test("connection: CLIENT PAUSE delays commands until it ends", () => {
  const client = new FakeServer().connect();
  const other = client.server.connect();
  client.call("client pause 100 write");
  expect(other.call("get a")).toBe("$-1\r\n");
  expect(other.call("set a 1")).toBe("");
  client.server.host.advance(200);
  other.settle();
  expect(other.transport.sent()).toBe("+OK\r\n");
});

test("connection: after long work, a pipeline waits for the next turn", async () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  engine.isTurnLong = true;
  expect(client.call("get a", "ping", "ping")).toBe("$-1\r\n");
  engine.isTurnLong = false;
  await engine.nextTurn();
  host.settle();
  expect(client.transport.sent()).toBe("+PONG\r\n+PONG\r\n");
});

test("connection: a transaction that copies is submitted after the earlier writes", () => {
  const client = new FakeServer().connect();
  const { engine, host } = client.server;
  client.send("set a 1", "multi", "copy a b", "exec");
  engine.apply();
  host.settle();
  expect(client.transport.sent()).toBe("+OK\r\n+OK\r\n+QUEUED\r\n");
  engine.apply();
  host.settle();
  expect(client.transport.sent()).toBe("*1\r\n:1\r\n");
});
