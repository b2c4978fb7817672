// Goal: a corrupted record fails only the commands that need it, and the node keeps serving. If a
// log entry needs the record during startup, the node halts there, and an operator may skip the
// entry.
// Method: the test corrupts records on an in-memory disk while the node is stopped.
// @module-tag virtual-time
// @module-tag slow

import { expect, test, vi } from "vitest";
import type { Clock } from "../base/ports.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { Proposer } from "../replica/propose/proposer.ts";
import { corruptedDisk, rotStore } from "./testing/corruption.ts";
import { fresh, openTestNode, type TestNode } from "./testing/harness.ts";

/** Writes that need the old value of "bad". */
const asking: readonly (readonly [string, ...string[]])[] = [
  ["append", "bad", "y"],
  ["incr", "bad"],
  ["setrange", "bad", "1", "y"],
  ["setbit", "bad", "1", "1"],
  ["bitfield", "bad", "set", "u8", "0", "1"],
  ["bitop", "not", "other", "bad"],
  ["expire", "bad", "100"],
  ["persist", "bad"],
  ["getset", "bad", "y"],
  ["getdel", "bad"],
  ["getex", "bad", "persist"],
  ["setnx", "bad", "y"],
  ["msetnx", "other", "y", "bad", "y"],
  ["set", "bad", "y", "xx"],
  ["set", "bad", "y", "nx"],
  ["set", "bad", "y", "get"],
  ["set", "bad", "y", "keepttl"],
  ["rename", "bad", "other"],
  ["renamenx", "good", "bad"],
  ["copy", "bad", "other", "replace"],
  ["copy", "good", "bad"],
  ["move", "bad", "1"],
];

/** Commands that discard the old value of "bad", and their replies. */
const givingUp: readonly (readonly [readonly [string, ...string[]], string])[] = [
  [["set", "bad", "y"], "+OK\r\n"],
  [["set", "bad", "y", "ex", "100"], "+OK\r\n"],
  [["set", "bad", "y", "exat", "1"], "+OK\r\n"],
  [["setex", "bad", "100", "y"], "+OK\r\n"],
  [["mset", "bad", "y", "other", "y"], "+OK\r\n"],
  [["rename", "good", "bad"], "+OK\r\n"],
  [["copy", "good", "bad", "replace"], ":1\r\n"],
  [["bitop", "not", "bad", "good"], ":1\r\n"],
  [["bitop", "not", "bad", "none"], ":0\r\n"],
  [["del", "bad", "none"], ":1\r\n"],
  [["unlink", "good", "bad"], ":2\r\n"],
  [["flushall"], "+OK\r\n"],
];

const withGood = (node: TestNode): Promise<string> => node.run("set", "good", "g");

test("corrupted: only writes that need the record are refused", async () => {
  const disk = await corruptedDisk({}, withGood);
  const node = await openTestNode(disk);
  const before = node.node.status().appliedIndex;
  for (const [name, ...args] of asking)
    expect(await node.run(name, ...args), name).toMatch(
      /^-ERR \[NODE_RECORD_NEEDED\] .*segment at offset \d+\); .*SET.*\r\n$/,
    );
  expect(node.node.status()).toMatchObject({ state: "serving", appliedIndex: before });
  expect(await node.run("append", "good", "y")).toBe(":2\r\n");
  expect(await node.run("get", "other")).toBe("$-1\r\n");
  await node.node.close();
  const again = await openTestNode(disk);
  expect(again.node.status().state).toBe("serving");
  await again.node.close();
});

test("corrupted: a command that discards the value succeeds, also after a restart", {
  tags: "slow",
}, async () => {
  const whole = await corruptedDisk({}, withGood);
  for (const [[name, ...args], reply] of givingUp) {
    const disk = whole.fork({ kind: "kept" });
    const node = await openTestNode(disk);
    expect(await node.run(name, ...args), name).toBe(reply);
    const read = await node.run("get", "bad");
    expect(read, name).not.toContain("-ERR");
    await node.node.checkpoint();
    await node.node.engine.evictAll();
    expect(await node.run("get", "bad"), name).toBe(read);
    const size = await node.run("dbsize");
    await node.node.close();
    const again = await openTestNode(disk);
    expect([await again.run("get", "bad"), await again.run("dbsize")], name).toEqual([read, size]);
    await again.node.close();
  }
});

test("corrupted: a transaction is refused as a whole, before anything is proposed", async () => {
  const node = await openTestNode(await corruptedDisk({}, withGood));
  const before = node.node.status().appliedIndex;
  expect(await node.exec(["set", "good", "h"], ["append", "bad", "y"])).toMatch(
    /^-EXECABORT Transaction discarded because of: \[NODE_RECORD_NEEDED\] .*\r\n$/,
  );
  // The node cannot know the contents of a database before the SWAPDB in front is applied.
  expect(await node.exec(["swapdb", "0", "1"], ["append", "good", "y"])).toMatch(/^\*2/);
  expect(await node.exec(["append", "bad", "y"])).toMatch(/^\*1\r\n:1\r\n/);
  expect(await node.exec(["swapdb", "0", "1"], ["append", "bad", "y"])).toMatch(/^-EXECABORT/);
  expect(node.node.status()).toMatchObject({ state: "serving", appliedIndex: before + 2 });
  expect(await node.exec(["swapdb", "0", "1"], ["get", "good"])).toContain("$1\r\ng\r\n");
  // A transaction's reads report their errors one by one.
  expect(await node.exec(["set", "good", "h"], ["get", "bad"], ["get", "good"])).toMatch(
    /^\*3\r\n\+OK\r\n-ERR \[STORE_RECORD_DAMAGED\].*\r\n\$1\r\nh\r\n$/,
  );
  await node.node.close();
});

test("corrupted: a script that reads the record is refused, also without naming it", async () => {
  const node = await openTestNode(await corruptedDisk({}, withGood));
  const before = node.node.status().appliedIndex;
  const source = "redis.call('set', 'good', 'h') return redis.call('get', 'b' .. ARGV[1])";
  const needed = /^-ERR \[NODE_RECORD_NEEDED\]/;
  expect(await node.run("eval", source, "0", "ad")).toMatch(needed);
  expect(await node.run("eval", "return 1", "1", "bad")).toMatch(needed);
  expect(await node.run("eval", "return redis.call('keys', '*')", "0")).toMatch(needed);
  expect(node.node.status()).toMatchObject({ state: "serving", appliedIndex: before });
  expect(await node.run("get", "good")).toBe("$1\r\ng\r\n");
  expect(await node.run("eval_ro", source.slice(31), "0", "ad")).toMatch(/STORE_RECORD_DAMAGED/);
  expect(await node.run("eval", source, "0", " key")).toBe("$-1\r\n");
  await node.node.close();
});

test("corrupted: SWAPDB does not hide a corrupted record", async () => {
  const node = await openTestNode(await corruptedDisk({}, withGood));
  await node.run("swapdb", "0", "1");
  const sent = [node.run("swapdb", "0", "1"), node.run("append", "bad", "y")];
  const [swapped, appended] = await Promise.all(sent);
  expect(swapped).toBe("+OK\r\n");
  expect(appended).toContain("NODE_RECORD_NEEDED");
  expect(await node.run("append", "good", "y")).toBe(":2\r\n");
  await node.run("swapdb", "0", "1");
  expect(await node.run("append", "bad", "y")).toBe(":1\r\n");
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});

test("corrupted: a write is checked even while the proposer refuses writes", async () => {
  const writes = vi.spyOn(Proposer.prototype, "write");
  const node = await openTestNode(await corruptedDisk());
  await node.run("set", "k", "v");
  const proposer = writes.mock.contexts.at(-1) as Proposer;
  proposer.refuse(new Error("of a test"));
  const reply = node.run("append", "bad", "y");
  proposer.refuse(null);
  expect(await reply).toContain("NODE_RECORD_NEEDED");
  expect(await node.run("append", "k", "w")).toBe(":2\r\n");
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});

test("corrupted: WATCH of the key reports the error", async () => {
  const node = await openTestNode(await corruptedDisk());
  expect(() => node.node.engine.watch(0, Buffer.from("bad"))).toThrow(/STORE_RECORD_DAMAGED/);
  await node.node.close();
});

test("corrupted: a temporary read error does not halt the node", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("set", "k", "v");
  await first.node.close();
  const node = await openTestNode(disk);
  const open = disk.open.bind(disk);
  disk.open = () => {
    disk.open = open;
    throw Object.assign(new Error("of a test"), { code: "EMFILE" });
  };
  expect(await node.run("append", "k", "w")).toMatch(/^-ERR \[STORE_READ_FAILED\] .*try again/);
  expect(await node.run("append", "k", "w")).toBe(":2\r\n");
  await node.node.close();
});

/** Writes to collections with thousands of elements; n selects one of them. */
const pagedWrites: readonly ((n: number) => [string, ...string[]])[] = [
  (n) => ["hset", "h", `${n}`, "new"],
  (n) => ["hincrby", "h", `new ${n}`, "1"],
  (n) => ["hdel", "h", `${n}`],
  (n) => ["sadd", "s", `new ${n}`],
  (n) => ["srem", "s", `m${n}`],
  (n) => ["smove", "s", "other", `m${n + 1}`],
  (n) => ["zadd", "z", `${4000 - n}`, `${n}`],
  (n) => ["zincrby", "z", "500", `${n + 1}`],
  (n) => ["zrem", "z", `${n + 2}`],
  (n) => ["zremrangebyscore", "z", `${n + 3}`, `${n + 3}`],
  (n) => ["zpopmin", "z", `${1 + (n % 3)}`],
  (n) => ["lset", "l", `${n >> 3}`, "a longer value"],
  (n) => ["linsert", "l", "before", `${n}`, "x"],
  () => ["ltrim", "l", "1", "-2"],
  (n) => ["lpop", "l", `${1 + (n % 40)}`],
  (n) => ["rpush", "l", `${n}`],
  () => ["rpoplpush", "l", "l"],
];

test("corrupted: a page of a collection refuses only the writes that need it", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const numbers = Array.from({ length: 3000 }, (_, n) => `${n}`);
  const first = await openTestNode(disk);
  await first.run("hset", "h", ...numbers.flatMap((n) => [n, `${n}0`]));
  await first.run("sadd", "s", ...numbers.map((n) => `m${n}`));
  await first.run("zadd", "z", ...numbers.flatMap((n) => [n, n]));
  await first.run("rpush", "l", ...numbers);
  await first.node.close();
  rotStore(disk, 1100, 9);
  const node = await openTestNode(disk);
  let refused = 0;
  let accepted = 0;
  for (let n = 0; n < 2900; n += 29)
    for (const write of pagedWrites) {
      const [name, ...args] = write(n);
      const reply = await node.run(name, ...args);
      if (reply.includes("NODE_RECORD_NEEDED")) refused++;
      else accepted++;
      expect(reply, `${name} ${n}`).toMatch(/^([^-]|-ERR \[NODE_RECORD_NEEDED\])/);
    }
  expect(node.node.status().state).toBe("serving");
  expect(refused).toBeGreaterThan(50);
  expect(accepted).toBeGreaterThan(300);
  await node.node.close();
  const again = await openTestNode(disk);
  expect(again.node.status().state).toBe("serving");
  await again.node.close();
});

/** A clock that the test sets. */
class Moved implements Clock {
  ms = 1_700_000_000_000;
  nowMs = (): number => this.ms;
  monotonicMs = (): number => this.ms;
  sinceBootMs = (): number => this.ms;

  /** Waits one tick, because the node reads the clock once per tick of the event loop. */
  pass(ms: number): Promise<void> {
    this.ms += ms;
    return new Promise((turn) => setImmediate(turn));
  }
}

test("corrupted: DEL of a key that is about to expire is refused until it expires", async () => {
  const disk = new MemoryDisk();
  const clock = new Moved();
  const first = await openTestNode(disk, {}, clock);
  await first.run("set", "bad", "x".repeat(3000), "px", "100500");
  await first.node.close();
  rotStore(disk);
  const node = await openTestNode(disk, {}, clock);
  await clock.pass(60_000);
  expect(await node.run("del", "bad")).toContain("-ERR [NODE_RECORD_NEEDED]");
  await clock.pass(40_600);
  expect(await node.run("del", "bad")).toContain("-ERR [NODE_RECORD_NEEDED]");
  await clock.pass(400);
  expect(await node.run("del", "bad")).toBe(":0\r\n");
  expect(await node.run("append", "bad", "y")).toContain("-ERR [NODE_RECORD_NEEDED]");
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});

test("corrupted: an entry that needs the record halts the start, and can be skipped", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("set", "bad", "x".repeat(3000));
  await first.node.close();
  const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
  await node.run("set", "before", "1");
  await node.run("append", "bad", "y");
  const index = node.node.status().appliedIndex;
  await node.run("set", "behind", "1");
  const crashed = disk.fork({ kind: "kept" });
  await node.node.close();
  rotStore(crashed);
  const halted = await openTestNode(crashed);
  expect(halted.node.status()).toMatchObject({ state: "halted", appliedIndex: index - 1 });
  const { keys } = halted.node;
  expect(keys.keyring().haltReason).toMatch(
    new RegExp(`^entry ${index}: \\[STORE_RECORD_DAMAGED\\]`),
  );
  expect(await halted.run("get", "before")).toMatch(/^-ERR \[NODE_HALTED\]/);
  const mended = crashed.fork({ kind: "kept" });
  await keys.skip(fresh(), index, "the disk had rotted");
  await halted.node.close();
  const next = await openTestNode(crashed);
  expect(next.node.status().state).toBe("serving");
  expect(next.alarms).toContain(`entry-skipped: entry ${index}`);
  expect(await next.run("get", "before")).toBe("$1\r\n1\r\n");
  expect(await next.run("get", "behind")).toBe("$1\r\n1\r\n");
  expect(await next.run("get", "bad")).toContain("-ERR [STORE_RECORD_DAMAGED]");
  expect(await next.run("set", "bad", "new")).toBe("+OK\r\n");
  await next.node.close();
  // Flipping the same bits again restores the file. Then nothing is lost.
  rotStore(mended);
  const again = await openTestNode(mended);
  expect(await again.run("strlen", "bad")).toBe(":3001\r\n");
  await again.node.close();
});

test("corrupted: a plaintext segment without live keys does not stop a migration", async () => {
  const off = { encryption: "off" } as const;
  const disk = new MemoryDisk();
  // The first segment also holds the node's control records.
  for (const [key, length] of [
    ["first", 1],
    ["bad", 3000],
  ] as const) {
    const node = await openTestNode(disk, off);
    await node.run("set", key, "x".repeat(length));
    await node.node.close();
  }
  rotStore(disk);
  const node = await openTestNode(disk, off);
  const { keys } = node.node;
  await keys.bootstrap(fresh());
  await keys.enableStorage(fresh());
  await keys.startRewrite(fresh(), 0, 0);
  await until(() => keys.rewrite(0)?.state === "paused");
  await expect(keys.enableLog(fresh())).rejects.toThrow(/corrupted: .*0000000002\.segment/);
  expect(await node.run("del", "bad")).toBe(":1\r\n");
  await node.node.checkpoint();
  await node.node.close();
  const again = await openTestNode(disk, { encryption: "migrate" });
  await again.node.keys.startRewrite(fresh(), 0, 0);
  await until(() => again.node.keys.rewrite(0)?.state === "done");
  await again.node.keys.enableLog(fresh());
  expect(await again.run("get", "first")).toBe("$1\r\nx\r\n");
  expect(await again.run("dbsize")).toBe(":1\r\n");
  await again.node.close();
});

test("corrupted: pipelined removals from a list stop before a corrupted page", async () => {
  const disk = new MemoryDisk();
  const numbers = Array.from({ length: 3000 }, (_, n) => `number ${n}`);
  const first = await openTestNode(disk);
  await first.run("rpush", "l", ...numbers);
  await first.node.close();
  rotStore(disk, 1100, 3);
  const node = await openTestNode(disk);
  const popped = await Promise.all(numbers.slice(0, 500).map(() => node.run("lpop", "l")));
  expect(popped.at(-1)).toContain("NODE_RECORD_NEEDED");
  expect(node.node.status().state).toBe("serving");
  await node.node.close();
});

test("corrupted: a corrupted page is reported once, and a read gets only an error", async () => {
  const fields = Array.from({ length: 3000 }, (_, n) => [`f${n}`, "v"]).flat();
  const disk = await corruptedDisk({}, (node) =>
    node.run("hset", "hash", ...fields, "long", "x".repeat(4000)),
  );
  const node = await openTestNode(disk);
  const error = /-ERR \[STORE_RECORD_DAMAGED\][^\r]*\r\n/.source;
  expect(await node.run("hvals", "hash")).toMatch(new RegExp(`^${error}$`));
  const replies = await node.exec(["hgetall", "hash"], ["incr", "n"]);
  expect(replies).toMatch(new RegExp(`^\\*2\r\n${error}:1\r\n$`));
  expect(node.alarms.filter((text) => text.startsWith("record-damaged"))).toHaveLength(1);
  expect(node.node.engine.statistics.counters().corruptedRecords).toBe(1);
  await node.node.close();
});
