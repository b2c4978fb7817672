// Goal: a script takes one place in the log. Its commands have the effects that they have alone:
// on waiting clients, on WATCH and on the limits of an entry. A failed script keeps its changes.
// @module-tag slow
import { expect, test } from "vitest";
import { command, Rig } from "./testing/rig.ts";

const evaluate = (source: string, ...keys: string[]) =>
  command(0, "eval", source, String(keys.length), ...keys);

test("scripts: an endless script ends, keeps its changes, and the next entry is applied", () => {
  const rig = new Rig();
  const source = "redis.call('set', KEYS[1], 1) while true do end";
  expect(rig.replies(1, evaluate(source, "k"))[0]).toContain("SCRIPT_TOO_LONG");
  expect(rig.replies(2, command(0, "incr", "k"))).toEqual(["2"]);
});

test("scripts: EVALSHA finds scripts of EVAL and SCRIPT LOAD until they are flushed", () => {
  const rig = new Rig();
  const one = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
  const call = command(0, "evalsha", one.toUpperCase(), "0");
  const missing = "-NOSCRIPT No matching script. Please use EVAL.";
  expect(rig.replies(1, call, evaluate("return 1"), call)).toEqual([missing, "1", "1"]);
  const flush = command(0, "script|flush");
  expect(rig.replies(2, flush, call)).toEqual(["OK", missing]);
  const load = command(0, "script|load", "return 1");
  expect(rig.replies(3, load, call, command(0, "flushall"), call)).toEqual([
    `"${one}"`,
    "1",
    "OK",
    "1",
  ]);
});

test("scripts: only the newest 500 scripts of EVAL are kept, and all of SCRIPT LOAD", () => {
  const rig = new Rig();
  rig.batch(1, command(0, "script|load", "return 0"));
  for (let n = 1; n <= 501; n++) rig.batch(n + 1, evaluate(`return ${n}`));
  rig.resident.evictAll();
  const { internal } = rig.databases;
  rig.databases.beginCommand(true);
  expect(internal.hash(Buffer.from("scripts")).length).toBe(501);
  const digests = [0, 1, 2].map((n) => rig.machine.inner.scripts.sha1(Buffer.from(`return ${n}`)));
  const replies = rig.replies(600, ...digests.map((name) => command(0, "evalsha", name, "0")));
  expect(replies).toEqual(["0", "-NOSCRIPT No matching script. Please use EVAL.", "2"]);
});

test("scripts: a change serves waiting clients after the script", () => {
  const rig = new Rig();
  const wait = command(0, "blpop", "q", "0");
  rig.batch(1, { ...wait, args: [...wait.args, Buffer.from([0, 0, 0, 0, 0, 0, 0, 1])] });
  const source = "redis.call('rpush', KEYS[1], 'a', 'b') return redis.call('llen', KEYS[1])";
  expect(rig.batch(2, evaluate(source, "q"))).toEqual(["before 0", "2", "serve 1", '["q" "a"]']);
});

test("scripts: a watched key that a script changes ends the transaction", () => {
  const rig = new Rig();
  rig.batch(1, command(0, "set", "k", "1"));
  const watches = [{ database: 0, key: Buffer.from("k"), index: 1, ordinal: 0 }];
  rig.batch(2, evaluate("redis.call('incr', KEYS[1])", "k"));
  const calls = rig.batch(3, { watches, commands: [command(0, "set", "k", "9")] });
  expect(calls[0]).toBe("begin 0 violated");
});

test("scripts: the limit of an entry's changes applies to each command of a script", () => {
  const rig = new Rig();
  rig.machine.budget.changeMax = 1000;
  const source = "for n = 1, 5 do redis.call('append', KEYS[1], string.rep('x', 600)) end";
  expect(rig.replies(1, evaluate(source, "k"))[0]).toContain("SCRIPT_CHANGES_TOO_MUCH");
  expect(rig.replies(2, command(0, "append", "k", ""))).toEqual(["2400"]);
});

test("scripts: TIME never returns the same time twice", () => {
  const rig = new Rig();
  const source =
    "for n = 1, 50 do local t = redis.call('time') redis.call('sadd', KEYS[1], t[1] .. t[2]) end " +
    "return redis.call('scard', KEYS[1])";
  expect(rig.replies(5, evaluate(source, "k"), evaluate(source, "k"))).toEqual(["50", "100"]);
  expect(rig.replies(5, evaluate(source, "k"))).toEqual(["150"]);
});

test("scripts: a command with a complex pattern in nested calls cannot stop the machine", () => {
  const rig = new Rig();
  rig.batch(1, command(0, "set", "a".repeat(1000), "1"));
  const nested = (calls: number): string =>
    "local function f(n) if n == 0 then return #redis.call('keys', string.rep('a*', 998)) end " +
    `return select(2, pcall(f, n - 1)) end return f(${calls})`;
  expect(rig.replies(2, evaluate(nested(100)))).toEqual(["1"]);
  expect(rig.replies(3, evaluate(nested(195)))[0]).toContain("SCRIPT_TOO_DEEP");
});

test.each([
  "redis.call('pfselftest')",
  "redis.call('pfcount', KEYS[1], KEYS[1], KEYS[1], KEYS[1], KEYS[1])",
  "redis.call('lcs', KEYS[2], KEYS[2], 'len')",
  "redis.call('keys', '*' .. string.rep('a', 1500) .. 'b')",
])("scripts: a command takes fuel for its time: %s", (call) => {
  const rig = new Rig();
  rig.batch(
    1,
    command(0, "pfadd", "h", "a"),
    command(0, "set", "a".repeat(3000), "a".repeat(3000)),
  );
  const source = `while true do ${call} end`;
  const reply = rig.replies(2, evaluate(source, "h", "a".repeat(3000)))[0];
  expect(reply).toContain("SCRIPT_TOO_LONG");
});

test("scripts: a first line of any length is refused or used, and needs little memory", () => {
  const rig = new Rig();
  const start = `#!lua flags=no-writes${" ".repeat(1 << 20)}`;
  expect(rig.replies(1, evaluate(`${start}\nreturn 1`))).toEqual(["-ERR Invalid script shebang"]);
  expect(rig.replies(2, evaluate("#!lua flags=no-writes  \nreturn 1"))).toEqual(["1"]);
});

test("scripts: after an entry has used a budget, its scripts are refused whole", () => {
  const rig = new Rig();
  const endless = evaluate("redis.call('incr', KEYS[1]) while true do end", "k");
  const replies = rig.replies(1, endless, endless, evaluate("return 1"));
  expect(replies.map((reply) => /\[(\w+)\]/.exec(reply)?.[1])).toEqual([
    "SCRIPT_TOO_LONG",
    "ENTRY_TOO_LONG",
    "ENTRY_TOO_LONG",
  ]);
  expect(rig.replies(2, evaluate("return redis.call('get', KEYS[1])", "k"))).toEqual(['"1"']);
});

test("scripts: each entry pays once for a library, even if the node has it in memory", () => {
  const rig = new Rig();
  rig.budget = 100_000_000;
  const code = "for n = 1, 5e6 do end redis.register_function('f', function() return 1 end)";
  rig.batch(1, command(0, "function|load", `#!lua name=slow\n${code}`));
  const units: number[] = [];
  rig.machine.budget.measured = (used) => units.push(used);
  const call = command(0, "fcall", "f", "0");
  expect(rig.replies(2, call, call)).toEqual(["1", "1"]);
  expect(rig.replies(3, call)).toEqual(["1"]);
  expect(units[0]).toBeGreaterThan(5e6);
  expect(units[1]).toBeLessThan(1e4);
  expect(units[2]).toBe(units[0]);
});
