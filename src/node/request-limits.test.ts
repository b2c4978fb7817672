// Goal: on a node with little memory, no script, sparse string or reply takes more than its limit,
// and a replay ends alike on a node with more. Reads end at their time limit, and writes never do.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, expect, test } from "vitest";
import { thisBuild } from "../base/feature-level.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { call } from "../replica/api/call.ts";
import { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import { mget } from "../state/commands/strings/mget.ts";
import { fresh, openTestNode, type TestNode } from "./testing/harness.ts";

const roomy = { flushBytes: 64 << 20, flushIntervalMs: 60_000, logFileBytes: 8 << 20 };
const endless = "while true do end";

let node: TestNode;
afterEach(() => node.node.close());

const script = (source: string): Promise<string> => node.run("eval", source, "0");

test("memory: the limits of a script are those of the node that has logged it", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  node = await openTestNode(disk, roomy);
  expect(await script("redis.call('setrange', 'k', 2^29 - 2, 'x')")).toContain("STRING_TOO_LONG");
  const heap = "local t = {} for n = 1, 100 do t[n] = ('x'):rep(1e3):rep(1e3) .. n";
  expect(await script(`${heap} redis.call('incr', 'n') end`)).toContain("SCRIPT_TOO_LARGE");
  const count = await node.run("get", "n");
  const copy = disk.fork({ kind: "kept" });
  await node.node.close();
  node = await openTestNode(copy, { ...roomy, valueBytesMax: 512 << 20 });
  expect(await node.run("exists", "k")).toBe(":0\r\n");
  expect(await node.run("get", "n")).toBe(count);
});

test("memory: copies and replies that are too large end with an error", {
  tags: "slow",
}, async () => {
  node = await openTestNode(new MemoryDisk(), roomy);
  await node.run("setrange", "k", "40000000", "x");
  await node.run("setrange", "short", "5000", "x");
  for (const [name, ...args] of [
    ["lcs", "short", "short"],
    ["lcs", "k", "none"],
    ["dump", "k"],
    ["bitop", "one", "to", "k", "k"],
  ])
    expect(await node.run(name, ...args), name).toMatch(/^-ERR \[REQUEST_TOO_LARGE\]/);
  expect(await script("redis.call('mget', 'k', 'k')")).toContain("SCRIPT_TOO_LARGE");
  const messages =
    "local m = ('x'):rep(1e3):rep(1e3) for n = 1, 70 do redis.call('publish', 'c', m) end";
  expect(await script(messages)).toContain("CHANGES_TOO_MUCH");
  const reply = await call(node.node.engine, mget as CommandSpec, 0, Args.of("k", "k"));
  expect(String(reply)).toContain("REPLY_TOO_LARGE");
});

test("time: reads end at the limit, and logged scripts do not", { tags: "real-time" }, async () => {
  node = await openTestNode(new MemoryDisk(), { ...roomy, busyReplyThreshold: 10 });
  await node.run("set", "a".repeat(100_000), "v");
  const pattern = `*${"a".repeat(50_000)}b`;
  const library = `#!lua name=l
    redis.register_function{function_name='f', flags={'no-writes'},
      callback=function() ${endless} end}`;
  await node.run("function", "load", library);
  for (const [name, ...args] of [
    ["keys", pattern],
    ["eval_ro", endless, "0"],
    ["eval_ro", `while true do pcall(function() ${endless} end) end`, "0"],
    ["eval_ro", "while true do redis.pcall('keys', ARGV[1]) end", "0", pattern],
    ["fcall_ro", "f", "0"],
  ])
    expect(await node.run(name, ...args), name).toMatch(/^-ERR \[READ_TIMED_OUT\]/);
  expect(await script("for n = 1, 2e7 do end return 1")).toBe(":1\r\n");
  expect(node.node.engine.settings.set("busy-reply-threshold", "0")).toBeNull();
  expect(await node.run("eval_ro", "for n = 1, 2e7 do end return 1", "0")).toBe(":1\r\n");
});

test("time: a transaction has one limit, and a short read needs no clock", async () => {
  let looks = 0;
  const monotonicMs = (): number => ++looks;
  const clock = { nowMs: () => Date.now(), monotonicMs, sinceBootMs: () => performance.now() };
  node = await openTestNode(new MemoryDisk(), { ...roomy, busyReplyThreshold: 100 }, clock);
  const read = ["eval_ro", "for n = 1, 2e6 do end return 1", "0"];
  expect(await node.exec(read)).toBe("*1\r\n:1\r\n");
  for (const write of [[], [["incr", "n"]]]) {
    const reply = await node.exec(...write, ...Array(30).fill(read), ["exists", "none"]);
    expect(reply).toMatch(/READ_TIMED_OUT.*\r\n:0\r\n$/);
  }
  const before = looks;
  await Promise.all(Array.from({ length: 1000 }, () => node.run("strlen", "none")));
  expect(looks - before).toBeLessThan(50);
});

test("memory: below 512 MiB, the limits shrink at level 6, and a replay ends alike", async () => {
  const disk = new MemoryDisk();
  const options = { ...roomy, valueBytesMax: 2 << 20 };
  const small = { memoryBytes: 192 << 20, build: { ...thisBuild, initialLevel: 5 } };
  node = await openTestNode(disk, options, small);
  expect(await node.run("setrange", "k", "12000000", "x")).toBe(":12000001\r\n");
  await node.node.keys.raiseLevel(fresh(), 6);
  const refusal = /STRING_TOO_LONG.*the limit is 8 MiB, .* at least 216 MiB/;
  expect(await node.run("setrange", "k", "12000001", "x")).toMatch(refusal);
  expect(await script("redis.call('append', 'k', 'x')")).toMatch(refusal);
  expect(await node.run("setrange", "k", "12000000", "y")).toBe(":12000001\r\n");
  expect(await node.run("setbit", "k", "96000007", "0")).toBe(":1\r\n");
  expect(await node.run("setbit", "k", "96000008", "0")).toMatch(refusal);
  expect(await node.run("setrange", "fits", `${(8 << 20) - 1}`, "x")).toBe(`:${8 << 20}\r\n`);
  const copy = disk.fork({ kind: "kept" });
  await node.node.close();
  node = await openTestNode(copy, options, { memoryBytes: 512 << 20 });
  expect(await node.run("strlen", "k")).toBe(":12000001\r\n");
  expect(await node.run("append", "k", "x")).toBe(":12000002\r\n");
  await node.node.close();
  node = await openTestNode(copy, options, small);
  expect(await node.run("bitfield", "k", "get", "u8", "0", "set", "u8", "#12000001", "0")).toBe(
    "*2\r\n:0\r\n:120\r\n",
  );
  expect(await node.run("setrange", "k", "12000001", "xx")).toContain("STRING_TOO_LONG");
});

test("memory: a library that is too large fails alike, whether or not it is cached", async () => {
  const library = (doublings: number): string =>
    `#!lua name=l${doublings}\nlocal s = 'x' for n = 1, ${doublings} do s = s .. s end ` +
    `redis.register_function('f${doublings}', function() return #s end)`;
  const options = { ...roomy, valueBytesMax: 2 << 20 };
  const small = { memoryBytes: 192 << 20, build: { ...thisBuild, initialLevel: 5 } };
  const disk = new MemoryDisk();
  node = await openTestNode(disk, options, small);
  await node.run("function", "load", library(22));
  expect(await node.run("fcall", "f22", "0")).toBe(`:${2 ** 22}\r\n`);
  await node.node.keys.raiseLevel(fresh(), 6);
  const cached = await node.run("fcall", "f22", "0");
  expect(cached).toContain("the limit for loading is 4 MiB");
  await node.node.close();
  node = await openTestNode(disk, options, small);
  expect(await node.run("fcall", "f22", "0")).toBe(cached);
  await node.run("function", "load", library(19));
  expect(await node.run("fcall", "f19", "0")).toBe(`:${2 ** 19}\r\n`);
  expect(await node.run("function", "list")).toMatch(/^-ERR \[SCRIPT_TOO_LARGE\] .*'l22'/);
  expect(await node.run("function", "list", "libraryname", "l1*")).toContain("f19");
  expect(await node.run("function", "dump")).toContain("name=l22");
});
