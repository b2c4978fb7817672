// Goal: docs/commands.md names every command of Redis 8.8 and Valkey 9.1, and syntax that only
// Valkey has gets Valkey's replies.
// Method: compare COMMAND LIST and some calls with both servers.
// @module-tag redis8
// @module-tag valkey
import { expect, test } from "vitest";
import { differentCommands, missingOptions } from "../../scripts/command-coverage.ts";
import { missingCommands } from "../../src/state/acl/missing.ts";
import type { RawClient } from "./client.ts";
import { notInRedis, table } from "./known.ts";
import { Choices } from "./random.ts";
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
client kill type primary;client kill name;client kill skipme x;client kill not-maxage 5
hsetex h xx fields 1 a 1;hsetex h nx fxx fields 1 a 1;hsetex h nx fnx ex 100 fields 1 a 1
hsetex h nx fields 1 b 1;hsetex h xx fnx fields 1 b 2;hsetex h nx xx fields 1 a 1;hmget h a b
hsetex l nx fields 1 a 1;bgsave cancel;shutdown failover;shutdown safe abort;script load return
script show 63143b6f8007b98c53ca2149822777b3566f9241;script show x;geoadd g 10.5 40.2 a 20 20 b
geosearchstore found g bypolygon 3 10 40 11 40 10.5 41;geosearch none bypolygon 3 1 1 2 2 3 1
geosearch g bypolygon 2 1 1 2 2 asc;geosearch g bypolygon 4 1 1 2 2 3 1
geosearch g bypolygon x 1 1 2 2 3 1;geosearch g bypolygon 3 1 1 2 2 3 89
geosearch g frommember a bypolygon 3 1 1 2 2 3 1;geosearch g bypolygon 3 1 1 2 2 3 1 byradius 1 m`;

const filters = `name me;not-name me;name me lib-name lib;name me lib-ver 1;capa r;not-capa r
db 0 user default;not-db 0;flags N;not-flags N;flags NP;ip 127.0.0.1;not-ip 127.0.0.1;skipme yes
type normal not-id 90001 90002;id 90001 name me;not-type normal;maxage 1000;idle 1000
addr x;laddr x;not-addr x;not-laddr x;not-lib-name lib;not-lib-ver 1`;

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

/** The keywords of each command, according to COMMAND DOCS. */
async function keywordsOf(client: RawClient): Promise<Map<string, Set<string>>> {
  const found = new Map<string, Set<string>>();
  for (const name of await namesOf(client)) {
    const docs = String(await client.call("COMMAND", "DOCS", name)).toLowerCase();
    if (!docs.includes("subcommands"))
      found.set(name, new Set(docs.match(/(?<=\ntoken\r\n\$\d+\r\n).*(?=\r)/g)));
  }
  return found;
}

test("coverage: each option that only Valkey documents is compared above", async () => {
  const own = await keywordsOf(node.client);
  const filterLines = filters.split(/[;\n]/).map((line) => `client list ${line}`);
  const lines = [...calls.split(/[;\n]/), ...filterLines].map((line) => line.split(" "));
  const untried: string[] = [];
  for (const [name, keywords] of await keywordsOf(valkey.client)) {
    // The cluster refuses these commands whatever their options.
    if (!own.has(name) || name.startsWith("cluster|")) continue;
    // CLIENT KILL and CLIENT LIST share their filters.
    const tried = lines.filter(([first]) => first === name.split("|")[0]).flat();
    for (const word of keywords)
      if (!own.get(name)?.has(word) && !tried.includes(word)) untried.push(`${name} ${word}`);
  }
  expect(untried).toEqual([]);
  expect(Object.keys(missingOptions).filter((name) => !own.has(name))).toEqual([]);
});

const databaseRules = `db=;db=x;db=-1;db=1,;resetdbs;db=3,1,1;(db=2 +get ~*);reset
on nopass +@all ~* &* db=1,2 (db=3 +get +select ~a)`;

const databaseCalls = `auth u x;get a;set a 1;ping;dbsize;keys *;scan 0;randomkey;flushdb;flushall
publish a b;eval return 0;watch a;script exists a;select 0;select x;select 3;get a;get b;set a 1
select 1;set a 1;move a 0;copy a b db 0;copy a b db 2;swapdb 0 1;swapdb 2 1
flushall;eval return(redis.pcall('select',0)) 0;eval redis.call('select',3)redis.pcall('del','a') 0
eval redis.call('select',3)return(redis.pcall('del','a')) 0;multi;select 3;get a;del a;exec;multi
select 2;del a;select 0;exec;acl dryrun u select 0;acl setuser u clearselectors resetdbs;get a
acl setuser u alldbs;select 0;multi;select 01;set a 5;exec;get a
auth default x;acl deluser u`;

test("coverage: users are limited to the same databases", async () => {
  const rules = databaseRules
    .split(/[;\n]/)
    .flatMap((rule) => [`acl setuser u ${rule}`, "acl list"]);
  for (const line of [...rules, ...databaseCalls.split(/[;\n]/)]) {
    const [expected, found] = await Promise.all(
      [valkey, node].map(async ({ client }) =>
        // Redis lacks the rule "alldbs", so the node does not show it.
        String(await client.call(...line.split(" "))).replace(/\$\d+|alldbs | script: on.*/g, ""),
      ),
    );
    expect(found, line).toBe(expected);
  }
});

test("coverage: polygons contain the same members, at the same distances", async () => {
  const choices = new Choices(7);
  const near = (centre: number[], size: number): string[] =>
    centre.map((degrees) => (degrees + (choices.below(2001) / 1000 - 1) * size).toFixed(6));
  const call = (words: string[]): Promise<string[]> =>
    Promise.all([valkey, node].map(({ client }) => client.call(...words).then(String)));
  let members = 0;
  for (let round = 0; round < 30; round++) {
    const centre = [choices.below(280) - 140, choices.below(90) - 45];
    const size = choices.of([0.001, 0.1, 3, 39]);
    const points = choices.list(40, () => near(centre, size));
    await call(["geoadd", `area${round}`, ...points.flatMap((point, n) => [...point, `m${n}`])]);
    const vertices = choices.list(3 + choices.below(6), () => near(centre, size));
    const search = ["geosearch", `area${round}`, "bypolygon", `${vertices.length}`];
    for (const options of ["withdist", "desc", "count 3", "count 2 any"]) {
      const [expected, found] = await call([...search, ...vertices.flat(), ...options.split(" ")]);
      expect(found, `round ${round}, ${options}`).toBe(expected);
      members += found.match(/m\d+/g)?.length ?? 0;
    }
  }
  expect(members).toBeGreaterThan(100);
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
