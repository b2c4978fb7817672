// Goal: a node ends transactions and counts hits as Redis 8.8 does, with both protocols.
// Method: send the same random commands to both and compare all replies. Each test uses new
// connections.
// @module-tag redis8
import { afterAll, beforeAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import type { Running } from "../support/peers.ts";
import { Server } from "../support/server.ts";
import { RawClient } from "./client.ts";
import { Choices, seeds } from "./random.ts";
import { startRedis } from "./redis.ts";
import { judgeTransactions, judgeWatches } from "./transactions.ts";

let server: Running;
let node: Server;

beforeAll(async () => {
  server = await startRedis();
  node = await new Server().start();
});

afterAll(async () => {
  await server?.stop();
  await node?.kill();
});

/** Opens two connections to each server, and closes them at the end. */
async function withClients(
  body: (redis: RawClient[], node: RawClient[]) => Promise<void>,
): Promise<void> {
  const ports = [server.port, server.port, node.port, node.port];
  const clients = await Promise.all(ports.map((port) => RawClient.open(port)));
  try {
    await body(clients.slice(0, 2), clients.slice(2));
  } finally {
    for (const client of clients) client.close();
  }
}

for (const seed of seeds(11, 12))
  for (const resp3 of [false, true]) {
    const protocol = `RESP${resp3 ? 3 : 2}, seed ${seed}`;

    test(`node: transactions end as those of Redis, ${protocol}`, () =>
      withClients(async (redis, clients) => {
        await judgeTransactions(redis, clients, { seed, resp3, commands: sized(1500, 4000) });
      }));
  }

for (const seed of seeds(13))
  test(`node: the same commands abort EXEC as in Redis, seed ${seed}`, () =>
    withClients((redis, clients) =>
      judgeWatches(redis, clients, { seed, resp3: false, commands: sized(3000, 40_000) }),
    ));

/** K and L are placeholders for keys. */
const lookUps =
  `GET K|MGET K L K|EXISTS K L|TYPE K|APPEND K z|INCR K|INCRBYFLOAT K 1|SETNX K 1|SET K 2
SET K 3 GET|SET K 4 XX|GETSET K 5|DEL K L|UNLINK K|EXPIRE K 1000|PERSIST K|TTL K
EXPIRETIME K|STRLEN K|GETRANGE K 0 1|SETRANGE K 0 7|GETDEL K|GETEX K|GETEX K PERSIST
TOUCH K L|OBJECT ENCODING K|OBJECT FREQ K|RENAME K L|RENAMENX K L|COPY K L
COPY K L REPLACE|MOVE K 1|DUMP K|GETBIT K 1|SETBIT K 1 1|BITCOUNT K|BITPOS K 1
BITOP AND K L K|BITFIELD K GET u8 0|BITFIELD K SET u8 0 9|BITFIELD_RO K GET u8 0|LCS K L
MEMORY USAGE K|MSET K 1 L 2|MSETNX K 1 L 2|SORT K|SCAN 0 TYPE string|WATCH K L|UNWATCH
HSET K f 1|HSETNX K f 1|HGET K f|HMGET K f g|HDEL K f|HLEN K|HEXISTS K f|HGETALL K|HKEYS K
HINCRBY K f 1|HINCRBYFLOAT K f 1|HRANDFIELD K|HRANDFIELD K 2|HSCAN K 0|LPUSH K a|RPUSHX K a
LPOP K|RPOP K 1|LLEN K|LRANGE K 0 1|LINDEX K 0|LSET K 0 b|LINSERT K AFTER a b|LREM K 0 a
LTRIM K 0 1|LPOS K a|LMOVE K L LEFT LEFT|RPOPLPUSH K L|LMPOP 2 K L LEFT
ZADD K 1 a|ZADD K XX INCR 1 a|ZINCRBY K 1 a|ZREM K a|ZCARD K|ZSCORE K a|ZMSCORE K a b|ZRANK K a
ZCOUNT K 0 1|ZLEXCOUNT K - +|ZRANGE K 0 1|ZRANGESTORE L K 0 1|ZREMRANGEBYRANK K 0 0|ZPOPMIN K
ZMPOP 2 K L MIN|ZRANDMEMBER K|ZRANDMEMBER K 2|ZSCAN K 0|ZUNION 2 K L|ZINTER 3 K L K|ZDIFF 2 K L
ZINTERCARD 2 K L|ZUNIONSTORE L 2 K L|ZINTERSTORE K 2 K L|ZDIFFSTORE K 1 L
SADD K 1|SADD K 2 3|SREM K 1|SISMEMBER K 1|SMISMEMBER K 1 2|SCARD K|SMEMBERS K|SPOP K 0|SPOP K 99
SRANDMEMBER K|SRANDMEMBER K 2|SRANDMEMBER K -2|SMOVE K L 2|SINTER K L|SINTERCARD 2 K L|SUNION K L
SDIFF K L|SINTERSTORE L K L|SUNIONSTORE L K L|SDIFFSTORE K L K|SSCAN K 0|SORT_RO K BY * GET * GET #
SORT K GET * STORE L|SORT K BY *->f
GEOADD K 1 1 a|GEOPOS K a
GEODIST K a b|GEOSEARCH K FROMMEMBER a BYRADIUS 1 m|GEORADIUS K 1 1 1 m STORE L|GEOHASH K a
GEOSEARCHSTORE L K FROMLONLAT 1 1 BYRADIUS 1 m|GEORADIUSBYMEMBER K a 1 m`
    .split(/[|\n]/)
    .map((line) => line.split(" "));

async function counts(client: RawClient): Promise<string[]> {
  const info = (await client.call("INFO", "stats")).toString();
  const found = info.match(/keyspace_(?:hits|misses):\d+/g) ?? [];
  expect(found.length).toBe(2);
  return found;
}

test.each(seeds(41, 42))("node: counts hits and misses as Redis does, seed %i", (seed) =>
  withClients(async ([redis], [client]) => {
    if (redis === undefined || client === undefined) throw new Error("no connection");
    const choices = new Choices(seed);
    for (const one of [redis, client]) await one.call("FLUSHALL");
    for (const one of [redis, client]) await one.call("CONFIG", "RESETSTAT");
    for (let n = 0; n < 1500; n++) {
      const keys: Record<string, string> = { K: choices.of(["1", "2", "3"]), L: "4" };
      const args = choices.of(lookUps).map((word) => keys[word] ?? word);
      const all = choices.once(10) ? [["MULTI"], args, ["EXEC"]] : [args];
      for (const one of [redis, client]) await Promise.all(all.map((each) => one.call(...each)));
      expect(await counts(client), `${n}: ${args.join(" ")}`).toEqual(await counts(redis));
    }
  }),
);
