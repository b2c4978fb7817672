// Goal: code that only observes the apply loop cannot halt the node.
// Method: every callback of an observer and of a client throws, during each kind of request.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { Client, QueuedCommand } from "../replica/api/client-api.ts";
import { RespWriter } from "../resp/writer.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { commandNamed } from "../state/commands/table.ts";
import { openTestNode } from "./testing/harness.ts";

const bug = (): never => {
  throw new TypeError("a secret value");
};
const specOf = (name: string): CommandSpec => commandNamed(name) as CommandSpec;
const script = "redis.call('publish', 'c', 'm') return redis.call('flushdb')";

test("observers: an exception raises an alarm, and the writes are applied", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { engine } = node.node;
  const events = { keyEvent: bug, keysChanged: bug, scriptCalled: bug, scriptPublished: bug };
  engine.attach({ ...events, userChanged: bug, keyEventClasses: "g$l" });
  expect(await node.run("eval", script, "0")).toBe("+OK\r\n");
  expect(await node.run("set", "k", "v")).toBe("+OK\r\n");
  await engine.users.set("ann", ["on"]);
  expect(await node.run("get", "k")).toBe("$1\r\nv\r\n");
  expect(node.alarms.join()).toMatch(/^observer-failed: a bug: TypeError/);
  expect(node.alarms.join()).not.toContain("secret");
  await node.node.close();
});

test("observers: an exception of a client does not affect other clients", async () => {
  const node = await openTestNode(new MemoryDisk());
  const { engine } = node.node;
  engine.probe.timesAll = true;
  const reply = new RespWriter();
  const notices = { ran: bug, failed: bug, noted: bug, audited: bug, parked: bug, abandon: bug };
  const required = { reply, closed: false, hasDeferredReads: false, readReady: bug };
  const client: Client = { ...required, ...notices, completed: bug };
  const writes = [
    ["eval", script, "0"],
    ["flushall"],
    ["set", "k", "v"],
    ["incr", "k"],
    ["blpop", "list", "0"],
    ["rpush", "list", "a", "b"],
  ];
  for (const [name, ...words] of writes) engine.write(client, specOf(name), 0, Args.of(...words));
  const local: QueuedCommand = { spec: null, db: 0, args: Args.of(), local: bug };
  const incr = { spec: specOf("incr"), db: 0, args: Args.of("n"), local: null };
  engine.exec(client, [local, { ...incr, isNoted: true }, local], []);
  await until(async () => (await node.run("get", "n")) !== "$-1\r\n");
  expect(reply.take().toString()).toMatch(
    /\*3\r\n-ERR internal error\r\n:1\r\n-ERR internal error\r\n$/,
  );
  expect(await node.run("lpop", "list")).toBe("$1\r\nb\r\n");
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});
