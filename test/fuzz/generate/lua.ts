/**
 * Hostile Lua: every function of the libraries with any arguments, metamethods that call commands
 * or fail, coroutines, endless work, and results that are huge, deep or contain themselves.
 * @module
 */
import { sha1Hex } from "../../../src/platform/process/lua-file.ts";
import type { Choices } from "../../differential/random.ts";
import type { Command } from "../steps.ts";
import type { Commands } from "./commands.ts";
import { bytesOf, edge, mutate, randomBytes } from "./values.ts";

const libraries: Readonly<Record<string, string>> = {
  _G: `assert collectgarbage error gcinfo getmetatable ipairs load loadstring next pairs pcall
    rawequal rawget rawset select setmetatable tonumber tostring type unpack unpack xpcall`,
  string: "byte char dump find format gmatch gsub len lower match rep reverse sub upper",
  table: "concat foreach foreachi getn insert maxn remove sort",
  math: "floor fmod frexp ldexp max modf pow random randomseed sin",
  coroutine: "create resume running status wrap yield",
  bit: "tobit tohex bnot band lshift rol bswap",
  cjson: `encode encode decode decode new encode_max_depth decode_max_depth encode_sparse_array
    encode_number_precision encode_invalid_numbers decode_invalid_numbers`,
  cmsgpack: "pack unpack unpack_one unpack_limit",
  struct: "pack unpack size",
  redis: "call pcall sha1hex log setresp status_reply error_reply acl_check_cmd set_repl",
};
const functions = Object.entries(libraries).flatMap(([library, names]) =>
  names.split(/\s+/).map((name) => `${library}.${name}`),
);
const events = `index index index newindex call tostring concat eq lt le len unm add gc mode
metatable`.split(/\s/);
/** Fields that give a result or an error a meaning. */
const fields = `err ok double map set big_number verbatim_string verbatim_string verbatim_string
format string source line`.split(/\s/);
const numbers = ["0", "1", "-1", "2", "3", "0.5", "-0", "0/0", "1/0", "-1/0", "1e308", "7999"];
const texts = [
  ...["", "txt", "a\r\n+b", "\xff\xfe", "\0", "count", "collect", "step", "setpause", "kv", "#"],
  ...["%s%d%q", "%99.99f", "%c%x", "%", "(.-)(%b())", "%f[%w]%1", "()", ".-.-.-b", "[^", "%0"],
  ...[">I8i3", "c0", "bc0s", "!8d", "i33", "c2147483647", '{"a":[1,"\\ud800"]}', "[", "1e999"],
  ...["\x91", "\xdd\xff\xff\xff\xff", "\x81\xc0\x01", "\x81\xcb\xff\xf8\0\0\0\0\0\0\x01"],
  ...["return ...", "\x1bLuaQ\0\x01\x04\x04\x04\x08\0", "[==[", "ping", "get", "ERR x"],
];
const variables = ["a", "b", "c"];

/** Functions that need arguments of certain types to get beyond their checks. */
const signatures: Readonly<Record<string, string>> = {
  "_G.unpack": "tnn",
  "_G.select": "nvv",
  "_G.tonumber": "sn",
  "_G.collectgarbage": "sn",
  "_G.xpcall": "ff",
  "_G.load": "fs",
  "_G.error": "vn",
  "_G.rawset": "tvv",
  "_G.next": "tv",
  "string.rep": "sn",
  "string.sub": "snn",
  "string.byte": "snn",
  "string.find": "ssn",
  "string.gsub": "ssvn",
  "string.format": "svvv",
  "table.concat": "tsnn",
  "bit.tohex": "nn",
  "table.insert": "tnv",
  "table.remove": "tn",
  "table.sort": "tf",
  "struct.pack": "svv",
  "struct.unpack": "ssn",
  "cjson.decode": "s",
  "cjson.encode": "t",
  "cmsgpack.pack": "tv",
  "cmsgpack.unpack": "s",
  "cmsgpack.unpack_limit": "snn",
  "math.random": "nn",
};

/** A Lua string with these bytes. */
function literal(text: string): string {
  const escaped = (byte: string): string => `\\${String(byte.charCodeAt(0)).padStart(3, "0")}`;
  return `'${text.replace(/[^ -~]|['\\]/g, escaped)}'`;
}

/** Each method returns source code. `depth` is the nesting that it may still use. */
export class Scripts {
  private readonly c: Choices;
  private readonly commands: Commands;

  constructor(choices: Choices, commands: Commands) {
    this.c = choices;
    this.commands = commands;
  }

  /** The commands that run one new script or function. */
  next(): Command[] {
    const { c } = this;
    const body = this.script();
    const source = c.once(30) ? mutate(c, body) : body;
    const values = ["1", this.commands.key(null), "x", "3"];
    const suffix = c.once(6) ? "_ro" : "";
    const kind = c.below(12);
    if (kind === 0) {
      const call = [`evalsha${suffix}`, sha1Hex(bytesOf(source)), ...values];
      return [["script", "load", source], call];
    }
    if (kind === 1) {
      const load = ["function", "load", "replace", this.library(source)];
      return [load, [`fcall${suffix}`, "f", ...values]];
    }
    const shebang = kind === 2 ? c.of(["#!lua\n", "#!lua flags=no-writes\n", "#!", "\x1bLua"]) : "";
    return [[`eval${suffix}`, shebang + source, ...values]];
  }

  /** A library with the function `f`. */
  library(body = this.script()): string {
    const { c } = this;
    const loading = c.once(2) ? `local a, b, c = {}, 'x', 1 ${this.statement(2)}` : "";
    const flags = c.once(4) ? "'no-writes'" : "";
    const callback = `function(KEYS, ARGV) ${body} end`;
    const fields = `function_name = 'f', flags = {${flags}}, callback = ${callback}`;
    return `#!lua name=lib\n${loading} redis.register_function{${fields}}`;
  }

  private script(): string {
    const { c } = this;
    const start = `local a, b, c = {}, ${this.string()}, ${this.number()} a = ${this.table(1)}`;
    const guarded = (): string =>
      c.once(4) ? this.statement(3) : `pcall(function() ${this.statement(3)} end)`;
    // The key makes a difference between the replicas visible.
    const all = "tostring(a) .. tostring(b) .. tostring(c) .. gcinfo() .. math.random()";
    const note = c.once(2) ? `redis.pcall('set', 'seen', redis.sha1hex(${all}))` : "";
    const result = c.once(6) ? this.lazy() : c.once(2) ? this.table(3) : this.value(3);
    const end = c.once(6) ? `error(${result})` : `return ${result}`;
    return [start, ...c.list(c.below(4), guarded), note, end].join(" ");
  }

  /** A result whose missing fields run code, at any depth. */
  private lazy(): string {
    const { c } = this;
    let result = `setmetatable({}, {__index = ${this.function(1)}})`;
    for (let depth = c.below(4); depth > 0; depth--)
      result = c.once(2)
        ? `{${"1, ".repeat(c.below(9))}${result}}`
        : `{${c.of(fields)} = ${result}}`;
    return result;
  }

  private statement(depth: number): string {
    const { c } = this;
    const value = (): string => this.value(depth - 1);
    const inner = (): string => (depth > 0 ? this.statement(depth - 1) : "");
    const name = c.of(variables);
    if (c.once(25)) return `while true do ${c.once(2) ? inner() : ""} end`;
    return c.of([
      () => `${name} = ${value()}`,
      () => `${name} = ${this.call(depth)}`,
      () => `${name} = {${this.call(depth)}}`,
      () => `${name} = ${this.command()}`,
      () => `a[${value()}] = ${value()}`,
      () => `${c.of([...functions, "getmetatable('').__index", "KEYS", "x"])} = ${value()}`,
      () => `for n = 1, ${c.of([2, 30, 600, 20_000])} do ${inner()} end`,
      () =>
        `for n = 1, ${c.of([30, 499, 1001])} do a = ${c.of(["{a}", "{a, a}", "{map={a}}"])} end`,
      () => `for k, v in pairs(a) do ${inner()} end`,
      () => `local function f(...) ${inner()} return ${this.recursion()} end ${name} = f()`,
      () => `local co = coroutine.wrap(${this.function(depth)}) ${name} = co(a) b = co(co)`,
      () => `redis.setresp(3) collectgarbage(${c.of(["", "'setpause', 0", "'setstepmul', 1e9"])})`,
    ])();
  }

  private recursion(): string {
    return this.c.of([
      ...["f(1, ...)", "1 + f()", "pcall(f)", "xpcall(f, f)", "coroutine.wrap(f)()", "load(f)"],
      ...["('x'):gsub('.', f)", "table.sort({1, 2}, f)", "setmetatable({}, {__index = f}).x"],
    ]);
  }

  private value(depth: number): string {
    const { c } = this;
    const simple = [
      () => this.number(),
      () => this.string(),
      () => c.of(variables),
      () => c.of(["nil", "true", "false", "cjson.null", "KEYS[1]", "ARGV", "_G", "redis"]),
    ];
    if (depth <= 0) return c.of(simple)();
    const operand = (): string => `(${this.value(depth - 1)})`;
    return c.of([
      ...simple,
      () => this.table(depth),
      () => this.table(depth),
      () => this.function(depth),
      () => this.call(depth),
      () => `select(2, pcall(function() return ${this.call(depth)} end))`,
      () => this.command(),
      () => `${operand()} ${c.of(["..", "+", "%", "^", "<", "==", "or"])} ${operand()}`,
    ])();
  }

  private number(): string {
    const { c } = this;
    if (c.once(5)) return c.of(["2147483647", "-2147483648"]);
    return c.once(3) ? String(edge(c)) : c.of(numbers);
  }

  private string(): string {
    const { c } = this;
    const text = literal(c.once(8) ? randomBytes(c, c.below(12)) : c.of(texts));
    if (c.once(12)) return `(${text}):rep(${c.of([100, 100, 3000, 3000, 100_000])})`;
    return c.once(40) ? "string.dump(function() return 1 end)" : text;
  }

  private function(depth: number): string {
    const { c } = this;
    if (c.once(6)) return c.of(functions);
    const work = c.of([
      () => "",
      () => `local r = ${this.command()}`,
      () => `local r = ${this.command()}`,
      () => c.of(["coroutine.yield(...)", "collectgarbage()", "error(a)", "a[1] = nil"]),
      () => (depth > 0 ? this.statement(depth - 1) : ""),
    ])();
    return `function(...) ${work} return ${c.once(2) ? this.string() : this.value(depth - 1)} end`;
  }

  private table(depth: number): string {
    const { c } = this;
    const item = (): string =>
      c.once(3) && depth > 0 ? this.table(depth - 1) : this.value(depth - 1);
    const hooked = (table: string): string => {
      const hooks = c.list(1 + c.below(2), () => `__${c.of(events)} = ${this.function(depth - 1)}`);
      return `setmetatable(${table}, {${hooks.join(", ")}})`;
    };
    const field = (): string => `${c.of(fields)} = ${c.once(3) ? hooked("{}") : item()}`;
    const plain = c.of([
      () => `{${c.list(c.below(4), item).join(", ")}}`,
      () => `{1, 2, 3, 4, 5, 6, 7, 8, ${item()}}`,
      () => `{${c.list(1 + c.below(2), field).join(", ")}}`,
      () => `{${field()}}`,
      () => `{verbatim_string = {format = ${this.string()}, string = ${this.string()}}}`,
      () => `{[${this.number()}] = ${item()}}`,
    ])();
    return c.once(4) ? hooked(plain) : plain;
  }

  private call(depth: number): string {
    const { c } = this;
    const name = c.of(c.once(2) ? functions : Object.keys(signatures));
    const byType: Readonly<Record<string, () => string>> = {
      n: () => this.number(),
      s: () => this.string(),
      t: () => (c.once(2) ? "a" : this.table(depth - 1)),
      f: () => this.function(depth - 1),
      v: () => this.value(depth - 1),
    };
    const types = (c.once(5) ? undefined : signatures[name]) ?? "v".repeat(c.below(4));
    return `${name}(${[...types].map((type) => byType[type]()).join(", ")})`;
  }

  private command(): string {
    const { c, commands } = this;
    const short = [["ping"], ["time"], ["dbsize"], ["randomkey"], ["select", "1"], ["keys", "*"]];
    const words = c.once(3) ? c.of(short) : c.once(12) ? commands.server() : commands.data();
    const args = words.slice(0, 12).map((word) => literal(word.slice(0, 200)));
    return `redis.${c.once(4) ? "call" : "pcall"}(${args.join(", ")})`;
  }
}
