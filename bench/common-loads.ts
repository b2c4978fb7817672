/**
 * The loads that applications send most, with values of 20 to 100 bytes. `__rand_int__` is one of
 * `commonKeys` numbers.
 * @module
 */
import type { Load } from "./load.ts";

export const commonKeys = 100_000;
export const keyPrefix = "app:";

const key = (name: string): string => keyPrefix + name;
const text = (bytes: number): string => "v".repeat(bytes);
const member = "member:__rand_int__";
const many = (count: number, element: (n: number) => readonly string[]): string[] =>
  Array.from({ length: count }, (_, n) => element(n)).flat();

/** Takes a lock if it is free, and releases it if its holder asks again. */
const lockScript = `
  if redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', 30000) then return 1 end
  if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end
  return 0`;

const set = ["SET", key("key:__rand_int__"), text(100)];
const user = ["HSET", key("user:__rand_int__"), ...many(5, (n) => [`field${n}`, text(20)])];
const scores = ["ZADD", key("board"), "__rand_int__", member];
/** Number of commands after which random keys have covered 95 % of the key space. */
const allKeys = 3 * commonKeys;
/** Repeats the last two arguments in one command, which fills a server sooner. */
const inBulk = (start: readonly string[], command: readonly string[]) => ({
  command: [...start, ...many(100, () => command.slice(-2))],
  times: allKeys / 100,
});

const commands: Readonly<Record<string, Pick<Load, "command" | "before" | "consumes">>> = {
  SET: { command: set },
  "SET EX": { command: [...set, "EX", "3600"] },
  GET: { command: ["GET", key("key:__rand_int__")], before: inBulk(["MSET"], set) },
  INCR: { command: ["INCR", key("counter:__rand_int__")] },
  "HSET, many hashes": { command: ["HSET", key("user:__rand_int__"), "name", text(20)] },
  "HSET, one hash": { command: ["HSET", key("hash"), member, text(20)] },
  HGETALL: {
    command: ["HGETALL", key("user:__rand_int__")],
    before: { command: user, times: allKeys },
  },
  LPUSH: { command: ["LPUSH", key("list"), text(50)] },
  RPOP: {
    command: ["RPOP", key("queue")],
    before: { command: ["LPUSH", key("queue"), ...many(100, () => [text(20)])], times: 30_000 },
    consumes: true,
  },
  SADD: { command: ["SADD", key("set"), member] },
  ZADD: { command: scores },
  ZRANGE: {
    command: ["ZRANGE", key("board"), "0", "19"],
    before: inBulk(["ZADD", key("board")], scores),
  },
  XADD: { command: ["XADD", key("events"), "*", "kind", "click", "data", text(50)] },
  "lock script": { command: ["EVAL", lockScript, "1", key("lock:__rand_int__"), text(20)] },
};

/** One command at a time, then 16 pipelined. */
export const commonLoads: readonly Load[] = [1, 16].flatMap((pipeline) =>
  Object.entries(commands).map(([name, load]) => ({
    ...load,
    pipeline,
    requests: 0,
    name: pipeline === 1 ? name : `${name} -P 16`,
  })),
);
