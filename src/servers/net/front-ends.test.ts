// Goal: several front ends share one replica, and each of them gets its events.
// Method: two Redis servers without sockets, the library's client and `call` on a real node.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test } from "vitest";
import { noAudit } from "../../audit/event.ts";
import { LibraryClient } from "../../library/client.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { call, callTransaction } from "../../replica/api/call.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import type { NodeContext } from "../../replica/node-context.ts";
import { encodeRequest } from "../../resp/requests.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed, commands } from "../../state/commands/table.ts";
import { RedisServer } from "../redis/server/server.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { nodeHost } from "./host.ts";

function serve(engine: Engine) {
  const redis = new RedisServer({ engine, host: nodeHost(() => {}), commands, settings: {} });
  onTestFinished(() => redis.close());
  const transport = new FakeTransport();
  const connection = redis.add(transport);
  transport.connection = connection;
  let received = "";
  return {
    redis,
    connection,
    send(...lines: string[]): void {
      const bytes = Buffer.from(lines.map((line) => `${line}\r\n`).join(""));
      connection.receive(bytes, 0, bytes.length);
    },
    /** Waits for a text, and returns everything that has arrived since the last call. */
    async next(text: string): Promise<string> {
      await until(() => {
        received += transport.sent();
        return received.includes(text);
      });
      const all = received;
      received = "";
      return all;
    },
  };
}

async function shared() {
  const { node } = await openTestNode(new MemoryDisk());
  onTestFinished(() => node.close());
  const one = serve(node.engine);
  const two = serve(node.engine);
  return { node, one, two, library: new LibraryClient(node, noAudit, {}) };
}

test("front ends: each gets the key events and changed keys that it asked for", async () => {
  const { one, two, library } = await shared();
  // CONFIG SET would store one value for both.
  one.redis.settings.set("notify-keyspace-events", "E$");
  two.redis.settings.set("notify-keyspace-events", "Eh");
  for (const each of [one, two]) each.send("hello 3", "psubscribe *", "client tracking on");
  for (const each of [one, two]) each.send("get k", "echo end");
  for (const each of [one, two]) await each.next("end\r\n");
  await library.call(null, 0, ["set", "k", "1"]);
  await library.call(null, 0, ["hset", "h", "f", "1"]);
  await library.call(null, 0, ["eval", "redis.call('publish', 'last', 'x')", 0]);
  const words = (text: string) => text.match(/invalidate|:h?set/g);
  expect(words(await one.next("last"))).toEqual(["invalidate", ":set"]);
  expect(words(await two.next("last"))).toEqual(["invalidate", ":hset"]);

  two.redis.close();
  await library.call(null, 0, ["set", "k", "2"]);
  await one.next(":set");
});

test("front ends: a change of users applies to all", async () => {
  const { one, two, library } = await shared();
  await library.setUser("ann", ["on", "nopass", "+@all", "~*"]);
  for (const each of [one, two]) each.send("auth ann x");
  for (const each of [one, two]) await each.next("+OK");
  await library.deleteUser("ann");
  await until(() => one.connection.closed && two.connection.closed);
});

test("front ends: all continue after backpressure", async () => {
  const { node, one, two, library } = await shared();
  const value = "v".repeat(1_000_000);
  const writes = Array.from({ length: 40 }, (_, n) => library.call(null, 0, ["set", n, value]));
  expect(node.engine.busy).toBe(true);
  for (const each of [one, two]) each.send("incr n", "incr n", "echo end");
  for (const each of [one, two]) await each.next("end\r\n");
  await Promise.all(writes);
  expect(await call(node.engine, commandNamed("get")!, 0, Args.of("n"))).toEqual(Buffer.from("4"));
});

test("front ends: a crowd of short writes does not extend the backlog", {
  tags: "slow",
}, async () => {
  const { node, one } = await shared();
  const pipeline = Buffer.concat(Array(2000).fill(encodeRequest("incr", "n")));
  const crowd = Array.from({ length: 55 }, () => one.redis.add(new FakeTransport()));
  for (const connection of crowd) connection.receive(pipeline, 0, pipeline.length);
  expect(node.engine.busy).toBe(true);
  expect(crowd.filter(({ idle }) => idle)).toHaveLength(4);
  one.send("incr n");
  await one.next(":110001");
});

test("front ends: a slot migration holds all, and expiry pauses while any wants it", async () => {
  const { node, one, two } = await shared();
  const { observers } = (node as unknown as { node: NodeContext }).node;
  const release = observers.hold();
  expect([one.redis.pause.active, two.redis.pause.active]).toEqual([true, true]);
  one.redis.setActiveExpiry(false);
  release();
  expect([one.redis.pause.active, two.redis.pause.active]).toEqual([false, false]);
  expect(observers.pauseExpiry).toBe(true);
  one.redis.close();
  expect(observers.pauseExpiry).toBe(false);
});

test("front ends: the slow log has only the commands of the server's own clients", async () => {
  const { node, one, library } = await shared();
  one.send("config set slowlog-log-slower-than 0", "set own 1");
  await until(() => one.redis.slowLog.length === 2);
  await library.call(null, 0, ["del", "a"]);
  // MIGRATE deletes in this way.
  const del = { spec: commandNamed("del")!, db: 0, args: Args.of("own"), local: null };
  expect(await callTransaction(node.engine, [del])).toEqual([1]);
  expect(one.redis.slowLog).toHaveLength(2);
});
