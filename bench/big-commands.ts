/**
 * The commands whose cost grows with the data, and the keys with 100,000 elements that they use.
 * In a command, `…name` stands for the arguments of the list with that name, and `@key` for the
 * payload that Valkey's DUMP returns for that key.
 * @module
 */
const size = 100_000;

/** Visits 0 to `size` - 1 in a scattered order. */
const scattered = (n: number): number => (n * 7919) % size;
const each = (element: (n: number) => string, count = size): string[] =>
  Array.from({ length: count }, (_, n) => element(scattered(n)).split(" ")).flat();
const score = (n: number): number => (n * 104_729) % 1_000_003;
const place = (n: number): string => `${10 + (n % 317) / 317} ${50 + (n % 331) / 331}`;

const lists: Readonly<Record<string, () => string[]>> = {
  members: () => each((n) => `member:${n}`),
  others: () => each((n) => `member:${n + size / 2}`),
  numbers: () => each(String),
  scored: () => each((n) => `${score(n)} member:${n}`),
  rescored: () => each((n) => `${score(n + 1)} member:${n + size / 2}`),
  unscored: () => each((n) => `0 member:${n}`),
  pairs: () => each((n) => `member:${n} value:${n}`),
  places: () => each((n) => `${place(n)} member:${n}`),
  ids: () => each((n) => `${n + 1}-0`),
};

export function argumentsOf(command: string): string[] {
  return command.split(" ").flatMap((word) => (word[0] === "…" ? lists[word.slice(1)]() : word));
}

export interface Family {
  /** Commands that create the keys in an empty database. */
  readonly data: readonly string[];
  /** Each is measured. Commands before a `;` prepare it. The key `new` is deleted afterwards. */
  readonly commands: readonly string[];
}

/** Commands that change a copy of a key. */
const onCopy = (key: string, ...commands: string[]): string[] =>
  commands.map((command) => `COPY ${key} new; ${command}`);
const ofAnyType = (key: string): string[] => [
  ...[`COPY ${key} new`, `DUMP ${key}`, `MEMORY USAGE ${key} SAMPLES 0`],
  ...onCopy(key, "DEL new", `RESTORE new 0 @${key} REPLACE`),
];
const fields = `FIELDS ${size} …members`;
const read = "XREADGROUP GROUP readers ada STREAMS new >";
const circle = "FROMLONLAT 10.5 50.5 BYRADIUS 200 km";

export const families: Readonly<Record<string, Family>> = {
  sets: {
    data: ["SADD set …members", "SADD other …others"],
    commands: [
      ...[
        "SADD new …members",
        "SMEMBERS set",
        "SMISMEMBER set …others",
        "SSCAN set 0 COUNT 100000",
      ],
      ...["SRANDMEMBER set 50000", "SRANDMEMBER set -100000", "SINTERCARD 2 set other"],
      ...["SUNION", "SINTER", "SDIFF"].flatMap((name) => [
        `${name} set other`,
        `${name}STORE new set other`,
      ]),
      ...onCopy("set", "SREM new …others", "SPOP new 50000"),
      ...ofAnyType("set"),
    ],
  },
  "sorted-sets": {
    data: ["ZADD zset …scored", "ZADD other …rescored", "ZADD words …unscored"],
    commands: [
      ...["ZADD new …scored", "ZRANGE zset 0 -1 WITHSCORES", "ZREVRANGEBYSCORE zset +inf -inf"],
      ...["ZRANGEBYLEX words - +", "ZRANGESTORE new zset 0 -1", "ZMSCORE zset …others"],
      ...["ZRANDMEMBER zset 50000", "ZRANDMEMBER zset -100000", "ZSCAN zset 0 COUNT 100000"],
      ...["ZUNION", "ZINTER", "ZDIFF"].flatMap((name) => [
        `${name} 2 zset other`,
        `${name}STORE new 2 zset other`,
      ]),
      "ZINTERCARD 2 zset other",
      ...onCopy("zset", "ZADD new …rescored", "ZREM new …others", "ZPOPMIN new 50000"),
      ...onCopy("zset", "ZREMRANGEBYRANK new 0 49999", "ZREMRANGEBYSCORE new 0 100000"),
      ...onCopy("words", "ZREMRANGEBYLEX new - (member:5"),
      ...ofAnyType("zset"),
    ],
  },
  lists: {
    data: ["RPUSH list …members"],
    commands: [
      ...["RPUSH new …members", "LPUSH new …members", "LRANGE list 0 -1", "LPOS list none"],
      ...onCopy("list", "LPOP new 50000", "RPOP new 50000", "LTRIM new 25000 74999"),
      ...onCopy("list", "LREM new 0 member:7", "LINSERT new BEFORE member:92081 x"),
      ...ofAnyType("list"),
    ],
  },
  hashes: {
    data: ["HSET hash …pairs", "HSET timed …pairs", `HEXPIRE timed 9000 ${fields}`],
    commands: [
      ...["HSET new …pairs", "HGETALL hash", "HKEYS hash", "HVALS hash", "HMGET hash …others"],
      ...["HRANDFIELD hash 50000", "HRANDFIELD hash -100000", "HSCAN hash 0 COUNT 100000"],
      ...["HGETALL timed", `HTTL timed ${fields}`, `HSETEX new EX 9000 FIELDS ${size} …pairs`],
      ...onCopy("hash", "HSET new …pairs", "HDEL new …others", `HGETDEL new ${fields}`),
      ...onCopy("hash", `HEXPIRE new 9000 ${fields}`),
      ...onCopy("timed", `HPERSIST new ${fields}`, `HGETEX new EX 8000 ${fields}`),
      ...ofAnyType("hash"),
      "COPY timed new",
      "RESTORE new 0 @timed",
    ],
  },
  streams: {
    data: [
      ...Array.from({ length: size }, (_, n) => `XADD stream ${n + 1}-0 kind click page ${n}`),
      "XGROUP CREATE stream readers 0",
      "COPY stream pending",
      "XREADGROUP GROUP readers ada STREAMS pending >",
    ],
    commands: [
      ...["XRANGE stream - +", "XREVRANGE stream + -", "XREAD STREAMS stream 0"],
      ...["XPENDING pending readers - + 100000", "XINFO STREAM pending FULL COUNT 0"],
      ...onCopy("stream", read, "XDEL new …ids", "XTRIM new MAXLEN 50000"),
      ...onCopy("pending", "XACK new readers …ids", "XCLAIM new readers bob 0 …ids JUSTID"),
      ...onCopy("pending", "XAUTOCLAIM new readers bob 0 0 COUNT 100000"),
      ...onCopy("pending", "XGROUP DELCONSUMER new readers ada", "XGROUP DESTROY new readers"),
      ...ofAnyType("stream"),
      "RESTORE new 0 @pending",
    ],
  },
  geo: {
    data: ["GEOADD geo …places"],
    commands: [
      ...["GEOADD new …places", "GEOPOS geo …members", "GEOHASH geo …members"],
      ...[`GEOSEARCH geo ${circle} ASC WITHDIST`, `GEOSEARCHSTORE new geo ${circle}`],
      "GEOSEARCH geo FROMLONLAT 10.5 50.5 BYBOX 200 200 km COUNT 10",
    ],
  },
  sort: {
    data: ["RPUSH numbers …numbers", "SADD set …members", "MSET …pairs"],
    commands: [
      ...["SORT numbers", "SORT numbers LIMIT 0 10", "SORT numbers STORE new", "SORT set ALPHA"],
      ...["SORT numbers BY member:* ALPHA", "SORT numbers BY nosort GET member:*"],
    ],
  },
  keys: {
    data: ["MSET …pairs"],
    commands: [
      ...["KEYS *", "KEYS member:7", "SCAN 0 COUNT 100000", "RANDOMKEY", "MGET …members"],
      ...["EXISTS …members", "TOUCH …members", "MSET …pairs", "MSET …pairs; DBSIZE"],
      ...["MSET …pairs; DEL …members", "MSET …pairs; FLUSHDB"],
    ],
  },
  bits: {
    data: ["PFADD one …members", "PFADD two …others", "SETBIT bits 79999999 1"],
    commands: [
      ...["PFADD new …members", "PFCOUNT one two", "PFMERGE new one two"],
      ...["BITCOUNT bits", "BITPOS bits 1", "BITOP NOT new bits", "BITOP XOR new bits bits"],
    ],
  },
};
