// Goal: EXEC fails exactly if a watched key has changed, even by a write that is still pending.
// Method: connections in memory to a real node. Commands of one tick share a log entry.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { thisBuild } from "../../base/feature-level.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { commands } from "../../state/commands/table.ts";
import type { Connection } from "../redis/connection/connection.ts";
import { RedisServer } from "../redis/server/server.ts";
import { FakeServer, FakeTransport } from "../redis/testing/fake.ts";

async function open(initialLevel = thisBuild.initialLevel, disk = new MemoryDisk()) {
  const build = { ...thisBuild, initialLevel };
  const node = await openTestNode(disk, { flushBytes: 1 << 20 }, { build });
  onTestFinished(() => node.node.close());
  const { engine } = node.node;
  const { host } = new FakeServer();
  const server = new RedisServer({ engine, host, commands, settings: {}, cluster: null });
  const connect = () => {
    const transport = new FakeTransport();
    const connection = server.connect(transport) as Connection;
    transport.connection = connection;
    /** Sends commands that are separated by semicolons, and returns the lines of the replies. */
    const send = async (text: string): Promise<string> => {
      const bytes = Buffer.from(`${text.replaceAll("; ", "\r\n")}\r\n`);
      connection.receive(bytes, 0, bytes.length);
      await until(() => {
        host.settle();
        return connection.quiet || connection.closed;
      });
      return transport.sent().trim().replaceAll("\r\n", " ");
    };
    return Object.assign(send, { connection });
  };
  return { node, engine, disk, connect, resident: replicaOf(node).databases.resident };
}

const exec = "multi; incr n; exec; incr n";
const ran = "+OK +QUEUED *1 :1 :2";
const aborted = "+OK +QUEUED *-1 :1";
/** Marks every bucket of the deletion filter. */
const noise = "select 9; set other 1; flushdb";
const stream = "xadd k 1 f v; xgroup create k g 0";

const cases = [
  ["ping", noise, ran],
  ["ping", "set other 1; swapdb 0 1", ran],
  ["ping", "select 1; set k 1; del k", ran],
  [stream, "xreadgroup group g c streams k >; xack k g 1", ran],
  [stream, "xadd k 2 f v", aborted],
  [stream, "del k", aborted],
  [stream, "expire k 100000", aborted],
  ["ping", "set k 1; del k", aborted],
  ["ping", "flushall; rpush k 1; lpop k", aborted],
  ["ping", "set k 1; flushdb", aborted],
  ["set k 1", "swapdb 0 1; swapdb 0 1", aborted],
  ["select 1; set k 1", "swapdb 0 1; swapdb 0 1", aborted],
];

for (const isPending of [false, true])
  test.each(cases)(
    `watch: "%s", then "%s", pending: ${isPending}`,
    async (before, change, reply) => {
      const { connect, resident } = await open();
      const client = connect();
      await connect()(before);
      await client("watch k");
      const changed = connect()(change);
      if (!isPending) await changed;
      expect(await client(exec)).toBe(reply);
      expect(resident.watches).toBeNull();
    },
  );

test.each([1, 2])("watch: level %i runs and replays each repeated EXEC once", async (level) => {
  const { connect, disk } = await open(level);
  const clients = Array.from({ length: 10 }, connect);
  await Promise.all(clients.map((client, n) => client(`watch k${n % 5}`)));
  // Each transaction fails the conditions of all later ones in its entry.
  const replies = await Promise.all(
    clients.map((client, n) => client(`multi; incr n; set k${n % 5} 1; swapdb 8 9; exec`)),
  );
  expect(replies.map((reply) => reply.endsWith("*-1"))).toEqual(clients.map((_, n) => n >= 5));
  await Promise.all(clients.map((client) => client("watch missing")));
  await Promise.all(clients.map((client) => client(`multi; incr n; ${noise}; exec`)));
  const again = await open(level, disk.fork({ kind: "dropped" }));
  for (const client of [connect(), again.connect()]) expect(await client("get n")).toBe("$2 15");
});

test("watch: EXEC returns an error if the key's slot has been away", async () => {
  const { connect, engine } = await open();
  const client = connect();
  await client("watch k");
  await engine.slots.change([{ name: "owned", from: "", to: "0" }]);
  await engine.slots.change([{ name: "owned", from: "0", to: "0-16383" }]);
  expect(await client(exec)).toMatch(/-EXECABORT .*WATCH_INTERRUPTED.* :1$/);
});

test("watch: a repeated EXEC does not write to a slot that was given away", async () => {
  const { connect, engine, node } = await open();
  const client = connect();
  await client("watch k");
  void connect()(noise);
  const reply = client("multi; incr n; exec");
  await engine.slots.change([{ name: "owned", from: "", to: "7629" }]);
  expect(await reply).toContain("WATCH_INTERRUPTED");
  expect(await node.run("exists", "n")).toBe(":0\r\n");
});

test("watch: the work that flushes cause is limited, and ends in an error", async () => {
  const { connect } = await open();
  const client = connect();
  await client(`watch ${"k".repeat(60_000)}`);
  await connect()(`select 1; eval "for n = 1, 5000 do redis.call('flushdb') end" 0`);
  expect(await client(exec)).toContain("WATCH_INTERRUPTED");
});

test("watch: the node stops tracking however the watch ends", async () => {
  const { connect, resident } = await open();
  const client = connect();
  const ends = ["unwatch", "reset", "multi; discard", "multi; exec", "multi; x; exec", "exec x"];
  for (const end of ends) {
    await client(`watch k; ${end}`);
    expect(resident.watches, end).toBeNull();
  }
  await client("watch k");
  expect(resident.watches).not.toBeNull();
  client.connection.kill();
  expect(resident.watches).toBeNull();
});
