/**
 * The cases of the sweep. Each names its data (see sweep-data.ts), and returns the commands of one
 * operation. An operation must keep the size of its data, and must find something to do every time.
 *
 * Spaces separate the words of a command, except between single quotes. `lua:NAME` stands for one
 * of the `scripts`, `sha:NAME` for its hash, and `dump:KEY` for the DUMP payload of a key.
 * @module
 */
import { unlock } from "./application-loads.ts";
import { wordOf } from "./documents.ts";
import { element as e } from "./sweep-data.ts";

export interface Variables {
  /** The number of elements: 10 or 100,000. */
  readonly n: number;
  /** The number of bytes: 100 or 1,000,000. */
  readonly b: number;
  /** A text of `b` bytes. */
  readonly value: string;
  /** The number of the operation, from 0. */
  readonly i: number;
  /** Its number within its round. */
  readonly s: number;
  /** A random whole number below `n`. */
  readonly r: number;
  /** The same random choice, scaled to another limit. */
  below(limit: number): number;
  /** Further numbers below `n`, which are far apart. */
  other(j: number): number;
}

export type Operation = (variables: Variables) => string | readonly string[];

export interface Case {
  readonly data: readonly string[];
  readonly operation: Operation;
  /** Runs before the first round, and is not measured. */
  readonly once?: Operation;
  /** Prepares one operation, and is not measured. A round begins with all its preparations. */
  readonly before?: Operation;
  /** The time that a node gets after a round for work that it has put off, which counts too. */
  readonly waitMs?: number;
  /** The number of operations that are sent before their replies are read, if not 256. */
  readonly pipeline?: number;
}

/** Cases by their family and their name. */
export type Families = Readonly<Record<string, Readonly<Record<string, Case>>>>;

export const scripts: Readonly<Record<string, string>> = {
  one: "return 1",
  length: "return #redis.call('GET', KEYS[1])",
  unlock,
  increments: "for k = 1, 10 do redis.call('HINCRBY', KEYS[1], ARGV[1], k) end return 1",
  sum: `
    local sum = 0
    for _, v in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do sum = sum + v end
    return sum`,
  json: "return #cjson.decode(cjson.encode({text = ARGV[1], tries = 3})).text",
};

function on(data: string, operation: Operation, more: Partial<Case> = {}): Case {
  return { data: data.match(/\S+/g) ?? [], operation, ...more };
}

const times = (count: number, words: (j: number) => string): string =>
  Array.from({ length: count }, (_, j) => words(j)).join(" ");

/** A case whose operation uses up a copy of the key. */
const onCopy = (key: string, operation: Operation, more: Partial<Case> = {}): Case =>
  on(key, operation, { before: ({ s }) => `COPY ${key} copy${s} REPLACE`, ...more });

/** These are compared with Redis. */
export const coreFamilies: Families = {
  strings: {
    GET: on("string", () => "GET string"),
    SET: on("string", ({ value }) => `SET string ${value}`),
    "SET with EX and GET": on("string", ({ value }) => `SET string ${value} EX 3600 GET`),
    "GETRANGE of 20 bytes": on(
      "string",
      ({ b, below }) => `GETRANGE string ${below(b - 20)} ${below(b - 20) + 19}`,
    ),
    "SETRANGE of 16 bytes": on(
      "string",
      ({ b, i, below }) => `SETRANGE string ${below(b - 16)} ${e(i)}`,
    ),
    "GET of a random key": on("keys", ({ r }) => `GET key:${r}`),
    "SET of a random key": on("keys", ({ n, r }) => `SET key:${r} ${(r * 7919) % n}`),
    "INCRBY and DECRBY": on("keys", ({ r }) => [`INCRBY key:${r} 5`, `DECRBY key:${r} 5`]),
    "MGET of 10": on("keys", ({ other }) => `MGET ${times(10, (j) => `key:${other(j)}`)}`),
    "MSET of 10": on(
      "keys",
      ({ n, other }) => `MSET ${times(10, (j) => `key:${other(j)} ${(other(j) * 7919) % n}`)}`,
    ),
    "lock with SET NX and DELEX": on("keys", ({ i, r }) => [
      `SET lock:${r} ${e(i)} NX PX 30000`,
      `DELEX lock:${r} IFEQ ${e(i)}`,
    ]),
  },
  bitmaps: {
    SETBIT: on("bits", ({ b, i, below }) => `SETBIT bits ${below(b * 8)} ${i % 2}`),
    GETBIT: on("bits", ({ b, below }) => `GETBIT bits ${below(b * 8)}`),
    BITCOUNT: on("bits", () => "BITCOUNT bits"),
    "BITPOS of the last bit": on("", () => "BITPOS sparse 1", {
      once: ({ b }) => `SETRANGE sparse 0 ${"\0".repeat(b - 1)}a`,
    }),
    "BITOP AND": on("bits bits2", () => "BITOP AND result bits bits2"),
    "BITFIELD INCRBY": on("bits", ({ b, below }) => `BITFIELD bits INCRBY u16 #${below(b / 2)} 1`),
  },
  HyperLogLog: {
    "PFADD of a known element": on("hll", ({ r }) => `PFADD hll ${e(r)}`),
    "PFCOUNT, cached": on("hll", () => "PFCOUNT hll"),
    "PFCOUNT of two": on("hll hll2", () => "PFCOUNT hll hll2"),
    PFMERGE: on("hll hll2", () => "PFMERGE result hll hll2"),
  },
  hashes: {
    HGET: on("hash", ({ r }) => `HGET hash ${e(r)}`),
    HSET: on("hash", ({ i, r }) => `HSET hash ${e(r)} ${i}`),
    "HSET and HDEL of a new field": on("hash", ({ r }) => [
      `HSET hash ${e(r)}+ 1`,
      `HDEL hash ${e(r)}+`,
    ]),
    "HSET of 10": on(
      "hash",
      ({ i, other }) => `HSET hash ${times(10, (j) => `${e(other(j))} ${i}`)}`,
    ),
    "HMGET of 10": on("hash", ({ other }) => `HMGET hash ${times(10, (j) => e(other(j)))}`),
    HINCRBY: on("hash", ({ r }) => `HINCRBY hash ${e(r)} 1`),
    HGETALL: on("hash", () => "HGETALL hash"),
    "HSCAN of 100": on("hash", () => "HSCAN hash 0 COUNT 100"),
    "HGET with field TTLs": on("timed", ({ r }) => `HGET timed ${e(r)}`),
    HEXPIRE: on("timed", ({ i, r }) => `HEXPIRE timed ${3600 + i} FIELDS 1 ${e(r)}`),
    HSETEX: on("timed", ({ i, r }) => `HSETEX timed EX 3600 FIELDS 1 ${e(r)} ${i}`),
    HTTL: on("timed", ({ r }) => `HTTL timed FIELDS 1 ${e(r)}`),
  },
  lists: {
    "RPUSH and LPOP": on("list", ({ i }) => [`RPUSH list ${e(i)}`, "LPOP list"]),
    "RPUSH and LPOP of 100": on("list", () => [
      `RPUSH list ${times(100, (j) => e(j))}`,
      "LPOP list 100",
    ]),
    "LPUSH and LTRIM": on("list", ({ n, i }) => [`LPUSH list ${e(i)}`, `LTRIM list 0 ${n - 1}`]),
    LMOVE: on("list", () => "LMOVE list list LEFT RIGHT"),
    LINDEX: on("list", ({ r }) => `LINDEX list ${r}`),
    LSET: on("list", ({ i, r }) => `LSET list ${r} ${e(i)}`),
    "LRANGE of 10": on("list", () => "LRANGE list 0 9"),
    "LRANGE of all": on("list", () => "LRANGE list 0 -1"),
    "LPOS of the middle": on("list", ({ n }) => `LPOS list ${e(n / 2)}`),
  },
  sets: {
    SISMEMBER: on("set", ({ r }) => `SISMEMBER set ${e(r)}`),
    "SADD and SREM": on("set", ({ r }) => [`SADD set ${e(r)}+`, `SREM set ${e(r)}+`]),
    "SADD and SREM of 100": on("set", ({ r }) => [
      `SADD set ${times(100, (j) => `${e(r)}+${j}`)}`,
      `SREM set ${times(100, (j) => `${e(r)}+${j}`)}`,
    ]),
    "SADD and SPOP": on("set", ({ n, i }) => [`SADD set ${e(n + i)}`, "SPOP set"]),
    "SRANDMEMBER of 5": on("set", () => "SRANDMEMBER set 5"),
    SMEMBERS: on("set", () => "SMEMBERS set"),
    SINTER: on("set set2", () => "SINTER set set2"),
    SUNIONSTORE: on("set set2", () => "SUNIONSTORE result set set2"),
  },
  "sorted sets": {
    ZSCORE: on("zset", ({ r }) => `ZSCORE zset ${e(r)}`),
    ZRANK: on("zset", ({ r }) => `ZRANK zset ${e(r)}`),
    "ZADD of a new score": on("zset", ({ n, i, r }) => `ZADD zset ${(i * 7919) % (n + 1)} ${e(r)}`),
    ZINCRBY: on("zset", ({ r }) => `ZINCRBY zset 1.5 ${e(r)}`),
    "ZADD and ZREM of 100": on("zset", ({ other }) => [
      `ZADD zset ${times(100, (j) => `${other(j)} new${j}`)}`,
      `ZREM zset ${times(100, (j) => `new${j}`)}`,
    ]),
    "ZADD and ZPOPMIN": on("zset", ({ n, i }) => [
      `ZADD zset ${n + i} ${e(n + i)}`,
      "ZPOPMIN zset",
    ]),
    "ZADD and ZREMRANGEBYSCORE": on("zset", ({ n, i }) => [
      `ZADD zset ${n + i} ${e(n + i)}`,
      `ZREMRANGEBYSCORE zset -inf ${i}`,
    ]),
    "ZREMRANGEBYRANK of a tenth": onCopy(
      "zset",
      ({ n, s }) => `ZREMRANGEBYRANK copy${s} 0 ${n / 10 - 1}`,
    ),
    "ZRANGE of the top 10": on("zset", () => "ZRANGE zset 0 9 REV WITHSCORES"),
    "ZRANGE BYSCORE with LIMIT": on("zset", ({ r }) => `ZRANGE zset ${r} +inf BYSCORE LIMIT 0 10`),
    "ZRANGE of all": on("zset", () => "ZRANGE zset 0 -1 WITHSCORES"),
    ZCOUNT: on("zset", ({ r }) => `ZCOUNT zset ${r >> 1} ${r}`),
    ZINTERSTORE: on("zset zset2", () => "ZINTERSTORE result 2 zset zset2"),
  },
  geo: {
    GEOADD: on(
      "geo",
      ({ i, r, below }) =>
        `GEOADD geo ${10 + below(100_000) / 1e6} ${50 + (i % 997) / 10_000} ${e(r)}`,
    ),
    GEOPOS: on("geo", ({ r }) => `GEOPOS geo ${e(r)}`),
    GEODIST: on("geo", ({ n, r }) => `GEODIST geo ${e(r)} ${e((r + 1) % n)} km`),
    "GEOSEARCH within 1 km": on(
      "geo",
      ({ r }) => `GEOSEARCH geo FROMMEMBER ${e(r)} BYRADIUS 1 km ASC WITHDIST`,
    ),
    "GEOSEARCH, nearest 10 in a box": on(
      "geo",
      () => "GEOSEARCH geo FROMLONLAT 10 50 BYBOX 10 10 km ASC COUNT 10",
    ),
  },
  streams: {
    "XADD with MAXLEN": on("stream", ({ n, i }) => `XADD stream MAXLEN ${n} * job ${e(i)}`),
    "XADD and XDEL": on("stream", ({ n, i }) => [
      `XADD stream ${n + i + 1}-0 job ${e(i)}`,
      `XDEL stream ${i + 1}-0`,
    ]),
    "XRANGE of 10": on("stream", ({ r }) => `XRANGE stream ${r + 1} + COUNT 10`),
    "XRANGE of all": on("stream", () => "XRANGE stream - +"),
    "XREAD of the last entry": on("stream", ({ n }) => `XREAD COUNT 10 STREAMS stream ${n - 1}-0`),
    "XADD, XREADGROUP and XACK": on("stream", ({ n, i }) => [
      `XADD stream MAXLEN ${n} ${n + i + 1}-0 job ${e(i)}`,
      "XREADGROUP GROUP group ada COUNT 1 STREAMS stream >",
      `XACK stream group ${n + i + 1}-0`,
    ]),
    "XREADGROUP of 10 with NOACK": on("stream", ({ n, below }) => [
      `XGROUP SETID stream group ${below(n - 9)}`,
      "XREADGROUP GROUP group ada COUNT 10 NOACK STREAMS stream >",
    ]),
    "XPENDING of 10": on("pending", () => "XPENDING pending group - + 10"),
    "XAUTOCLAIM of 5": on(
      "pending",
      ({ i, r }) => `XAUTOCLAIM pending group worker${i % 3} 0 ${r + 1} COUNT 5`,
    ),
    "XINFO STREAM": on("stream", () => "XINFO STREAM stream"),
  },
  SORT: {
    "SORT of numbers": on("numbers", () => "SORT numbers"),
    "SORT ALPHA with LIMIT": on("set", () => "SORT set ALPHA LIMIT 0 10"),
    "SORT BY other keys": on("keys numbers", () => "SORT numbers BY key:* LIMIT 0 10 GET key:*"),
  },
  "SCAN, KEYS": {
    "SCAN of 100": on("keys", () => "SCAN 0 COUNT 100"),
    "SCAN MATCH of 1,000": on("keys", () => "SCAN 0 MATCH key:*77 COUNT 1000"),
    "KEYS with one match": on("keys", () => "KEYS *y:7"),
    RANDOMKEY: on("keys", () => "RANDOMKEY"),
  },
  "whole keys": {
    EXISTS: on("keys", ({ r }) => `EXISTS key:${r}`),
    "TYPE and TTL": on("keys", ({ r }) => [`TYPE key:${r}`, `TTL key:${r}`]),
    "EXPIRE and PERSIST": on("keys", ({ r }) => [`EXPIRE key:${r} 3600`, `PERSIST key:${r}`]),
    "RENAME of a hash, and back": on("hash", () => ["RENAME hash other", "RENAME other hash"]),
    "COPY of a sorted set": on("zset", () => "COPY zset other REPLACE"),
    "DEL of a list": onCopy("list", ({ s }) => `DEL copy${s}`, { waitMs: 400 }),
    "DUMP of a hash": on("hash", () => "DUMP hash"),
    "RESTORE of a set": on("set", () => "RESTORE other 0 dump:set REPLACE"),
  },
  transactions: {
    "INCR and EXPIRE": on("keys", ({ r }) => [
      "MULTI",
      `INCR hits:${r}`,
      `EXPIRE hits:${r} 60`,
      "EXEC",
      `DEL hits:${r}`,
    ]),
    "WATCH, HGET and HSET": on(
      "hash",
      ({ i, r }) => ["WATCH hash", `HGET hash ${e(r)}`, "MULTI", `HSET hash ${e(r)} ${i}`, "EXEC"],
      { pipeline: 1 },
    ),
    "LPUSH and LTRIM": on("list", ({ n, i }) => [
      "MULTI",
      `LPUSH list ${e(i)}`,
      `LTRIM list 0 ${n - 1}`,
      "EXEC",
    ]),
    "rate limit in a sorted set": on("zset", ({ n, i }) => [
      "MULTI",
      `ZREMRANGEBYSCORE zset -inf ${i}`,
      `ZADD zset ${n + i} ${e(n + i)}`,
      "ZCARD zset",
      "EXPIRE zset 600",
      "EXEC",
    ]),
    "ten reads": on("keys", ({ other }) => [
      "MULTI",
      ...Array.from({ length: 10 }, (_, j) => `GET key:${other(j)}`),
      "EXEC",
    ]),
  },
  scripts: {
    "return 1": on("keys", () => "EVALSHA sha:one 0"),
    "EVAL of one GET": on("string", () => "EVAL lua:length 1 string"),
    "release of a lock": on("keys", ({ i, r }) => [
      `SET lock:${r} ${i}`,
      `EVALSHA sha:unlock 1 lock:${r} ${i}`,
    ]),
    "ten HINCRBY": on("hash", ({ r }) => `EVALSHA sha:increments 1 hash ${e(r)}`),
    "sum of a list": on("numbers", () => "EVALSHA sha:sum 1 numbers"),
    "cjson of an argument": on("", ({ value }) => `EVALSHA sha:json 0 ${value}`),
  },
  server: {
    INFO: on("keys", () => "INFO"),
    "INFO beside other clients": on("clients", () => "INFO"),
    "CLIENT LIST": on("clients", () => "CLIENT LIST"),
    "PUBLISH without subscribers": on("", ({ value }) => `PUBLISH news ${value}`),
  },
  // The element is always there already, so these measure no waking. Workers rarely pipeline them.
  blocking: {
    "RPUSH and BLPOP": on("list", ({ i }) => [`RPUSH list ${e(i)}`, "BLPOP empty list 1"], {
      pipeline: 1,
    }),
    BLMOVE: on("list", () => "BLMOVE list list LEFT RIGHT 1", { pipeline: 1 }),
    "ZADD and BZPOPMIN": on(
      "zset",
      ({ n, i }) => [`ZADD zset ${n + i} ${e(n + i)}`, "BZPOPMIN zset 1"],
      { pipeline: 1 },
    ),
    "RPUSH and BRPOP, pipelined": on("list", ({ i }) => [`RPUSH list ${e(i)}`, "BRPOP list 1"]),
  },
  bulk: {
    "SADD of all": on("", ({ n }) => [`SADD result ${times(n, e)}`, "DEL result"]),
    "MGET of all": on("keys", ({ n }) => `MGET ${times(n, (j) => `key:${j}`)}`),
    "HDEL of half": onCopy("hash", ({ n, s }) => `HDEL copy${s} ${times(n / 2, (j) => e(2 * j))}`),
    "LTRIM to half": onCopy("list", ({ n, s }) => `LTRIM copy${s} ${n / 2} -1`),
    "XTRIM to half": onCopy("stream", ({ n, s }) => `XTRIM copy${s} MAXLEN ${n / 2}`),
    "RESTORE of a stream": on("stream", () => "RESTORE other 0 dump:stream REPLACE"),
  },
};

const search = (query: string, options = ""): string =>
  `FT.SEARCH index '${query}' ${options} DIALECT 2`;

/** In Redis, these commands come from modules, which the build from conda-forge lacks. */
export const moduleFamilies: Families = {
  JSON: {
    "JSON.GET of all": on("json", () => "JSON.GET json"),
    "JSON.GET of one value": on(
      "json",
      ({ b, below }) => `JSON.GET json $.items[${below(b / 50)}].name`,
    ),
    "JSON.GET with a filter": on("json", ({ r }) => `JSON.GET json $.items[?(@.id==${r})].name`),
    "JSON.SET of all": on("", ({ value }) => `JSON.SET result $ {"text":"${value}"}`),
    "JSON.SET of one value": on(
      "json",
      ({ b, i, below }) => `JSON.SET json $.items[${below(b / 50)}].name "${e(i)}"`,
    ),
    "JSON.NUMINCRBY": on("json", () => "JSON.NUMINCRBY json $.count 1"),
    "JSON.ARRAPPEND and JSON.ARRPOP": on("json", ({ i }) => [
      `JSON.ARRAPPEND json $.items ${i}`,
      "JSON.ARRPOP json $.items",
    ]),
  },
  search: {
    "HSET of a document": on("documents", ({ i, r }) => `HSET doc:${r} price ${i % 10_000}`),
    "a word": on("documents", ({ below }) => search(wordOf(30 + below(100)))),
    "any of four words": on("documents", ({ below }) =>
      search(times(4, (j) => wordOf(30 + below(100) + j)).replaceAll(" ", "|")),
    ),
    "a prefix": on("documents", ({ below }) => search(`${wordOf(100 + below(200))}*`)),
    "a fuzzy word": on("documents", ({ below }) => search(`%${wordOf(100 + below(900))}%`)),
    "a phrase": on("documents", () => search(`"${wordOf(1)} ${wordOf(2)}"`)),
    "a tag and a range, sorted": on("documents", ({ below }) =>
      search(`@kind:{k${below(10)}} @price:[1000 5000]`, "SORTBY price"),
    ),
    GROUPBY: on(
      "documents",
      () => "FT.AGGREGATE index * GROUPBY 1 @tenant REDUCE COUNT 0 REDUCE AVG 1 @price",
    ),
  },
  "Bloom filters": {
    "BF.ADD of a new item": on("", ({ i }) => `BF.ADD result ${e(i)}`, {
      once: ({ n }) => `BF.RESERVE result 0.01 ${100_000 + 100 * n}`,
    }),
    "BF.ADD of a known item": on("filter", ({ r }) => `BF.ADD filter ${e(r)}`),
    "BF.EXISTS of a known item": on("filter", ({ r }) => `BF.EXISTS filter ${e(r)}`),
    "BF.EXISTS of an absent item": on("filter", ({ n, i }) => `BF.EXISTS filter ${e(n + i)}`),
    "BF.MEXISTS of 10": on(
      "filter",
      ({ other }) => `BF.MEXISTS filter ${times(10, (j) => e(other(j)))}`,
    ),
  },
};
