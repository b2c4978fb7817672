// Goal: a blocked client always gets a reply, also after a halt and at the end of the process. A
// client that is gone gets no element, also after a restart.
// Method: whole nodes on an in-memory disk.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";

const blocked = ({ node }: TestNode): number => node.engine.blocked.count;

test("blocking: a halt answers blocked clients", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  const waiting = node.run("blpop", "q", "0");
  await until(() => blocked(node) === 1);
  disk.fail("write", "EIO", 1, (path) => path.includes("/log/"));
  expect(await node.run("set", "k", "v")).toContain("LOG_WRITE_FAILED");
  expect(await waiting).toMatch(/^-ERR \[/);
  await node.node.close().catch(() => {});
});

test("blocking: the clients of an earlier process get nothing", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  const waiting = node.run("blmove", "one", "two", "LEFT", "LEFT", "0");
  await until(() => blocked(node) === 1);
  await node.node.close();
  expect(await waiting).toContain("NODE_STOPPING");
  const again = await openTestNode(disk);
  const next = again.run("blpop", "one", "0");
  expect(await again.run("rpush", "one", "a", "b")).toBe(":2\r\n");
  expect(await next).toBe("*2\r\n$3\r\none\r\n$1\r\na\r\n");
  expect(await again.run("exists", "two")).toBe(":0\r\n");
  expect(await again.run("llen", "one")).toBe(":1\r\n");
  await again.node.close();
});

test("blocking: clients stay blocked when the log key changes", async () => {
  const node = await openTestNode(new MemoryDisk());
  const waiting = node.run("bzpopmin", "z", "0");
  await until(() => blocked(node) === 1);
  await node.node.rotate("log");
  await node.run("zadd", "z", "1", "m");
  expect(await waiting).toBe("*3\r\n$1\r\nz\r\n$1\r\nm\r\n$1\r\n1\r\n");
  await node.node.close();
});

test("blocking: 10,000 clients wait without log entries, and are served in order", {
  tags: "slow",
}, async () => {
  const count = 10_000;
  const node = await openTestNode(new MemoryDisk());
  const served: number[] = [];
  const all = Array.from({ length: count }, (_, n) =>
    node.run("blpop", "q", "100").then(() => served.push(n)),
  );
  await until(() => blocked(node) === count);
  const { appliedIndex } = node.node.status();
  await pause(100);
  expect(node.node.status().appliedIndex).toBe(appliedIndex);
  const elements = all.map((_, n) => `${n}`);
  await node.run("rpush", "q", ...elements);
  await Promise.all(all);
  expect(served).toEqual([...served.keys()]);
  expect(blocked(node)).toBe(0);
  await node.node.close();
});
