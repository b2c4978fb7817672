// Goal: CONFIG SET accepts and refuses the same values as Redis 8.8, with the same errors,
// and CONFIG GET then shows the same values.
// Method: send the same changes to both servers, in the same order, and read back the changed
// parameters.
// @module-tag redis8
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Listening, serveRedis } from "../../src/servers/net/listen.ts";
import { QuickEngine } from "../../src/servers/net/testing/quick.ts";
import { commands } from "../../src/state/commands/table.ts";
import { RawClient } from "./client.ts";
import { redisOfTests } from "./redis.ts";

const redis = redisOfTests();
let listening: Listening;
let ours: RawClient;

beforeAll(async () => {
  const engine = new QuickEngine();
  const settings = { "enable-debug-command": "local" } as const;
  listening = await serveRedis({ port: 0, engine, commands, settings, report: console.error });
  ours = await RawClient.open(listening.port);
});

afterAll(async () => {
  ours?.close();
  await listening?.close();
});

/** Parameters with the values that they are set to, one after the other. */
const values: [name: string, ...values: string[]][] = [
  ["hz", "abc", "0", "1000", "-5", "10 ", " 10", "+10", "010", "", "99999999999", "1.5", "10"],
  ["HZ", "x", "11"],
  ["save", "a b", "900", "0 1", "-1 1", "900  1", " ", "900 1 300 10", "60 0", "60 -1", ""],
  ["loglevel", "foo", "WARNING", "debug", "notice"],
  ["appendonly", "maybe"],
  ["appendfsync", "foo", "always"],
  ["aof-use-rdb-preamble", "x", "YES"],
  ["maxmemory-policy", "foo", "ALLKEYS-RANDOM", "volatile-ttl", "volatile-random", "noeviction"],
  ["maxmemory-samples", "0", "x", "7"],
  ["maxmemory", "abc", "1KB", "1k", "1g", "-1", "0"],
  ["hash-max-ziplist-entries", "-1", "x", "3"],
  ["hash-max-listpack-value", "x", "1kb", "-1"],
  ["zset-max-ziplist-value", "33"],
  ["list-max-ziplist-size", "abc", "99999999999", "-3"],
  ["list-compress-depth", "-1", "x", "1"],
  ["set-max-intset-entries", "x", "9223372036854775807", "9223372036854775808"],
  ["close-on-oom", "yes"],
  ["dynamic-hz", "x", "YES", "no"],
  ["lazyfree-lazy-eviction", "x", "yes"],
  ["activedefrag", "x", "no"],
  ["notify-keyspace-events", "foo", "KEA", "tdKxmn", "zx$E", "KAn", "Kg$lshzxetd", "KK", ""],
  ["stream-node-max-bytes", "4kb", "x"],
  ["stream-node-max-entries", "-1", "5"],
  ["hll-sparse-max-bytes", "x", "16001"],
  ["lua-time-limit", "x", "-1", "77"],
  ["slave-read-only", "x", "no"],
  ["min-slaves-to-write", "x", "-1", "0"],
  ["repl-backlog-size", "x", "0", "1", "1mb"],
  ["repl-timeout", "0", "61"],
  ["tracking-table-max-keys", "x", "-1", "10"],
  ["stop-writes-on-bgsave-error", "no"],
  ["rdbcompression", "x", "no"],
  ["no-appendfsync-on-rewrite", "yes"],
  ["auto-aof-rewrite-percentage", "-1", "50"],
  ["auto-aof-rewrite-min-size", "64mb", "x"],
  ["maxmemory-eviction-tenacity", "101", "11"],
  ["lfu-log-factor", "-1", "9"],
  ["lfu-decay-time", "-1", "9"],
  ["protected-mode", "x", "YES"],
  ["latency-tracking", "YES", "x", "no"],
  ["timeout", "1.5", "-1", "99999999999", "0"],
  ["tcp-keepalive", "x", "300"],
  ["proto-max-bulk-len", "x", "2mb", "512mb"],
  ["io-threads", "1", "4"],
  ["enable-debug-command", "yes"],
  ["tls-auth-clients", "foo"],
  ["port", "x"],
  ["unixsocket", ""],
];

const changes = [
  ...values.flatMap(([name, ...all]) => all.map((value) => [name, value])),
  ["hz", "1", "hz", "2"],
  ["hz", "1", "HZ", "2"],
  ["timeout", "5", "hz", "abc"],
  ["hz", "12", "timeout", "abc"],
  ["timeout", "5", "unixsocket", "x"],
  ["foo", "bar", "hz", "abc"],
  ["hash-max-ziplist-entries", "3", "hash-max-listpack-entries", "4"],
  ["requirepass", "", "timeout", "x"],
];

/** Parameters with an alias. */
const pairs: Record<string, string> = {
  "hash-max-ziplist-entries": "hash-max-listpack-entries",
  "hash-max-listpack-value": "hash-max-ziplist-value",
  "zset-max-ziplist-value": "zset-max-listpack-value",
  "list-max-ziplist-size": "list-max-listpack-size",
  "lua-time-limit": "busy-reply-threshold",
  "slave-read-only": "replica-read-only",
  "min-slaves-to-write": "min-replicas-to-write",
};
/** Their values belong to the server process, or have other defaults in Strongroom. */
const notShown = new Set(["appendonly", "port", "databases", "appendfsync"]);

test("config: changes are accepted, refused and shown as in Redis", async () => {
  for (const words of changes) {
    const names = words.filter((_, i) => i % 2 === 0 && !notShown.has(words[i]));
    const shown = names.flatMap((name) => [name, ...(name in pairs ? [pairs[name]] : [])]);
    const [expected, found] = await Promise.all(
      [redis.client, ours].map(async (client) => {
        const replies = [await client.call("CONFIG", "SET", ...words)];
        for (const name of shown) replies.push(await client.call("CONFIG", "GET", name as string));
        return replies.map(String);
      }),
    );
    expect(found, words.join(" ")).toEqual(expected);
  }
});

test("config: fixed parameters accept only their value, and the error says why", async () => {
  const set = async (...words: string[]) => String(await ours.call("CONFIG", "SET", ...words));
  for (const words of [
    ["appendonly", "yes"],
    ["appendonly", "YES", "appendfsync", "always"],
    ["port", "0", "bind", "127.0.0.1"],
  ])
    expect(await set(...words), words.join(" ")).toBe("+OK\r\n");
  expect(await set("appendonly", "no")).toContain("every write is logged before its reply");
  expect(await set("appendfsync", "everysec")).toContain("other values are not supported");
  expect(await set("port", "1")).toContain("it can only be set when the node starts");
});
