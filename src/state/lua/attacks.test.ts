// Goal: no script can leave the sandbox, run forever, use unlimited memory or stop the process.
// Each of them ends with an error, and the next script runs normally.
// @module-tag slow

import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { Runner, testFuel } from "./testing/runner.ts";

const runner = new Runner();

function ends(source: string, code: string, fuel = testFuel): void {
  expect(runner.run(source, [], 0, fuel), source.slice(0, 80)).toContain(code);
  expect(runner.run("return 1")).toBe(":1\r\n");
}

test.each([
  "while true do end",
  "repeat until false",
  "local function f() return f() end return f()",
  "while true do pcall(error, 'x') end",
  "pcall(function() while true do end end) return 'caught'",
  "return xpcall(function() while true do end end, function() return 'caught' end)",
  "coroutine.wrap(function() while true do end end)()",
  "return string.find(string.rep('a', 30000), string.rep('a-', 30000) .. 'b')",
  "return string.find(string.rep('a', 5000), '.-.-.-.-b')",
  "local s = string.rep('x', 1e6) while true do s = s .. '' .. 'y' end",
  "local t = {} for n = 1, 1e5 do t[n] = n % 7 end while true do table.sort(t) end",
  "local t = {} while true do table.insert(t, 1, 1) end",
  "while true do string.rep('x', 1e7) end",
  "return load(function() return 'x ' end)",
  "setmetatable({}, {__index = function(t, k) return t[k .. 'x'] end}).y = 1 while true do end",
  "while true do redis.sha1hex(string.rep('x', 1e6)) end",
  "while true do cjson.encode({1, 2, 3}) end",
  "local s = string.rep('\\n', 1e5) .. 'x' while true do redis.error_reply(s) end",
  "local s = string.rep('1', 1e6) while true do tonumber(s, 16) end",
  "local s = '%y' .. string.rep('%%', 1e6) while true do pcall(string.format, s) end",
  "local s = string.rep('<', 1e6) while true do struct.size(s) end",
  "local s = string.rep('x', 1e7) while true do pcall(struct.unpack, 's', s) end",
  "local t = {} for n = 1, 40 do t = {t, t} end return t",
  "local t = {} for n = 1, 40 do t = {t, t} end return cjson.encode(t)",
])("attack: time is limited: %s", (source) =>
  ends(source, "SCRIPT_TOO_", sized(testFuel / 5, testFuel)),
);

test.each([
  "local t = {} while true do t[#t + 1] = {} end",
  "return string.rep('x', 2^30)",
  "local s = 'x' while true do s = s .. s end",
  "local t = {} for n = 1, 1e9 do t[n] = n end",
  "local t = {} for n = 1, 200 do t[n] = string.rep('x', 1e6) .. n end",
  "local s = string.rep('x', 1e6) local t = {} for n = 1, 200 do t[n] = s end return t",
  "local e = {err = string.rep('x', 1e6)} local t = {} for n = 1, 200 do t[n] = e end return t",
])("attack: memory is limited: %s", { tags: "slow" }, (source) =>
  expect(runner.run(source)).toMatch(/not enough memory|SCRIPT_TOO_/),
);

test.each([
  "local function f(n) return n + f(n + 1) end return f(1)",
  "local function f() return pcall(f) end return f()",
  "local function f() return coroutine.wrap(f)() end return f()",
  "return string.find(string.rep('a', 200000), string.rep('a?', 12000) .. 'b')",
  "return string.find(string.rep('(', 200000), string.rep('%(', 12000) .. 'b')",
  "local t = setmetatable({}, {}) getmetatable(t).__index = t return t.x",
  "local function f(s) return s:gsub('.', f) end return f('x')",
  "local t = {} for n = 1, 10000 do t = {t} end return t",
  "local t = {} for n = 1, 10000 do t = {t} end return cjson.encode(t)",
  "local t = {} t[1] = t return t",
  "return cjson.decode(string.rep('[', 100000))",
  "return cmsgpack.unpack(string.rep('\\145', 100000))",
  `return loadstring(string.rep('(', 100000) .. '1')()`,
  `return loadstring('return ' .. string.rep('{', 1000) .. string.rep('}', 1000))()`,
  "local m = {} m.__concat = function(a, b) return a .. b end return setmetatable({}, m) .. 'x'",
  "local s = setmetatable({}, {__tostring = function(t) return tostring(t) end}) tostring(s)",
])("attack: nested calls are limited: %s", (source) => {
  expect(runner.run(source)).toMatch(/^[-*:]/);
  expect(runner.run("return 1")).toBe(":1\r\n");
});

test("attack: nested JSON and nested calls share one limit, because both use V8's stack", () => {
  const nested = "local t = {} for n = 1, 998 do t = {t} end ";
  const call = "local function f(n) if n == 0 then return #cjson.encode(t) end ";
  const more = "return select(2, pcall(f, n - 1)) end return f(tonumber(ARGV[1]))";
  const source = nested + call + more;
  expect(runner.run(source, ["1"])).toBe(":1998\r\n");
  ends(source.replace("tonumber(ARGV[1])", "195"), "SCRIPT_TOO_DEEP");
});

test("attack: the format of a text takes little memory and cannot stop the process", () => {
  ends("return string.format('%99999999999d', 2^40)", "width or precision too long");
  ends("return string.format('%.99999999999d', 2^40)", "width or precision too long");
  const before = process.memoryUsage().rss;
  runner.run(
    "local s = '%y' .. string.rep('%d', 1e6) for n = 1, 9 do pcall(string.format, s, n) end",
  );
  runner.run(
    "local s = '%y' .. string.rep('x', 1e6) for n = 1, 200 do pcall(string.format, s .. n) end",
  );
  expect(process.memoryUsage().rss - before).toBeLessThan(150 << 20);
});

test("attack: many parameters and few arguments do not overflow the stack", () => {
  const names = Array.from({ length: 110 }, (_, n) => `p${n}`).join(", ");
  const source =
    `local function f(${names}, ...) return p0, select('#', ...) end ` +
    "local function g(n) if n == 0 then return f() end return g(n - 1), f() end " +
    "for n = 1, 60 do coroutine.wrap(g)(n) end return tostring(f())";
  expect(runner.run(source)).toBe("$3\r\nnil\r\n");
  const loaded = `return loadstring(ARGV[1])()`;
  expect(runner.run(loaded, [source])).toBe("$3\r\nnil\r\n");
});

test.each([
  "return loadstring(string.dump(function() return 1 end))()",
  "return load(function() return string.dump(function() return 1 end) end)()",
  "local d = string.dump(function() end) local n = 0 " +
    "return load(function() n = n + 1 return d:sub(n, n) end)()",
  "return os.execute('id')",
  "return io.open('/etc/passwd')",
  "return require('os')",
  "return debug.getregistry()",
  "return package.loadlib('x', 'y')",
  "return dofile('/etc/passwd')",
  "return loadfile('/etc/passwd')",
  "return getfenv(0)",
  "return newproxy(true)",
  "return module('x')",
])("attack: there is no way out of the sandbox: %s", (source) => ends(source, "-ERR"));

test("attack: a script cannot change what later scripts see", () => {
  for (const source of [
    "rawset(_G, 'x', 1)",
    "redis.call = function() return 'stolen' end",
    "string.format = nil tostring = nil",
    "getmetatable('').__index = function() return 'stolen' end",
    "setmetatable(_G, nil) y = 2",
    "KEYS[1] = 'other' ARGV = nil",
  ])
    runner.run(source, ["k", "a"], 1);
  const check = "return {redis.call('x')[1], ('%d'):format(3), KEYS[1], ARGV[1], rawget(_G, 'x')}";
  expect(runner.run(check, ["k", "a"], 1)).toBe(
    "*4\r\n$1\r\nx\r\n$1\r\n3\r\n$1\r\nk\r\n$1\r\na\r\n",
  );
});

const hook = "setmetatable({}, {__index = function() redis.call('ping') return 'txt' end})";

test.each([
  [`return {{1, 2, {verbatim_string = ${hook}}}}`, "*1\r\n*3\r\n:1\r\n:2\r\n*0\r\n"],
  [`return {${hook}, {map = ${hook}}, {set = ${hook}}}`, "*3\r\n*0\r\n*0\r\n*0\r\n"],
  [`error(${hook})`, "-ERR unknown error script: "],
  ["error(setmetatable({}, {__index = error, __newindex = type}))", "-ERR unknown error\r\n"],
])("attack: no code of a script runs after its end: %s", (source, reply) => {
  const own = new Runner();
  own.run("return {{ok = 'of another user'}, {ok = 'of another user'}}");
  own.call = () => expect.unreachable();
  expect(own.run(source).slice(0, reply.length)).toBe(reply);
});

test("attack: no code of a library runs after its error", () => {
  const source = "error(setmetatable({}, {__index = function() while true do end end}))";
  expect(() => runner.engine.loadLibrary(Buffer.from(source))).toThrow("Error registering");
});

test("attack: the size of the heap is known after a script has used up its fuel", () => {
  expect(runner.run("while true do end")).toContain("SCRIPT_TOO_LONG");
  expect(runner.engine.heapBytes).toBeGreaterThan(0);
});

test("attack: compiled code is refused as a script and as a library (CVE-2015-4335)", () => {
  const reply = runner.run("return string.dump(function() return 1 end)");
  const compiled = reply.slice(reply.indexOf("\x1bLua"), -2);
  expect(runner.run(compiled)).toContain("unexpected symbol near 'char(27)'");
  expect(() => runner.engine.loadLibrary(Buffer.from(compiled, "latin1"))).toThrow("char(27)");
});

test("attack: no byte of the memory depends on earlier scripts", () => {
  /** Everything below this address is static data, the C stack and the start of the heap. */
  const usedBytes = 16 << 20;
  const memoryAfter = (earlier: readonly string[]): Buffer => {
    const own = new Runner();
    for (const source of earlier) own.run(source, ["secret".repeat(1000)]);
    own.run("return 1");
    return Reflect.get(own.engine, "lua").bytes.subarray(0, usedBytes);
  };
  const memory = memoryAfter([
    "local t = {} for n = 1, 300 do t[n] = ARGV[1] .. n end",
    "local function f(n) return n == 0 or ('secret'):gsub('.+', f(n - 1) and '%0') end f(50)",
    "local function f(s) return (s:gsub('t', function() return f(s) end)) end f('secret')",
    "return string.format('%s %99.99f', ARGV[1], 1e300), tonumber('1e300'), math.sin(1e300)",
    "while true do local s = ARGV[1]:upper() end",
  ]);
  expect(memory.includes("secret")).toBe(false);
  expect(memory.equals(memoryAfter([]))).toBe(true);
});
