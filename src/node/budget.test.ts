// Goal: a request succeeds whole or is refused whole, also a read, and large ordinary work is not
// refused. The prices of a script do not depend on the node.
// Method: a node with a small budget. The limits of changes are their real ones.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import { openTestNode, type TestNode } from "./testing/harness.ts";

const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => String(n));
const repeated = (count: number, line: string): string[][] => Array(count).fill(line.split(" "));
/** Changes 2,000 chunks of a string. */
const farBits = (key: string): string[] => [
  ...["bitfield", key],
  ...numbers(2000).flatMap((n) => ["set", "u1", `${+n * 2 ** 18}`, "1"]),
];
const roomy = { flushBytes: 4 << 20, segmentBytes: 8 << 20, logFileBytes: 8 << 20 };

let node: TestNode;

async function open(workBudget: number): Promise<void> {
  node = await openTestNode(new MemoryDisk(), roomy);
  await node.run("zadd", "sorted", ...numbers(5000).flatMap((n) => [n, n]));
  await node.run("rpush", "list", ...numbers(5000));
  await node.run("sadd", "long", "a".repeat(100_000));
  expect(node.node.engine.settings.set("work-budget", String(workBudget))).toBeNull();
}

afterEach(() => node.node.close());

test.each([
  ["trims", repeated(10, "zremrangebyrank sorted 0 399")],
  ["searches", repeated(200, "lrem list 0 none")],
  ["small commands", repeated(5000, "incr n")],
  [
    "copies of a copy",
    [["copy", "sorted", "k0"], ...numbers(30).map((n) => ["copy", `k${n}`, `k${+n + 1}`])],
  ],
  [
    "copies of a result",
    [["zrangestore", "to", "sorted", "0", "499"], ...repeated(9, "zunionstore k0 1 to")],
  ],
])(
  "budget: a transaction with too much work is refused whole: %s",
  { tags: "slow" },
  async (_name, commands) => {
    await open(2_000_000);
    const reply = await node.exec(["set", "first", "1"], ...commands);
    expect(reply).toMatch(/^-EXECABORT .*\[REQUEST_TOO_LONG\]/);
    expect(await node.run("exists", "first", "n", "k0")).toBe(":0\r\n");
    expect(await node.run("zcard", "sorted")).toBe(":5000\r\n");
    expect(await node.exec(...commands.slice(0, 2))).not.toContain("-");
  },
);

test.each([
  ["far bits", numbers(5).map((n) => farBits(`k${n}`))],
  [
    "one key that is made again",
    numbers(5).flatMap((n) => [n === "1" ? ["set", "k0", ""] : ["del", "k0"], farBits("k0")]),
  ],
  [
    "results as long as a new string",
    [["setrange", "k0", "29999999", "x"], ...numbers(5).map((n) => ["bitop", "not", n, "k0"])],
  ],
])("budget: a transaction that changes too much is refused whole: %s", async (_name, commands) => {
  await open(2 ** 31 - 1);
  expect(await node.exec(...commands)).toMatch(/^-EXECABORT .*\[COMMAND_CHANGES_TOO_MUCH\]/);
  expect(await node.run("exists", "k0")).toBe(":0\r\n");
});

test("budget: many small commands in a transaction work, also on one long string", {
  tags: "slow",
}, async () => {
  const count = sized(2000, 25_000);
  // The same share of the budget as 100,000 commands have of the default.
  await open(Math.floor((2 ** 31 - 1) * (count / 25_000)));
  const commands = numbers(count).flatMap((n) => [
    ["hset", "hash", n, n],
    ["zadd", "sorted", n, `m${n}`],
    ["xadd", "stream", "*", "f", n],
    ["setbit", "bits", String(8_000_000 - Number(n)), "1"],
  ]);
  expect(await node.exec(...commands)).not.toContain("ERR");
  expect(await node.run("bitcount", "bits")).toBe(`:${count}\r\n`);
});

test("budget: expensive commands that arrive together do not crowd each other out", async () => {
  await open(2_000_000);
  const searches = numbers(300).map(() => node.run("lrem", "list", "0", "none"));
  expect(new Set(await Promise.all(searches))).toEqual(new Set([":0\r\n"]));
  const script = () => node.run("eval", "for n = 1, 3e5 do end return 1", "0");
  await script();
  expect(new Set(await Promise.all(numbers(30).map(script)))).toEqual(new Set([":1\r\n"]));
});

test("budget: a read ends, and the reads of a transaction share one budget", async () => {
  await open(2_000_000);
  const slow = ["sscan", "long", "0", "match", `*${"a".repeat(50_000)}b`];
  for (const write of [[], [["incr", "n"]]]) {
    const reply = await node.exec(...write, ["srandmember", "long", "-1000000"], slow);
    expect(reply).toMatch(/^\*\d\r\n(:1\r\n)?(-ERR \[REQUEST_TOO_LONG\][^\r]*\r\n){2}$/);
  }
  const replies = await node.exec(...repeated(500, "lpos list none"));
  expect(replies.split("$-1").length).toBeLessThan(150);
  expect(await node.run("lpos", "list", "4999")).toBe(":4999\r\n");
});

test("budget: DBSIZE in a script costs the same with and without expired keys", async () => {
  let nowMs = Date.now();
  const clock = {
    nowMs: () => nowMs,
    monotonicMs: () => performance.now(),
    sinceBootMs: () => performance.now(),
  };
  node = await openTestNode(new MemoryDisk(), { ...roomy, workBudget: 1_000_000 }, clock);
  await node.run("mset", ...numbers(200).flatMap((n) => [n, n]), "n", "0");
  const source =
    "redis.call('set', 'n', 0) while true do redis.call('dbsize') redis.call('incr', 'n') end";
  const calls = async (): Promise<string> => {
    await node.node.engine.checkpoint();
    await node.run("eval", source, "0");
    return node.run("get", "n");
  };
  await calls();
  const without = await calls();
  await node.run("pexpire", "0", "5000");
  expect(await calls()).toBe(without);
  await node.run("pexpire", "1", "5000");
  await node.run("pexpire", "2", "9000");
  await node.node.engine.checkpoint();
  nowMs += 7000;
  expect(await node.run("eval", "return redis.call('dbsize')", "0")).toBe(":199\r\n");
});

test("budget: a node with little memory makes no string that it could not copy", async () => {
  node = await openTestNode(new MemoryDisk(), { ...roomy, valueBytesMax: 1 << 20 });
  const bytesMax = 64 << 20;
  for (const [name, ...args] of [
    ["setbit", "k", `${8 * bytesMax}`, "1"],
    ["setrange", "k", `${bytesMax - 1}`, "ab"],
    ["bitfield", "k", "set", "u8", `#${bytesMax}`, "1"],
  ]) {
    expect(await node.run(name, ...args)).toMatch(/^-ERR \[STRING_TOO_LONG\]/);
    const reply = await node.exec(["set", "k", "1"], [name, ...args]);
    expect(reply).toMatch(/^-EXECABORT .*\[STRING_TOO_LONG\]/);
  }
  expect(await node.run("exists", "k")).toBe(":0\r\n");
  expect(await node.run("setrange", "k", `${512 << 20}`, "a")).toContain("proto-max-bulk-len");
  expect(await node.run("bitfield", "k", "get", "u8", `#${bytesMax}`)).toBe("*1\r\n:0\r\n");
  expect(await node.run("setrange", "k", `${bytesMax - 1}`, "a")).toBe(`:${bytesMax}\r\n`);
  expect(await node.run("append", "k", "a".repeat(bytesMax))).toMatch(/\[STRING_TOO_LONG\]/);
});

const nested = (levels: number, text: string): string =>
  "[".repeat(levels) + text + "]".repeat(levels);
const document = (key: string, text: string): [string, ...string[]] => ["json.set", key, "$", text];
const longArray = `[${"1,".repeat(250_000)}1]`;

test.each([
  ["a long document", [], repeated(80, "json.set stored $.z 2")],
  [
    "a document that it creates",
    [document("new", longArray)],
    repeated(50, "json.arrappend new $ 1"),
  ],
  ["negative indexes", [], repeated(30, `json.arrappend deep $${"[-1]".repeat(99)} 1`)],
])(
  "budget: a transaction with too many JSON edits is refused whole: %s",
  { tags: "slow" },
  async (_, first, edits) => {
    await open(60_000_000);
    await node.run(...document("stored", `{"a":${longArray}}`));
    await node.run(...document("deep", nested(100, `"${"a".repeat(30_000)}"`)));
    const reply = await node.exec(["set", "first", "1"], ...first, ...edits);
    expect(reply).toMatch(/^-EXECABORT .*\[REQUEST_TOO_LONG\]/);
    expect(await node.run("exists", "first", "new")).toBe(":0\r\n");
    expect(await node.exec(...first, ...edits.slice(0, 2))).not.toContain("-");
  },
);
