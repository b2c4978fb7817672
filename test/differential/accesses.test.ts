// Goal: the same commands count as accesses to a key as in Redis 8.8.
// Method: with `lfu-log-factor 0` each access adds 1 to the counter that OBJECT FREQ shows.
// @module-tag redis8
import { expect, test } from "vitest";
import type { RawClient } from "./client.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";

const redis = redisOfTests();
const node = nodeOfTests();

/** Values above 9999, because Redis shares smaller integers between keys. */
const commands = `GET k|MGET k l k|EXISTS k l|TYPE k|APPEND k z|INCR k|INCRBYFLOAT k 1|SETNX k 1
SET k 20000|SET k 20000 NX|SET k 20000 KEEPTTL|SET k 20000 PX 90000|SETEX k 10 a|SET k 40000 XX
EXPIRE k 1000|EXPIRE k 10 XX|PERSIST k|TTL k|PTTL k|EXPIRETIME k|PEXPIRETIME k|STRLEN k
GETRANGE k 0 1|SUBSTR k 0 1|SETRANGE k 0 7|GETEX k|GETEX k EX 100|TOUCH k l|OBJECT ENCODING k
OBJECT FREQ k|OBJECT REFCOUNT k|RENAME k k|RENAMENX k l|COPY k l|COPY k m
COPY k l REPLACE|MOVE k 1|DUMP k|GETBIT k 1|SETBIT k 1 1|BITCOUNT k|BITPOS k 1|BITOP AND m k l
BITFIELD k GET u8 0|BITFIELD k SET u8 0 9|BITFIELD_RO k GET u8 0|LCS k l|DEBUG OBJECT k|DEBUG DIGEST
MEMORY USAGE k|MSET k 10000 l 20000|MSETNX k 10000 m 20000|SORT k|SCAN 0 TYPE string|RANDOMKEY
KEYS *|WATCH k l|UNWATCH|OBJECT IDLETIME k|PFADD k a|PFADD m a|PFCOUNT k l|PFCOUNT m
PFMERGE m n|PFDEBUG ENCODING k|INCREX k|DIGEST k|DELEX k IFEQ x|MSETEX 1 k 20000`
  .split(/[|\n]/)
  .map((line) => line.split(" "));

/** Otherwise the counts drop by one whenever the clock reaches a full minute. */
const noDecay = ["lfu-decay-time", "0"];

async function countsAfter(client: RawClient, args: string[]): Promise<string[]> {
  for (const line of ["FLUSHALL", "SET k 50000", "SET l 70000", "GET k"])
    await client.call(...line.split(" "));
  await client.call(...args);
  const counts = ["k", "l", "m"].map((key) => client.call("OBJECT", "FREQ", key));
  return (await Promise.all(counts)).map(String);
}

test("accesses: OBJECT FREQ counts the same look-ups as in Redis", async () => {
  const policy = ["maxmemory", "1gb", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", "0"];
  for (const client of [redis.client, node.client])
    await client.call("CONFIG", "SET", ...policy, ...noDecay);
  const all = async (client: RawClient): Promise<string[]> => {
    const lines: string[] = [];
    for (const args of commands)
      lines.push(
        `${args.join(" ")}: ${(await countsAfter(client, args)).join("").replaceAll("\r\n", " ")}`,
      );
    return lines;
  };
  expect(await all(node.client)).toEqual(await all(redis.client));
});

test("accesses: RESTORE sets them, and the policy decides which of them is known", async () => {
  const seen = async (client: RawClient): Promise<string[]> => {
    const replies: Buffer[] = [];
    await client.call("SET", "k", "50000");
    const dump = await client.call("DUMP", "k");
    const payload = dump.subarray(dump.indexOf("\n") + 1, -2);
    for (const policy of ["volatile-lfu", "noeviction"])
      for (const option of ["FREQ", "IDLETIME"]) {
        await client.call("CONFIG", "SET", "maxmemory-policy", policy, ...noDecay);
        replies.push(await client.call("RESTORE", "k", "0", payload, "REPLACE", option, "100"));
        replies.push(await client.call("OBJECT", "FREQ", "k"));
        // The idle time grows while the test runs, so it is compared in steps of ten seconds.
        const idle = String(await client.call("OBJECT", "IDLETIME", "k"));
        replies.push(Buffer.from(idle.replace(/^(:\d*)\d/, "$1_")));
      }
    return replies.map(String);
  };
  expect(await seen(node.client)).toEqual(await seen(redis.client));
});

test("accesses: after CLIENT NO-TOUCH, only TOUCH counts among the reads", async () => {
  const seen = async (client: RawClient): Promise<string[]> => {
    await client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", "0");
    await client.call("CONFIG", "SET", ...noDecay);
    await client.call("SET", "quiet", "v");
    const counts: string[] = [];
    const lines = "CLIENT NO-TOUCH ON|GET quiet|STRLEN quiet|TOUCH quiet|CLIENT NO-TOUCH OFF";
    for (const line of `${lines}|GET quiet`.split("|")) {
      await client.call(...line.split(" "));
      counts.push(String(await client.call("OBJECT", "FREQ", "quiet")));
    }
    return counts;
  };
  expect(await seen(node.client)).toEqual(await seen(redis.client));
});
