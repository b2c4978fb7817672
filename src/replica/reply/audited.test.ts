// Goal: a write that empties or swaps databases is recorded with its outcome, also in a
// transaction. A write that was refused is not recorded as successful.
// @module-tag virtual-time

import { expect, test } from "vitest";
import type { AuditEvent } from "../../audit/event.ts";
import {
  openTestNode,
  type TestNode,
  testClient,
  timedFlushes,
} from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed } from "../../state/commands/table.ts";
import type { QueuedCommand } from "../api/client-api.ts";
import type { WatchToken } from "../api/watch-api.ts";

interface Recorded {
  readonly reply: string;
  readonly records: readonly AuditEvent[];
}

/** Sends commands with `send`, and waits for `count` replies. */
async function recorded(
  count: number,
  send: (client: ReturnType<typeof testClient>) => void,
): Promise<Recorded> {
  const reply = new RespWriter();
  const records: AuditEvent[] = [];
  let settled = 0;
  const client = testClient(reply, () => void settled++);
  send(Object.assign(client, { audited: (record: AuditEvent) => void records.push(record) }));
  await until(() => settled === count);
  return { reply: reply.take().toString("latin1"), records };
}

function queued(...commands: string[][]): QueuedCommand[] {
  return commands.map(([name = "", ...values]) => {
    return { spec: commandNamed(name) ?? null, db: 2, args: Args.of(...values), local: null };
  });
}

const write = ({ node }: TestNode, ...commands: string[][]) =>
  recorded(commands.length, (client) => {
    for (const { spec, db, args } of queued(...commands))
      if (spec !== null) node.engine.write(client, spec, db, args);
  });

const exec = ({ node }: TestNode, watches: WatchToken[], ...commands: string[][]) =>
  recorded(1, (client) => node.engine.exec(client, queued(...commands), watches));

const flushdb = { event: "command", what: "flushdb", detail: { db: 2 } };

test("audited writes: each is recorded once with its outcome; other writes are not", async () => {
  const node = await openTestNode(new MemoryDisk());
  const sent = await write(
    node,
    ["set", "k", "v"],
    ["flushdb"],
    ["append", "k", "v"],
    ["swapdb", "0", "99"],
    ["flushall"],
  );
  expect(sent.reply).toBe("+OK\r\n+OK\r\n:1\r\n-ERR DB index is out of range\r\n+OK\r\n");
  const swapdb = { event: "command", what: "swapdb", code: "ERR" };
  expect(sent.records).toEqual([flushdb, swapdb, { event: "command", what: "flushall" }]);
  await node.node.close();
});

test("audited writes: recorded in transactions, unless a watched key has changed", async () => {
  const node = await openTestNode(new MemoryDisk());
  const done = await exec(node, [], ["get", "k"], ["flushdb"], ["set", "k", "v"]);
  expect(done.reply).toBe("*3\r\n$-1\r\n+OK\r\n+OK\r\n");
  expect(done.records).toEqual([flushdb]);
  const watched = node.node.engine.watch(2, Buffer.from("k"));
  await write(node, ["set", "k", "w"]);
  const undone = await exec(node, [watched], ["flushdb"]);
  expect(undone).toEqual({ reply: "*-1\r\n", records: [] });
  await node.node.close();
});

test("audited writes: a write refused by a full disk is recorded as failed", async () => {
  const disk = new MemoryDisk();
  // A flush could hit the failing disk before the log does.
  const node = await openTestNode(disk, { flushIntervalMs: 600_000 });
  await write(node, ["set", "k", "v"]);
  disk.fail("write", "EIO", 1000);
  const sent = await write(node, ["set", "k", "v"], ["flushdb"]);
  expect(sent.records).toEqual([{ ...flushdb, code: "DATA_OUTCOME_UNKNOWN" }]);
  const later = await exec(node, [], ["flushdb"], ["set", "k", "v"], ["flushdb"]);
  expect(later.records).toEqual(Array(2).fill({ ...flushdb, code: "LOG_WRITE_FAILED" }));
  disk.clearFaults();
  await node.node.close().catch(() => {});
});

test("audited: a halt, and rotations that the node starts by itself", async () => {
  const events: AuditEvent[] = [];
  const audit = { note: (event: AuditEvent) => void events.push(event) };
  const disk = new MemoryDisk();
  const node = await openTestNode(
    disk,
    { ...timedFlushes, rotateAfter: ["storage:1writes"] },
    { disk, audit },
  );
  await write(node, ["set", "k", "v"]);
  await until(() => events.length > 0);
  const detail = { keyId: expect.any(Number), purpose: "storage", reason: "writes" };
  expect(events[0]).toEqual({ event: "keys", what: "rotate", detail });
  disk.fail("write", "EIO", 1000);
  await write(node, ["set", "k", "v"]);
  await until(() => events.some(({ event }) => event === "node"));
  expect(events.find(({ event }) => event === "node")).toEqual({
    event: "node",
    what: "halt",
    // The flush of the rotation may reach the disk first.
    code: expect.stringMatching(/^(LOG|STORE)_WRITE_FAILED$/),
  });
  disk.clearFaults();
  await node.node.close().catch(() => {});
});
