// @module-tag virtual-time
import { afterEach, expect, test, vi } from "vitest";
import type { Clock } from "../base/ports.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { WatchToken } from "../replica/api/watch-api.ts";
import { Maintenance } from "../replica/maintenance.ts";
import { RespWriter } from "../resp/writer.ts";
import { Args } from "../state/commands/args.ts";
import { commandNamed } from "../state/commands/table.ts";
import { openTestNode, type TestNode, testClient } from "./testing/harness.ts";

const nodes: TestNode[] = [];
afterEach(async () => {
  for (const { node } of nodes.splice(0)) await node.close();
});

/** Flushes only on request. */
const calm = { flushBytes: 1 << 20, flushIntervalMs: 1e9 };

/** The time of a node also follows the monotonic clock, so keys need lives that outlast a test. */
class HandClock implements Clock {
  ms = 1_700_000_000_000;
  nowMs = (): number => this.ms;
  monotonicMs = (): number => performance.now();
  sinceBootMs = (): number => this.ms - 1_600_000_000_000;
}

async function open(disk: MemoryDisk, clock: Clock): Promise<TestNode> {
  const node = await openTestNode(disk, calm, clock);
  nodes.push(node);
  return node;
}

/** Runs MULTI, SET `key` mine, EXEC with the watched key. */
function setIf({ node }: TestNode, key: string, token: WatchToken): Promise<string> {
  const reply = new RespWriter();
  const args = Args.of(key, "mine");
  const queued = { spec: commandNamed("set") ?? null, db: 0, args, local: null };
  return new Promise((resolve) => {
    const client = testClient(reply, () => resolve(reply.take().toString("latin1")));
    node.engine.exec(client, [queued], [token]);
  });
}

test("watch: removing an already expired key is no change, also in a replay", async () => {
  const disk = new MemoryDisk();
  const clock = new HandClock();
  const node = await open(disk, clock);
  const { engine } = node.node;
  const resumeExpiry = engine.attach({ pausesExpiry: true });
  await node.run("set", "lock", "holder", "px", "1000000");
  await node.node.checkpoint();
  clock.ms += 2_000_000;
  await node.run("set", "other", "1");
  await node.node.checkpoint();
  // The compactor drops the expired key, but the key is still in memory.
  vi.spyOn(Maintenance.prototype, "deleteExpired").mockResolvedValueOnce(true);
  await node.node.rotate("storage");
  await node.node.checkpoint();
  await until(() => node.node.status().keys.find(({ id }) => id === 1)?.bytes === 0);
  const token = engine.watch(0, Buffer.from("lock"));
  resumeExpiry();
  await until(() => engine.statistics.counters().expiredKeys === 1);
  expect(await setIf(node, "lock", token)).toBe("*1\r\n+OK\r\n");
  const again = await open(disk.fork({ kind: "dropped" }), clock);
  expect(await node.run("get", "lock")).toBe("$4\r\nmine\r\n");
  expect(await again.run("get", "lock")).toBe("$4\r\nmine\r\n");
});

test.each([
  "set lock other px 5000000",
  "psetex lock 5000000 other",
  "copy model lock",
  "rename model lock",
])("watch: an absent key that %s created and that then expired aborts EXEC", async (command) => {
  const clock = new HandClock();
  const node = await open(new MemoryDisk(), clock);
  const { engine } = node.node;
  engine.attach({ pausesExpiry: true });
  await node.run("set", "model", "1", "px", "5000000");
  const token = engine.watch(0, Buffer.from("lock"));
  const [name = "", ...args] = command.split(" ");
  await node.run(name, ...args);
  clock.ms += 6_000_000;
  expect(await setIf(node, "lock", token)).toBe("*-1\r\n");
});

test("watch: an absent key that was created, got an expiry and expired aborts EXEC", async () => {
  const clock = new HandClock();
  const node = await open(new MemoryDisk(), clock);
  const { engine } = node.node;
  engine.attach({ pausesExpiry: true });
  const token = engine.watch(0, Buffer.from("lock"));
  await node.run("set", "lock", "1");
  await node.run("pexpire", "lock", "5000000");
  clock.ms += 6_000_000;
  expect(await setIf(node, "lock", token)).toBe("*-1\r\n");
});

test("watch: an untouched absent key lets the transaction run", async () => {
  const clock = new HandClock();
  const node = await open(new MemoryDisk(), clock);
  await node.run("set", "x", "1", "px", "5000000");
  const token = node.node.engine.watch(0, Buffer.from("lock"));
  await node.run("set", "y", "1");
  expect(await setIf(node, "lock", token)).toBe("*1\r\n+OK\r\n");
});
