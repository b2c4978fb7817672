// Goal: scripts and functions give the same replies as in Redis 8.8, also with random
// commands inside.
// Method: send the same calls to both servers. Each random command runs inside of a script that
// returns its reply, or first converts it with cjson.
// @module-tag redis8
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { RawClient } from "./client.ts";
import { describeDifference, sameReply } from "./compare.ts";
import { randomCommand } from "./generator.ts";
import { Choices, seeds } from "./random.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";

const redis = redisOfTests();
const node = nodeOfTests();

/** Scripts that call the command in ARGV. */
const sources = [
  "return redis.pcall(unpack(ARGV))",
  "return redis.pcall(unpack(ARGV))",
  "return redis.call(unpack(ARGV))",
  "local ok, reply = pcall(redis.call, unpack(ARGV)) return reply",
  "local reply = redis.pcall(unpack(ARGV)) redis.call('set', 'other', 1) return reply",
  "redis.setresp(3) return redis.pcall(unpack(ARGV))",
];
/** Their results depend on the server, or on the time of the call. */
const local = /^(object|scan|keys|randomkey|pfdebug|pfselftest|dbsize|sort|sort_ro|expiretime)$/i;

test.each(seeds(1, 2))("scripts: random commands in scripts, seed %i", async (seed) => {
  await Promise.all([redis.client.call("FLUSHALL"), node.client.call("FLUSHALL")]);
  const choices = new Choices(seed);
  const history: Buffer[][] = [];
  while (history.length < sized(1200, 3000)) {
    const command = randomCommand(choices);
    const name = command[0].toString("latin1");
    if (local.test(name) || command.some((part) => /block/i.test(part.toString("latin1"))))
      continue;
    const call = [Buffer.from("EVAL"), Buffer.from(choices.of(sources)), Buffer.from("0")];
    history.push([...call, ...command]);
    const [expected, actual] = await Promise.all([
      redis.client.send([...call, ...command]),
      node.client.send([...call, ...command]),
    ]);
    if (!sameReply(command, expected, actual))
      throw new Error(describeDifference(history, expected, actual));
  }
});

const library = `#!lua name=mylib
redis.register_function("values", function(keys, args) return {keys[1], args[1], #keys, #args} end)
redis.register_function{function_name="read", flags={"no-writes"}, description="reads",
  callback=function(keys) return redis.call("get", keys[1]) end}
redis.register_function("write", function(keys) return redis.call("set", keys[1], "1") end)
redis.register_function("fail", function() error("x") end)`;

const wrong = [
  "return 1",
  "#!lua\nreturn 1",
  "#!lua name=x\nreturn 1",
  "#!lua name=x foo=1\nreturn 1",
  "#!js name=x\nreturn 1",
  '#!lua name=x-y\nredis.register_function("a", function() end)',
  '#!lua name=x\nredis.register_function("read", function() end)',
  '#!lua name=x\nredis.register_function("a-b", function() end)',
  '#!lua name=x\nredis.register_function("a")',
  '#!lua name=x\nredis.register_function("a", 1)',
  '#!lua name=x\nredis.register_function{function_name="a", foo=1}',
  '#!lua name=x\nredis.register_function{function_name="a", flags={"foo"}}',
  "#!lua name=x\nx y",
  "#!lua name=x\nreturn foo",
];

test("functions: every call has the same reply", async () => {
  const calls = [
    ["FUNCTION", "FLUSH"],
    ["FUNCTION", "LOAD", library],
    ["FUNCTION", "LOAD", library],
    ["FUNCTION", "LOAD", "REPLACE", library],
    ...wrong.map((source) => ["FUNCTION", "LOAD", source]),
    ["FCALL", "values", "1", "a", "b", "c"],
    ["FCALL", "write", "1", "k"],
    ...["read", "write", "fail", "none"].flatMap((name) => [
      ["FCALL", name, "1", "k"],
      ["FCALL_RO", name, "1", "k"],
    ]),
    ["FCALL", "values", "x"],
    ["FCALL", "values", "2", "a"],
    ["FUNCTION", "STATS"],
    ["FUNCTION", "DUMP"],
    ["FUNCTION", "RESTORE", "x"],
    ["FUNCTION", "KILL"],
    ["FUNCTION", "DELETE", "mylib"],
    ["FUNCTION", "DELETE", "mylib"],
    ["FCALL", "values", "0"],
  ];
  for (const [name = "", ...args] of calls) {
    // Version and checksum of a payload differ.
    const end = args[0] === "DUMP" ? -12 : undefined;
    const [expected, found] = [
      await redis.client.call(name, ...args),
      await node.client.call(name, ...args),
    ].map((reply) => reply.toString("latin1").slice(0, end));
    expect(found, `${name} ${args}`).toBe(expected);
  }
});

/** Calls of the user "ann", who may access the key "a" and the channel "news". */
const limited = `eval|return redis.call('get','b')|0
eval|return redis.call('set','b',1)|0
eval|return redis.call('set','a',1)|0
eval|return redis.call('append','a',1)|0
eval|return redis.call('get')|0
eval|return redis.call('flushall')|0
eval|return redis.call('config','get','dir')|0
eval|return redis.call('publish','other','x')|0
eval|return redis.call('spublish','other','x')|0
eval|return redis.call('publish','news','x')|0
eval|return redis.call('mget','a','b')|0
eval|return redis.pcall('get','b').err|0
eval|return redis.call('sort','l','by','w*')|0
eval|return redis.call('sort','l','get','w*')|0
eval|return redis.call('sort_ro','l','get','w*')|0
eval|return redis.call('sort','l','store','b')|0
eval|return redis.call('select',1)|0
eval|return redis.call('time')|0
eval|return redis.call('xgroup','create','a','g','$')|0
eval|return {redis.acl_check_cmd('get','b'),redis.acl_check_cmd('get','a')}|0
eval|return {redis.acl_check_cmd('config','get','x'),redis.acl_check_cmd('flushall')}|0
eval|#!lua flags=no-writes\\nreturn redis.call('get','b')|0
eval|#!lua flags=no-writes\\nreturn redis.call('get','b')|0
eval_ro|return redis.call('get','b')|0
eval_ro|return redis.call('set','b','1')|0
eval_ro|return redis.call('set','a','1')|0
eval_ro|return redis.call('publish','other','1')|0
script|load|return redis.call('get','b')
evalsha|eefb072c762647cc8d8a40e7fe048aaf8872d416|0
evalsha_ro|eefb072c762647cc8d8a40e7fe048aaf8872d416|0
fcall|reads|0|b
fcall|reads|0|a
fcall_ro|reads|0|b
multi
eval|return redis.call('get','b')|0
eval_ro|return redis.call('get','b')|0
set|a|1
exec`;
const rules = "on nopass resetkeys ~a ~l &news +@all -flushall -append -time -xgroup|create";
const readsLibrary = `#!lua name=reads
redis.register_function{function_name = 'reads', flags = {'no-writes'},
  callback = function(keys, args) return redis.call('get', args[1]) end}`;

test("scripts: a restricted user gets the same replies and lines in ACL LOG", async () => {
  const clients = await Promise.all([redis.port, node.port].map((port) => RawClient.open(port)));
  const same = async (...words: string[]): Promise<void> => {
    const [expected, actual] = await Promise.all(clients.map((client) => client.call(...words)));
    expect(String(actual), words.join(" ")).toBe(String(expected));
  };
  await same("acl", "setuser", "ann", ...rules.split(" "));
  await same("acl", "log", "reset");
  await same("function", "load", "replace", readsLibrary);
  await same("auth", "ann", "x");
  for (const line of limited.split("\n")) await same(...line.replace("\\n", "\n").split("|"));
  await same("auth", "default", "x");
  const logs = await Promise.all(clients.map((client) => client.call("acl", "log", "100")));
  const [expected, actual] = logs.map((log) =>
    String(log).replace(/(\$\d+\r\n(id=.*|\d[\d.e-]*)|:1\d{12})\r\n/g, ""),
  );
  expect(actual).toBe(expected);
  expect(actual).toContain("lua");
  await same("acl", "deluser", "ann");
  for (const client of clients) client.close();
});
