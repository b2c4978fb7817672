// Goal: every error reply is counted, whether the server, the engine, the state machine or a full
// disk caused it. Every counter exists from the start.
// Method: a real node behind a server without sockets.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { noAudit } from "../../audit/event.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { commands } from "../../state/commands/table.ts";
import { families, metricsPage } from "../admin/metrics/page.ts";
import { commandMetrics } from "../redis/server/command-metrics.ts";
import { RedisServer } from "../redis/server/server.ts";
import { FakeTransport } from "../redis/testing/fake.ts";
import { SqsService } from "../sqs/service/service.ts";
import { nodeHost } from "./host.ts";

async function served() {
  const disk = new MemoryDisk();
  const { node } = await openTestNode(disk);
  const host = nodeHost(() => {});
  const redis = new RedisServer({ engine: node.engine, host, commands, settings: {} });
  const transport = new FakeTransport();
  const connection = redis.connect(transport);
  if (typeof connection === "string") throw new Error(connection);
  transport.connection = connection;
  return {
    disk,
    node,
    redis,
    /** Sends inline commands, and resolves with their replies, one per line. */
    async call(...lines: string[]): Promise<string> {
      const bytes = Buffer.from(lines.map((line) => `${line}\r\n`).join(""));
      connection.receive(bytes, 0, bytes.length);
      let text = "";
      await until(() => {
        text += transport.sent();
        return text.endsWith("\r\n") && connection.stats.inFlight === 0;
      });
      return text;
    },
    async close() {
      redis.close();
      await node.close();
    },
  };
}

test("statistics: errors of writes and of commands in transactions are counted", async () => {
  const { call, close } = await served();
  await call(
    "set k text",
    "incr k",
    "incr k",
    "set k v xx ex 0",
    "multi",
    "incr k",
    "get k",
    "exec",
  );
  const info = await call("info all");
  expect(info).toMatch(/cmdstat_incr:calls=3,.*rejected_calls=0,failed_calls=3\r/);
  expect(info).toMatch(/cmdstat_set:calls=2,.*rejected_calls=0,failed_calls=1\r/);
  expect(info).toMatch(/cmdstat_exec:calls=1,.*rejected_calls=0,failed_calls=0\r/);
  expect(info).toContain("errorstat_ERR:count=4\r");
  expect(info).toContain("total_error_replies:4\r");
  expect(info).toContain("aof_last_write_status:ok\r");
  await close();
});

test("statistics: writes that a full disk refuses are counted", async () => {
  const { call, close, disk, redis } = await served();
  disk.capacityBytes = 0;
  const value = "x".repeat(60_000);
  let reply = "";
  for (let n = 0; n < 200 && !reply.includes("DISK_FULL"); n++)
    reply = await call(`set k ${value}`);
  expect(reply).toContain("DISK_FULL");
  await call("multi", `set k ${value}`, "exec");
  const info = await call("info all");
  expect(info).toMatch(/cmdstat_set:.*,failed_calls=[1-9]/);
  expect(info).toMatch(/cmdstat_exec:.*,failed_calls=1\r/);
  expect(info).toMatch(/errorstat_ERR:count=[2-9]/);
  expect(info).toContain("aof_last_write_status:err\r");
  expect(info).toContain("rdb_last_bgsave_status:err\r");
  const set = commandMetrics(redis).commands.find(({ name }) => name === "set");
  expect(set?.failed).toBeGreaterThan(0);
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  await close();
});

test("statistics: every counter exists from the start", async () => {
  const { node, redis, close } = await served();
  const queues = new SqsService({
    engine: node.engine,
    host: nodeHost(() => {}),
    audit: noAudit,
    cluster: null,
  });
  const sqs = { ...queues.counters, connections: 0 };
  const { text } = await metricsPage(node, () => ({ ...commandMetrics(redis), sqs }))();
  const series = String(text)
    .split("\n")
    .filter((line) => !line.startsWith("#"));
  // Only a node with a backup has its counters.
  for (const { name, type } of families)
    if (type === "counter" && !name.startsWith("strongroom_backup_"))
      expect(
        series.some((line) => line.startsWith(name)),
        name,
      ).toBe(true);
  for (const known of [
    'strongroom_alarms_total{event="rotation-failed",severity="warning"} 0',
    'strongroom_alarm_codes_total{code="NODE_CLOCK_AHEAD"} 0',
    'strongroom_encryption_failures_total{code="STORE_RECORD_DAMAGED"} 0',
    'strongroom_commands_failed_total{command="set"} 0',
  ])
    expect(series).toContain(known);
  await close();
});

test("statistics: ACL LOG keeps only the beginning of a long user name", async () => {
  const { call, redis, close } = await served();
  await call(`auth ${"u".repeat(5000)} wrong`);
  await call("auth ada wrong");
  expect(redis.aclLog.entries.map(({ user }) => user)).toEqual(["ada", "u".repeat(1024)]);
  await close();
});

test("statistics: the code of a script's error cannot malform INFO", async () => {
  const { call, close } = await served();
  for (const code of ["ERR:", "ERR#", "ERR\\x1c", "ERR\\x85"])
    await call(`eval "return redis.error_reply(ARGV[1])" 0 "${code} text"`);
  expect(await call("info errorstats")).toContain("# Errorstats\r\nerrorstat_ERR_:count=4\r\n\r\n");
  await close();
});
