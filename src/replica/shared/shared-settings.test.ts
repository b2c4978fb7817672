// Goal: the thresholds of the compact encodings are part of the replicated state. They survive a
// restart, from the log and from the store, and later writes obey them.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";

const name = "hash-max-listpack-entries";

async function encodingOf(node: TestNode, key: string): Promise<string> {
  await node.run("hset", key, "a", "1", "b", "2", "c", "3");
  return node.run("object", "encoding", key);
}

test("shared settings: a change is applied, and survives a crash and a restart", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
  const { sharedSettings } = node.node.engine;
  expect(await encodingOf(node, "before")).toContain("listpack");
  await sharedSettings.set(new Map([[name, "2"]]));
  expect(sharedSettings.get(name)).toBe("2");
  expect(await encodingOf(node, "after")).toContain("hashtable");
  const index = node.node.status().appliedIndex;
  await sharedSettings.set(new Map([[name, "2"]]));
  expect(node.node.status().appliedIndex).toBe(index);
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  for (const copy of [crashed, disk, disk]) {
    const again = await openTestNode(copy);
    expect(again.node.engine.sharedSettings.get(name)).toBe("2");
    expect(await encodingOf(again, `later ${again.node.status().appliedIndex}`)).toContain("table");
    await again.node.close();
  }
});

test("shared settings: values beyond a page's capacity convert large collections", {
  tags: "slow",
}, async () => {
  const node = await openTestNode(new MemoryDisk());
  const most = String(2n ** 63n - 1n);
  const { sharedSettings } = node.node.engine;
  await sharedSettings.set(new Map(sharedSettings.names.map((each) => [each, most])));
  const long = "x".repeat(32_759);
  expect(await node.run("hset", "h", long, long)).toBe(":1\r\n");
  expect(await node.run("zadd", "z", "1", long)).toBe(":1\r\n");
  for (const key of ["h", "z"])
    expect(await node.run("object", "encoding", key)).toContain("listpack");
  expect(await node.run("hset", "h", "f", `${long}x`)).toBe(":1\r\n");
  expect(await node.run("zadd", "z", "1", `${long}x`)).toBe(":1\r\n");
  for (let n = 0; n < 40; n++) {
    await node.run("hset", "h2", `${n}`, long);
    await node.run("zadd", "z2", `${n}`, `${n}${long.slice(9)}`);
  }
  const encodings = ["h", "z", "h2", "z2"].map((key) => node.run("object", "encoding", key));
  expect(String(await Promise.all(encodings))).not.toContain("listpack");
  expect(await node.run("hstrlen", "h2", "39")).toBe(`:${long.length}\r\n`);
  await node.node.close();
});
