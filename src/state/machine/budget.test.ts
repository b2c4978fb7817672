// Goal: no request works beyond its budget, and a command that the budget stops has no effect.
// Method: commands whose work is not linear in their arguments, with a budget that is too small.
// @module-tag slow
import { expect, test } from "vitest";
import { sealPayload } from "../commands/rdb/payload.ts";
import { encodeLength, encodeString } from "../commands/rdb/strings.ts";
import { timedHashPayload } from "../commands/rdb/timed-hash.ts";
import { wakeKeys } from "../commands/server/wake-keys.ts";
import { waiterUnitsMin } from "./entry-budget.ts";
import { command, Rig } from "./testing/rig.ts";

const count = 3000;
const numbers = Array.from({ length: count }, (_, n) => String(n + 1));
const times = (word: string, repeats: number): string => Array(repeats).fill(word).join(" ");
const long = "a".repeat(100_000);

function line(text: string) {
  const [name, ...words] = text.split(" ");
  return command(0, name, ...words);
}

const scattered = numbers.slice(0, 99).map((n) => `set u8 ${n}000000 1`);

const evaluate = (source: string) => command(0, "eval", source, "0");

const rig = new Rig();
rig.budget = 2 ** 31 - 1;
rig.batch(
  1,
  command(0, "rpush", "list", ...numbers, ...numbers.flatMap((n) => ["same", n])),
  command(0, "rpush", "numbers", ...numbers),
  command(0, "sadd", "set", ...numbers),
  command(0, "zadd", "sorted", ...numbers.flatMap((n) => [n, n])),
  command(0, "geoadd", "places", ...numbers.flatMap((n) => [`1.${n}`, "2", n])),
  command(0, "pfadd", "sketch", ...numbers.slice(0, 900)),
  ...numbers.map((n) => line(`xadd stream ${n}-1 f v`)),
  ...["read", "unread"].map((name) => line(`xgroup|create stream ${name} 0`)),
  line("xreadgroup group read one streams stream >"),
  ...[`set text ${long}`, `sadd long ${long}`, `hset hash ${long} ${long}`].map(line),
  ...[`zadd longs 1 ${long}`, `set ${long} v`, `xadd large 1-1 f ${long}`].map(line),
  ...["xgroup|create large g 0", "xreadgroup group g one streams large >"].map(line),
  line(`set short ${long.slice(0, 5000)}`),
);
const before = rig.hash();

/** Applies one request with a small budget. */
function limited(item: Parameters<Rig["replies"]>[1], budget = 50_000): string {
  rig.budget = budget;
  const [reply] = rig.replies(1, item);
  expect(rig.machine.budget.used).toBeLessThan(1.1 * budget);
  return reply;
}

test.each([
  ...["sort numbers store to", "sort set by nosort get # limit 0 2000"],
  `sort numbers by nosort limit 0 9 ${times("get w*", 200)}`,
  ...["sunionstore to set set", "sinterstore to set set", "sdiffstore to set none"],
  `sinterstore to ${times("long", 100)}`,
  ...["zunionstore to 2 sorted set", "zinterstore to 2 sorted set", "zdiffstore to 2 sorted none"],
  ...["zrangestore to sorted 0 -1", "geosearchstore to places fromlonlat 1 2 byradius 999 km"],
  "georadius places 1 2 999 km count 1",
  ...["zremrangebyrank sorted 1 -1", "zremrangebyscore sorted 2 +inf", "zpopmin sorted 2000"],
  ...["zmpop 1 sorted max count 2000", "spop set 2000", "lpop list 8000"],
  ...["lmpop 1 list right count 8000", "lrem list 0 same"],
  ...["copy sorted to", "move list 1", `bitop xor to ${times("text", 20)}`],
  `bitfield to ${scattered.join(" ")}`,
  ...[`pfmerge to ${times("sketch", 2)}`, `pfcount ${times("sketch", 20)}`],
  `pfadd sketch ${times("new", 300)}`,
  ...["xreadgroup group unread two streams stream >", "xreadgroup group read one streams stream 0"],
  `xreadgroup group g one streams ${times("large", 9)} ${times("0", 9)}`,
  ...["xautoclaim stream read two 0 0 count 3000", `xclaim large g two 0 ${times("1-1", 9)}`],
  "xgroup|delconsumer stream read one",
  ...["xreadgroup group read two claim 0 count 1 streams stream >", "xtrim stream maxlen 0 delref"],
  ...["xadd stream delref maxlen 1 * f v", "delex text ifdeq 0123456789abcdef"],
  ...["set text v ifdne 0123456789abcdef", `bitop one to ${times("text", 2)}`],
])("budget: a write that is stopped has no effect: %s", (text) => {
  expect(limited(line(text))).toMatch(/^-ERR \[REQUEST_TOO_LONG\]/);
  expect(rig.hash()).toBe(before);
});

test("budget: a search in a list pays for the elements that it skips", () => {
  expect(limited(line("linsert list before none new"), 20_000)).toContain("REQUEST_TOO_LONG");
});

test.each([
  ...["ltrim list 0 0", "xtrim stream maxlen 1", "xadd stream maxlen 1 * f v"],
  "xgroup|destroy stream read",
])("budget: a removal is stopped before it begins: %s", (text) => {
  expect(limited(line(text), 10_000)).toMatch(/^-ERR \[REQUEST_TOO_LONG\]/);
  expect(rig.hash()).toBe(before);
});

test("budget: a payload pays for what it expands to", () => {
  const element = encodeString(Buffer.alloc(100_000));
  const payload = sealPayload(1, [encodeLength(20), ...Array(20).fill(element)]);
  expect(payload.length).toBeLessThan(30_000);
  expect(limited(command(0, "restore", "to", "0", payload), 1e6)).toContain("REQUEST_TOO_LONG");
  expect(rig.hash()).toBe(before);
});

test("budget: XREAD with BLOCK cannot reply with one stream again and again", () => {
  const read = line(`xread block 0 streams ${times("large", 9)} ${times("0", 9)}`);
  const waiting = { ...read, args: [...read.args, Buffer.alloc(8)] };
  expect(limited(waiting)).toContain("REQUEST_TOO_LONG");
});

const longName = "n".repeat(100_000);
const streams = (...ids: string[]): string => {
  const all = ids.join(" ").split(" ");
  return `streams ${times("s", all.length)} ${all.join(" ")}`;
};
const entries = numbers.slice(0, 200).map((n) => `xadd s ${n}-1 f v`);
const deletedPending = [...entries, "xreadgroup group g c claim 0 streams s >"].concat(
  // Deleted entries cost a search each only if an older entry remains.
  "xack s g 1-1",
  `xdel s ${entries
    .slice(1)
    .map((entry) => entry.split(" ")[2])
    .join(" ")}`,
);
const withLongEntry = ["xadd s 1-1 f v", `xadd s 2-1 f ${long}`];

function rigWith(lines: readonly string[]): Rig {
  const own = new Rig();
  own.budget = 2 ** 31 - 1;
  own.batch(1, ...["xgroup|create s g 0 mkstream", ...lines].map(line));
  own.budget = 2_000_000;
  return own;
}

function waits(text: string, number = 0) {
  const read = line(text);
  const last = Buffer.alloc(8);
  last.writeUInt32BE(number, 4);
  return text.includes(" block ") ? { ...read, args: [...read.args, last] } : read;
}

test.each([
  ["a long consumer", [], `g ${longName} ${streams(times(">", 500))}`],
  [
    "a long group",
    [`xgroup|create s ${longName} 0`],
    `${longName} c block 0 claim 1000 ${streams(times(">", 500))}`,
  ],
  [
    "deleted entries",
    [...deletedPending, "xgroup|setid s g $"],
    `g c block 0 claim 1000 ${streams(times(">", 200))}`,
  ],
  ["its own deliveries as history", entries, `g c ${streams(">", times("0", 200))}`],
  ["its own deliveries with CLAIM", entries, `g c claim 0 ${streams(times(">", 20))}`],
  ["a long entry behind COUNT", withLongEntry, `g c count 1 ${streams("> >", times("1-1", 99))}`],
])("budget: XREADGROUP cannot repeat a stream to multiply %s", (_name, data, text) => {
  const own = rigWith(data);
  const state = own.hash();
  expect(own.replies(1, waits(`xreadgroup group ${text}`))[0]).toContain("REQUEST_TOO_LONG");
  expect(own.machine.budget.used).toBeLessThanOrEqual(own.budget);
  expect(own.hash()).toBe(state);
});

test("budget: a write also asks for the entries that its reply reads again", () => {
  const own = rigWith([...withLongEntry, "xreadgroup group g c streams s >"]);
  const claim = `xclaim s g d 0 ${times("2-1", 30)}`;
  for (const text of [claim, `xread block 0 ${streams(times("0", 30))}`])
    expect(own.replies(1, waits(text))[0]).toContain("REQUEST_TOO_LONG");
});

test("budget: clients that wait cannot multiply the work of each write to their key", () => {
  const own = rigWith(deletedPending);
  // At this level, every check passes the deleted entries again, which makes it expensive.
  Object.assign(own.databases.control, { featureLevel: 1 });
  const clients = 40;
  for (let n = 0; n < clients; n++)
    own.batch(1, waits(`xreadgroup group g c block 0 claim ${1000 + n} streams s >`, n));
  expect(own.machine.waiting.queue.size).toBe(clients);
  const wake = { code: wakeKeys.code, database: 0, args: [Buffer.from("s")] };
  const replies = own.replies(1, ...Array(20).fill(wake));
  expect(replies.filter((reply) => reply.includes("ENTRY_TOO_LONG"))).toHaveLength(clients);
  expect(own.machine.budget.used).toBeLessThan(1.1 * (own.budget + clients * waiterUnitsMin));
});

test("budget: RESTORE pays for a long key with each field that expires earlier", () => {
  const values = numbers.slice(0, 200).flatMap((n) => [Buffer.from(n), Buffer.from(n)]);
  const expiries = numbers.slice(0, 200).map((n) => 1000 + Number(n));
  const payload = timedHashPayload({ values, expiries }, false, "redis");
  const own = new Rig();
  expect(own.replies(1, command(0, "restore", long, "0", payload))[0]).toContain("TOO_LONG");
  expect(own.replies(1, command(0, "restore", "short", "0", payload))).toEqual(["OK"]);
});

const slowPattern = "'*' .. string.rep('a', 5e4) .. 'b'";

test.each([
  `'sscan', 'long', 0, 'match', ${slowPattern}`,
  `'hscan', 'hash', 0, 'match', ${slowPattern}`,
  `'zscan', 'longs', 0, 'match', ${slowPattern}`,
  `'keys', ${slowPattern}`,
  `'scan', 0, 'match', '*[' .. string.rep('b', 5e4) .. ']'`,
  ...["'lcs', 'short', 'short'", "'srandmember', 'long', -1e6", "'zrandmember', 'longs', -1e6"],
  ...["'hrandfield', 'hash', -1e6", "'dump', 'stream'", "'pfselftest'"],
])("budget: one read ends its script, which cannot catch that: %s", (call) => {
  const source = `pcall(redis.call, ${call}) redis.pcall('set', 'after', 1) return 1`;
  expect(limited(evaluate(source), 3_000_000)).toContain("SCRIPT_TOO_LONG");
  expect(rig.replies(1, line("del after"))).toEqual(["0"]);
});

test.each([5000, 100_000])("budget: a script may store %i bytes in a key many times", (bytes) => {
  const own = new Rig();
  own.machine.budget.changeMax = 2 * bytes;
  const source = (key: string): string =>
    `local v = ('x'):rep(${bytes}) for n = 1, 50 do redis.call('set', ${key}, v) end return 1`;
  expect(own.replies(1, evaluate(source("'k'")))).toEqual(["1"]);
  expect(own.resident.dirtyBytes).toBeLessThan(2 * bytes);
  expect(own.replies(2, evaluate(source("n")))[0]).toContain("SCRIPT_CHANGES_TOO_MUCH");
});

test("budget: after an endless script, simple commands work, and EXEC is refused", () => {
  const own = new Rig();
  const both = { watches: [], commands: [line("incr a"), line("incr b")] };
  const items = [line("incr a"), line("set c 1"), both, line(`bitfield d ${scattered.join(" ")}`)];
  const replies = own.replies(1, evaluate("while true do end"), ...items);
  expect(replies.slice(1, 3)).toEqual(["1", "OK"]);
  expect(replies[3]).toMatch(/^-EXECABORT .*\[ENTRY_TOO_LONG\]/);
  expect(replies[4]).toMatch(/^-ERR \[ENTRY_TOO_LONG\]/);
  expect(own.replies(2, both)).toEqual(["2", "1"]);
});

test("budget: a transaction that has begun is not cut where its entry gets full", () => {
  const own = new Rig();
  own.machine.budget.changeMax = 1000;
  const grow = (...keys: string[]) => ({
    watches: [],
    commands: keys.map((key) => line(`setbit ${key} 5000 1`)),
  });
  const replies = own.replies(1, grow("a", "b", "c", "d"), grow("e", "f"));
  expect(replies.slice(0, 4)).toEqual(["0", "0", "0", "0"]);
  expect(replies.slice(4)).toEqual([expect.stringMatching(/^-EXECABORT .*ENTRY_CHANGES_TOO_MUCH/)]);
});

test("budget: the last defence refuses a long value before its first change", () => {
  const own = new Rig();
  own.machine.budget.changeMax = 100_000;
  own.batch(1, line(`set text ${long}`), line(`set other ${long}`));
  const lines = ["copy text a", "copy text b", "setrange f 65000 x", "copy text d"];
  const commands = [...lines, `bitfield other ${scattered.slice(0, 4).join(" ")}`].map(line);
  const replies = own.replies(2, { watches: [], commands });
  const refused = replies.map((reply) => reply.includes("ENTRY_CHANGES_TOO_MUCH"));
  expect(refused).toEqual([false, false, false, true, true]);
  const source = "return {redis.call('strlen', 'other'), redis.call('exists', 'd')}";
  expect(own.replies(3, evaluate(source))).toEqual(["[100000 0]"]);
});

test("budget: the header of an entry decides, so a replay ends a script at the same place", () => {
  const counts = [300_000, 300_000, 600_000].map((budget) => {
    const own = new Rig();
    own.batch({ ms: 1, logical: 0, budget }, evaluate("while true do redis.call('incr', 'n') end"));
    return Number(own.replies(2, line("incrby n 0"))[0]);
  });
  expect(counts[1]).toBe(counts[0]);
  expect(counts[2]).toBeGreaterThan(1.9 * counts[0]);
});

test("budget: a library fails alike whether or not the node has its code in memory", () => {
  const code = "for n = 1, 3e6 do end redis.register_function('slow', function() end)";
  const load = command(0, "function|load", `#!lua name=slow\n${code}`);
  const attempt = (budget: number): [string, number] => {
    const own = new Rig();
    own.budget = budget;
    return [own.replies(1, load)[0], own.machine.budget.used];
  };
  const cold = attempt(1e6);
  expect(cold).toEqual([expect.stringContaining("REQUEST_TOO_LONG"), 1e6]);
  expect(attempt(1e8)[0]).toBe('"slow"');
  expect(attempt(1e6)).toEqual(cold);
});
