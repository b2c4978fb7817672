// Goal: docs/commands.md names every command of Redis 8.8 and Valkey 9.1, and syntax that only
// Valkey has gets Valkey's replies.
// Method: compare COMMAND LIST and some calls with both servers.
// @module-tag redis8
// @module-tag valkey
import { expect, test } from "vitest";
import { differentCommands, missingCommands } from "../../scripts/command-coverage.ts";
import type { RawClient } from "./client.ts";
import { notInRedis, table } from "./known.ts";
import { nodeOfTests, redisOfTests, valkeyOfTests } from "./redis.ts";

const redis = redisOfTests();
const valkey = valkeyOfTests();
const node = nodeOfTests();

async function namesOf(client: RawClient): Promise<string[]> {
  const lines = String(await client.call("COMMAND", "LIST")).toLowerCase();
  return lines.match(/^[a-z].*(?=\r)/gm) ?? [];
}

test("coverage: each command of Redis and Valkey exists, or is listed as missing", async () => {
  const ofRedis = await namesOf(redis.client);
  const all = new Set([...ofRedis, ...(await namesOf(valkey.client))]);
  const own = table.all.map(({ name }) => name);
  const lacking = [...all].filter((name) => !own.includes(name) && !name.endsWith("|help"));
  expect(lacking.sort()).toEqual(Object.values(missingCommands).flat().sort());
  expect([...differentCommands].filter((name) => !own.includes(name))).toEqual([]);
  expect(own.filter((name) => !ofRedis.includes(name))).toEqual(notInRedis);
});

const calls = `set k v;delifeq k x;delifeq k v;delifeq k v;rpush l a;delifeq l a;set k foobar
bitcount k 2;bitcount k -1;zadd z 1 a 2 b;zscan z 0 noscores;zscan z 0 noscores match b
eval return(server.call('get','k')) 0;eval return(server==redis) 0;client capa redirect x
client setname me;client setinfo lib-name lib;client kill name nobody;client kill maxage 1000
client kill not-name me;client kill id 90001 90002 skipme no;client kill not-id 0;client kill db 99
client kill flags Q;client kill capa x;client kill idle 0;client kill not-user nobody
client kill type primary;client kill name;client kill skipme x;client kill not-maxage 5`;

const filters = `name me;not-name me;name me lib-name lib;name me lib-ver 1;capa r;not-capa r
db 0 user default;not-db 0;flags N;not-flags N;flags NP;ip 127.0.0.1;not-ip 127.0.0.1;skipme yes
type normal not-id 90001 90002;id 90001 name me;not-type normal;maxage 1000;idle 1000`;

test("coverage: the syntax of Valkey has its replies", async () => {
  const both = (line: string): Promise<string[]> =>
    Promise.all([valkey, node].map(({ client }) => client.call(...line.split(" ")).then(String)));
  for (const line of calls.split(/[;\n]/)) {
    const [expected, found] = await both(line);
    expect(found, line).toBe(expected);
  }
  for (const line of filters.split(/[;\n]/)) {
    const replies = await both(`client list ${line}`);
    const [expected, found] = replies.map((text) => text.match(/ name=\S*/g));
    expect(found, line).toEqual(expected);
  }
});

test("coverage: Redis and Valkey restore our payloads, and a node all their state", async () => {
  const lines = `sadd s z 1 a;xadd x 99999999999999-0 a 1;xadd x idmp p i * a 2;xgroup create x g 0
xreadgroup group g c streams x >;xnack x g fail ids 1 99999999999999-1;xcfgset x idmp-duration 100`;
  for (const line of lines.split(/[;\n]/)) await node.client.call(...line.split(" "));
  for (const [key, ...read] of [
    ["s", "smembers", "s"],
    ["x", "xrange", "x", "-", "+"],
  ]) {
    const dump = await node.client.call("dump", key);
    const payload = dump.subarray(dump.indexOf("\n") + 1, -2);
    const state = ["xinfo", "stream", "x", "full"];
    const before = await node.client.call(...state);
    const expected = await node.client.call(...read);
    for (const { client } of [redis, valkey, node]) {
      expect(String(await client.call("restore", key, "0", payload, "replace"))).toBe("+OK\r\n");
      expect(String(await client.call(...read))).toBe(String(expected));
    }
    expect(String(await node.client.call(...state))).toBe(String(before));
  }
  const repeated = await node.client.call("xadd", "x", "idmp", "p", "i", "*", "a", "3");
  expect(String(repeated)).toContain("99999999999999-1");
});
