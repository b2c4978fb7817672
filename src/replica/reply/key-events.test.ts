// Goal: each expired key is reported once, when a write finds it or when the node deletes it.
// Events never make a command fail, and a restart repeats none.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { corruptedDisk } from "../../node/testing/corruption.ts";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause, until } from "../../platform/testing/wait.ts";

function observe({ node }: TestNode, classes: string): string[] {
  const events: string[] = [];
  node.engine.attach({
    keyEventClasses: classes,
    keyEvent: (db, event, key) => events.push(`${db} ${event} ${key}`),
  });
  return events;
}

test("key events: a write reports an expired key, and its deletion does not", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  const resumeExpiry = node.node.engine.attach({ pausesExpiry: true });
  const events = observe(node, "$gxn");
  for (const key of ["a", "b", "c"]) await node.run("set", key, "v", "px", "1");
  await pause(10);
  events.length = 0;
  expect(await node.run("del", "a")).toBe(":0\r\n");
  expect(await node.run("setnx", "b", "w")).toBe(":1\r\n");
  expect(await node.run("get", "c")).toBe("$-1\r\n");
  expect(events.splice(0)).toEqual(["0 expired a", "0 expired b", "0 new b", "0 set b"]);
  resumeExpiry();
  await until(() => events.length > 0);
  await until(() => node.node.engine.statistics.counters().expiredKeys === 2);
  expect(events).toEqual(["0 expired c"]);
  await node.node.close();
  const again = await openTestNode(disk);
  const later = observe(again, "$gxn");
  await again.run("get", "b");
  expect(later).toEqual([]);
  await again.node.close();
});

test("key events: the internal database has none, and cannot halt the node", async () => {
  const node = await openTestNode(new MemoryDisk());
  await node.run("set", "a", "1");
  await node.node.engine.evictAll();
  const events = observe(node, "$gxn");
  // TIME notes its last result in the internal database.
  expect(await node.run("eval", "return #redis.call('time')", "0")).toBe(":2\r\n");
  expect([events, node.alarms]).toEqual([[], []]);
  await node.node.close();
});

test("key events: SET replaces a corrupted record, which counts as existing", async () => {
  const node = await openTestNode(await corruptedDisk());
  const events = observe(node, "$xn");
  expect(await node.run("set", "bad", "y")).toBe("+OK\r\n");
  expect(events).toEqual(["0 set bad"]);
  await node.node.close();
});

test("key events: every change of a key is delivered after its command", async () => {
  const node = await openTestNode(new MemoryDisk());
  const changes: string[] = [];
  const { engine } = node.node;
  const fields = Array.from({ length: 2000 }, (_, n) => [`f${n}`, "v".repeat(20)]).flat();
  await node.run("hset", "large", ...fields);
  const detach = engine.attach({
    keysChanged: (keys, by) =>
      changes.push(
        `${keys === null ? "all" : [...keys].join(" ")}${by === null ? " by the node" : ""}`,
      ),
  });
  const lines = `set a 1;append a 2;hset large f7 w;hdel large f8;hincrby large n 1;rename a b
copy b c;expire b 100;persist b;lpush l x y;lmove l m left left;del c none;xadd s 1-1 f v;pfadd h x
get b;setrange b 0 x;set b x px 1`;
  for (const line of lines.split(/[;\n]/)) {
    await node.run(...(line.split(" ") as [string]));
    const [name = "", ...args] = line.split(" ");
    const found = changes.splice(0).flatMap((keys) => keys.split(" "));
    if (name === "get") expect(found).toEqual([]);
    else expect(found, line).toContain(args[0] === "c" ? "c" : name === "copy" ? "c" : args[0]);
  }
  await until(() => changes.includes("b by the node"));
  changes.length = 0;
  await node.run("swapdb", "0", "1");
  await node.run("flushdb");
  expect(changes).toEqual(["all", "all"]);
  detach();
  await node.run("set", "a", "1");
  expect(changes).toHaveLength(2);
  await node.node.close();
});

test("key events: each command reports the change of a long key", async () => {
  const node = await openTestNode(new MemoryDisk());
  const key = "k".repeat(1000);
  const changed: string[] = [];
  node.node.engine.attach({ keysChanged: (keys) => changed.push(...(keys ?? [])) });
  await node.run("rpush", key, "a", "b");
  await node.run("rpush", key, "c", "d");
  await node.run("pexpire", key, "1");
  await until(() => changed.length === 4);
  expect(changed).toEqual(Array(4).fill(key));
  await node.node.close();
});
