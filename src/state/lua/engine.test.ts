// Goal: scripts give the same replies as in Redis 8.8, and each run repeats exactly,
// whatever ran before it.
// Method: `testdata/replies.json` contains scripts with the replies of redis-server for one key "k"
// and one argument "a". It was recorded with SCRIPT FLUSH before each script.
// @module-tag slow
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Runner } from "./testing/runner.ts";

const recorded: readonly (readonly [script: string, reply: string])[] = JSON.parse(
  readFileSync(new URL("testdata/replies.json", import.meta.url), "utf8"),
);

test("lua: every recorded script has the reply of redis-server", { tags: "slow" }, () => {
  const runner = new Runner();
  const differing = recorded
    .map(([script, reply]) => ({ script, reply, found: runner.run(script, ["k", "a"], 1) }))
    .filter(({ reply, found }) => reply !== found);
  expect(differing).toEqual([]);
});

test("lua: struct refuses a size between -1 and 0, which Redis truncates to 0", () => {
  const reply = new Runner().run("return struct.unpack('c4c0', '-0.5a')");
  expect(reply).toContain("data string too short");
});

/** Its reply depends on addresses, on the order of a table, and on the garbage collector. */
const revealing = `
  local names, tables = {}, {}
  for n = 1, 50 do tables[{}] = n; tables["k" .. n] = n end
  for key, n in pairs(tables) do names[#names + 1] = tostring(key) .. n end
  names[#names + 1] = tostring(collectgarbage("count"))
  names[#names + 1] = tostring(math.random())
  return table.concat(names, " ")`;

test("lua: a run does not depend on earlier runs", () => {
  const runner = new Runner();
  const first = runner.run(revealing);
  const disturbing = [
    "local t = {} for n = 1, 1e5 do t[n] = {n} end",
    "while true do end",
    "error('x')",
    "string.rep = nil KEYS.x = 1 getmetatable('').__index = nil",
    "cjson.encode_max_depth(1)",
    "return string.rep('x', 2^24)",
    "redis.setresp(3)",
    "local t = {} while true do t[#t + 1] = string.rep('x', 1e6) .. #t end",
  ];
  for (const script of disturbing) {
    runner.run(script);
    expect(runner.run(revealing), script).toBe(first);
  }
  expect(new Runner().run(revealing)).toBe(first);
});

test("lua: a command's reply becomes the value that redis-server gives", () => {
  const runner = new Runner();
  runner.call = (_args, reply) => {
    reply.array(4);
    reply.integer(7);
    reply.nil();
    reply.double(1.5);
    reply.map(1);
    reply.bulkText("a");
    reply.set(1);
    reply.bulkText("b");
    return 0;
  };
  const show = "local r = redis.call('x') return cjson.encode(r)";
  expect(runner.run(show)).toContain('[7,false,"1.5",["a",["b"]]]');
  expect(runner.run(`redis.setresp(3) ${show}`)).toContain(
    '[7,null,{"double":1.5},{"map":{"a":{"set":{"b":true}}}}]',
  );
});

test("lua: an error inside a command passes through the script unchanged", () => {
  const runner = new Runner();
  const broken = new Error("broken");
  runner.call = () => {
    throw broken;
  };
  expect(() => runner.run("return pcall(redis.call, 'x')")).toThrow(broken);
  expect(runner.run("return 1")).toBe(":1\r\n");
});
