// Goal: pages of collections take part in everything that happens to records: verification, the
// rewrite and the retirement of a key, compaction, expiry and eviction.
// Method: a node on a disk in memory holds all types of collections.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { Maintenance } from "../replica/maintenance.ts";
import { fresh, openTestNode, type TestNode } from "./testing/harness.ts";
import { contents, hset, rpush, sadd, texts, zadd } from "./testing/large-collections.ts";
import { corruptPages, countPages, databasesOf, reclaimAll } from "./testing/page-audit.ts";

const old = 1;

async function fill(node: TestNode): Promise<void> {
  for (const command of [hset("h"), sadd("s"), rpush("l"), zadd("z")]) {
    await node.run(...(command as [string]));
    await node.node.checkpoint();
  }
}

async function rewrite(node: TestNode): Promise<void> {
  await node.node.rotate("storage");
  await node.node.keys.startRewrite(fresh(), old, 0);
  await until(() => node.node.keys.rewrite(old)?.state === "done");
}

async function verify(node: TestNode): Promise<{ records: number; clean: boolean }> {
  let last = { records: 0, clean: false };
  for await (const progress of node.node.verify(0)) last = progress;
  return last;
}

test("pages: after a rewrite, a key can be retired and all collections are complete", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await fill(node);
  const before = contents(node);
  const { pages } = countPages(node.node);
  expect(pages).toBeGreaterThan(20);
  await rewrite(node);
  await node.node.keys.retire(fresh(), old);
  const check = async (one: TestNode): Promise<void> => {
    await one.node.engine.evictAll();
    expect(countPages(one.node)).toEqual({ collections: 4, pages, missing: 0, leaked: 0 });
    expect(contents(one)).toBe(before);
    const { records, clean } = await verify(one);
    expect(clean).toBe(true);
    expect(records).toBeGreaterThanOrEqual(pages + 4);
  };
  await check(node);
  await node.node.close();
  for (const [path, data] of disk.contents())
    if (path.endsWith(".segment")) expect(data.readUInt32BE(34), path).not.toBe(old);
  const again = await openTestNode(disk);
  await check(again);
  await again.node.close();
});

test("pages: verification finds a corrupted page", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk);
  await node.run(...(hset("h") as [string]));
  await node.node.close();
  const again = await openTestNode(disk);
  const [path, data] = [...disk.contents()].find(([name]) => name.endsWith(".segment")) as [
    string,
    Buffer,
  ];
  disk.rot(path, data.length >> 1);
  expect((await verify(again)).clean).toBe(false);
  await again.node.close();
});

const one = texts[5];
const other = texts[150];
const refused = [
  ["hset", "h", one, "v"],
  ["hdel", "h", one, other],
  ["hincrby", "h", one, "1"],
  ["sadd", "s", one],
  ["srem", "s", one, other],
  ["smove", "s", "other", one],
  ["zadd", "z", "5", one],
  ["zincrby", "z", "5", one],
  ["zrem", "z", one],
  ["zpopmin", "z", "150"],
  ["zpopmax", "z"],
  ["rpush", "l", "v"],
  ["lpop", "l", "150"],
  ["lset", "l", "-50", "v"],
  ["lmove", "l", "l", "left", "right"],
  ["copy", "h", "other"],
  ["move", "l", "1"],
  ["zunionstore", "other", "1", "z"],
  ["zrangestore", "other", "z", "0", "-1"],
  ["georadius", "z", "1", "1", "1", "m", "store", "other"],
  ["sunionstore", "other", "s"],
];

test("pages: a write that needs a corrupted page is refused, and the node serves", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { segmentBytes: 16 << 20 });
  await fill(node);
  await node.node.engine.evictAll();
  corruptPages(node.node, disk);
  for (const command of refused)
    expect(await node.run(...(command as [string])), command.join(" ")).toContain(
      "[NODE_RECORD_NEEDED]",
    );
  expect(await node.run("rename", "s", "renamed")).toBe("+OK\r\n");
  expect(await node.run("del", "h")).toBe(":1\r\n");
  expect(await node.run("set", "l", "v")).toBe("+OK\r\n");
  await node.node.checkpoint();
  expect(node.node.status().state).toBe("serving");
  await until(() => node.alarms.some((alarm) => alarm.startsWith("pages-lost")));
  await node.node.close();
});

test("pages: a corrupted page refuses a write to a key that has just been renamed", async () => {
  const disk = new MemoryDisk();
  const node = await openTestNode(disk, { segmentBytes: 16 << 20 });
  await fill(node);
  await node.node.engine.evictAll();
  corruptPages(node.node, disk);
  const needed = expect.stringContaining("[NODE_RECORD_NEEDED]");
  expect(await node.exec(["rename", "s", "t"], ["sadd", "t", one])).toEqual(needed);
  const script = "redis.call('rename', 's', 't') return redis.call('sadd', 't', ARGV[1])";
  expect(await node.run("eval", script, "0", one)).toEqual(needed);
  expect(await node.run("sadd", "t", one)).toBe(":1\r\n");
  const replies = await Promise.all([
    node.run("rename", "s", "t"),
    node.run("rename", "t", "u"),
    node.run("sadd", "u", one),
    node.run("sadd", "s", one),
  ]);
  expect(replies).toEqual(["+OK\r\n", "+OK\r\n", needed, needed]);
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});

test("pages: compaction keeps an expired collection until its pages are deleted", async () => {
  const node = await openTestNode(new MemoryDisk());
  const resumeExpiry = node.node.engine.attach({ pausesExpiry: true });
  await fill(node);
  for (const key of ["h", "s", "l"]) await node.run("pexpire", key, "1");
  await node.node.engine.evictAll();
  await pause(5);
  // The time of the next commit is behind the expiry.
  await node.run("set", "k", "v");
  await node.node.checkpoint();
  // The keys stay, as if they had expired just after the rotation.
  vi.spyOn(Maintenance.prototype, "deleteExpired").mockResolvedValueOnce(true);
  await rewrite(node);
  expect(countPages(node.node)).toMatchObject({ collections: 4, missing: 0, leaked: 0 });
  // One key expires when a command replaces it, the others in the background.
  await node.run("set", "h", "v");
  await node.node.engine.evictAll();
  resumeExpiry();
  await until(() => databasesOf(node.node).directory.count(0) === 3);
  await reclaimAll(node.node);
  expect(countPages(node.node)).toMatchObject({ collections: 1, missing: 0, leaked: 0 });
  expect(await node.run("zcard", "z")).toBe(`:${texts.length}\r\n`);
  await node.node.close();
});

test("pages: a collection larger than memory stays within the limit of the cache", {
  tags: "slow",
}, async () => {
  const cacheBytes = 4 << 20;
  const node = await openTestNode(new MemoryDisk(), { cacheBytes, flushBytes: 256 << 10 });
  const { resident } = databasesOf(node.node);
  const value = "v".repeat(400);
  let most = 0;
  const fields = 12_000;
  for (let from = 0; from < fields; from += 50) {
    const pairs = Array.from({ length: 50 }, (_, n) => [`field ${from + n}`, value]).flat();
    expect(await node.run("hset", "h", ...pairs)).toBe(":50\r\n");
    most = Math.max(most, resident.bytes);
  }
  for (let n = 0; n < fields; n += 17) {
    expect(await node.run("hstrlen", "h", `field ${n}`)).toBe(`:${value.length}\r\n`);
    most = Math.max(most, resident.bytes);
  }
  expect(await node.run("hlen", "h")).toBe(`:${fields}\r\n`);
  expect(most).toBeLessThan(cacheBytes);
  await node.node.close();
});
