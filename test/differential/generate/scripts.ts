/**
 * Random scripts and functions. Most run random commands, and `innerCommands` finds these again, so
 * that their replies are compared like all others.
 * @module
 */
import { createHash } from "node:crypto";
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

type Command = readonly Buffer[];

/** Each returns the reply to the command in ARGV. */
const single = [
  "return redis.pcall(unpack(ARGV))",
  "return redis.call(unpack(ARGV))",
  "local ok, reply = pcall(redis.call, unpack(ARGV)) return reply",
  "redis.setresp(3) return redis.pcall(unpack(ARGV))",
  "local reply = redis.pcall(unpack(ARGV)) redis.call('set', 'other', 1) return reply",
];
/** Returns the replies to all commands in ARGV. Before each is its number of words. */
const many = `local replies, at = {}, 1
while at <= #ARGV do
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + 1 + ARGV[at]
end
return replies`;
const digestOf = (source: string): string => createHash("sha1").update(source).digest("hex");
const digests = [...single, many].map(digestOf);

/** Scripts with another result, which does not depend on random choices of the server. */
const sources = [
  "local n = #redis.call('spop', KEYS[1], ARGV[1]) " +
    "local left = redis.call('scard', KEYS[1]) redis.call('del', KEYS[1]) return {n, left}",
  "return redis.call('restore', KEYS[2], 10000000, redis.call('dump', KEYS[1]), 'REPLACE')",
  "redis.call('restore', KEYS[2], 0, redis.call('dump', KEYS[1]), 'REPLACE') " +
    "return redis.call('object', 'encoding', KEYS[2])",
  "return {KEYS[1], ARGV[1], #KEYS, #ARGV, tonumber(ARGV[1])}",
  "return cjson.encode(redis.call('lrange', KEYS[1], 0, -1))",
  "return cmsgpack.unpack(cmsgpack.pack(redis.call('lrange', KEYS[1], 0, -1)))",
  "return redis.sha1hex(ARGV[1])",
  "return redis.error_reply(ARGV[1])",
  "return redis.status_reply(ARGV[1])",
  "return tostring(tonumber(ARGV[1]))",
  "return string.format('%q %s', ARGV[1], ARGV[1])",
  // Redis sends a line break in this error as it is, which breaks the protocol.
  "redis.call('lpush', KEYS[1], ARGV[1]) error((ARGV[1]:gsub('[\\r\\n]', '')))",
  "return x",
  "return }",
  "#!lua flags=no-writes\nreturn redis.call('append', KEYS[1], ARGV[1])",
  "",
];

const library = `#!lua name=mylib
redis.register_function("perform", function(keys, args) return redis.pcall(unpack(args)) end)
redis.register_function{function_name="read", flags={"no-writes"},
  callback=function(keys, args) return redis.pcall(unpack(args)) end}
redis.register_function("values", function(keys, args) return {keys[1], args[1], #keys} end)`;

const sized = (command: Command): (string | Buffer)[] => [`${command.length}`, ...command];

/** @param inner - Generates a command that scripts may run. */
export function scriptCommands(inner: (w: Words) => Command): readonly Maker[] {
  const evaluate: Maker = (w) => ["eval", w.choices.of(single), "0", ...inner(w)];
  const keysAndValue = (w: Words): (string | Buffer)[] => {
    const [one, other] = w.keyPair();
    const value = w.choices.once(2) ? `${w.choices.below(9)}` : w.value();
    return [w.choices.once(30) ? w.integer() : "2", one, other, value];
  };
  return [
    evaluate,
    evaluate,
    evaluate,
    (w) => ["eval", many, "0", ...w.choices.list(w.choices.below(5), () => sized(inner(w))).flat()],
    // Strongroom does not store scripts of EVAL_RO, so these have digests of their own.
    (w) => ["eval_ro", `${w.choices.of(single)} `, "0", ...inner(w)],
    (w) => ["evalsha", w.choices.of(digests.slice(0, -1)), "0", ...inner(w)],
    (w) => ["evalsha_ro", w.choices.of(digests.slice(0, -1)).toUpperCase(), "0", ...inner(w)],
    (w) => ["eval", w.choices.of(sources), ...keysAndValue(w)],
    (w) => ["eval", w.choices.of(sources), ...keysAndValue(w)],
    (w) => ["script", "load", w.choices.of([...single, many, ...sources])],
    (w) => ["script", "exists", w.choices.of(digests), w.choices.of(digests), "x"],
    (w) => ["fcall", w.choices.of(["perform", "perform", "read"]), "0", ...inner(w)],
    (w) => ["fcall_ro", w.choices.of(["perform", "read", "read"]), "0", ...inner(w)],
    (w) => ["fcall", w.choices.of(["values", "none"]), ...keysAndValue(w)],
    (w) => ["function", "load", ...w.options(2, () => ["REPLACE"]), library],
    (w) => ["function", w.choices.of(["list", "stats", "dump", "help"])],
    (w) =>
      w.choices.once(5)
        ? w.choices.of([
            ["function", "flush"],
            ["script", "flush"],
            ["function", "delete", "mylib"],
          ])
        : ["function", "list", "libraryname", w.choices.of(["my*", "x"])],
  ];
}

const nameOf = (args: Command): string => String(args[0]).toLowerCase();

/** Position of the first value after the keys. */
const valuesAt = (args: Command): number => 3 + Math.max(0, Number(args[2]) || 0);

/** The command that this call runs and whose reply it returns; null if there is none. */
export function innerCommand(args: Command): Command | null {
  const values = args.slice(valuesAt(args));
  return /^(eval|fcall)/.test(nameOf(args)) && values.length > 0 ? values : null;
}

/** The same if the call returns an array of replies to several commands. */
export function innerCommands(args: Command): readonly Command[] | null {
  if (nameOf(args) !== "eval" || String(args[1]) !== many) return null;
  const commands: Command[] = [];
  for (let at = valuesAt(args); at < args.length;) {
    const next = at + 1 + Number(args[at]);
    commands.push(args.slice(at + 1, next));
    at = next;
  }
  return commands;
}
