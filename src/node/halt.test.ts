// Goal: a node that cannot know which entries are durable stops serving and says so. Acknowledged
// writes are there after a restart.
// Method: a log write fails on an in-memory disk.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { openTestNode } from "./testing/harness.ts";

test("halt: a failed log write stops writes and reads until a restart", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  expect(await node.run("set", "kept", "1")).toBe("+OK\r\n");
  disk.fail("write", "EIO", 1, (path) => path.includes("/log/"));
  expect(await node.run("set", "lost", "1")).toContain("LOG_WRITE_FAILED");
  expect(node.node.status()).toMatchObject({ state: "halted" });
  expect(node.alarms.some((alarm) => alarm.startsWith("halted"))).toBe(true);
  expect(await node.run("set", "more", "1")).toMatch(/^-ERR \[/);
  expect(await node.run("get", "kept")).toMatch(/^-ERR \[NODE_HALTED\]/);
  await node.node.close().catch(() => {});
  const again = await openTestNode(disk.fork({ kind: "dropped" }));
  expect(await again.run("get", "kept")).toBe("$1\r\n1\r\n");
  expect(await again.run("get", "lost")).toBe("$-1\r\n");
  await again.node.close();
});

test("rotate: all data leaves the old storage key, also without new writes", async () => {
  const node = await openTestNode(new MemoryDisk());
  for (let n = 0; n < 40; n++) await node.run("set", `still:${n}`, "v".repeat(500));
  await node.node.checkpoint();
  const { keyId } = await node.node.rotate("storage");
  await node.node.checkpoint();
  const old = (): number | undefined => node.node.status().keys.find(({ id }) => id === 1)?.bytes;
  await until(() => old() === 0);
  expect(node.node.status().active.storage).toBe(keyId);
  expect(await node.run("strlen", "still:7")).toBe(":500\r\n");
  await node.node.close();
});
