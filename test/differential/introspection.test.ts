// Goal: COMMAND INFO, DOCS, LIST, GETKEYS and GETKEYSANDFLAGS return the same information as in
// Redis 8.8: arity, flags, keys, ACL categories, tips and key specifications.
// Method: ask both servers for every command of the table, with RESP2 and RESP3.
// @module-tag redis8
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Listening, serveRedis } from "../../src/servers/net/listen.ts";
import { QuickEngine } from "../../src/servers/net/testing/quick.ts";
import { commands } from "../../src/state/commands/table.ts";
import { RawClient } from "./client.ts";
import { notInRedis, table } from "./known.ts";
import { redisOfTests } from "./redis.ts";
import { readTree, type Tree } from "./wire.ts";

const redis = redisOfTests();
let listening: Listening;
let ours: RawClient;

beforeAll(async () => {
  const engine = new QuickEngine();
  listening = await serveRedis({ port: 0, engine, commands, report: console.error });
  ours = await RawClient.open(listening.port);
});

afterAll(async () => {
  ours?.close();
  await listening?.close();
});

const entries = table.entries.filter(({ name }) => !notInRedis.includes(name));
const containers = entries.filter(({ subcommands }) => subcommands !== null);
const alone = entries.flatMap((entry) =>
  entry.subcommands === null ? [entry] : [...entry.subcommands.values()],
);
const names = alone.map(({ name }) => name).filter((name) => !notInRedis.includes(name));

async function both(...args: string[]): Promise<[expected: Buffer, found: Buffer]> {
  return [await redis.client.call(...args), await ours.call(...args)];
}

function items(tree: Tree | undefined): Tree[] {
  if (tree === undefined || typeof tree === "string") throw new Error(`no list: ${tree}`);
  return tree.items;
}

/** Fields that hold sentences. Ours are worded differently, or are absent. */
const prose = ["$summary", "$complexity", "$history", "$replaced_by", "$notes", "$reply_schema"];

/** A reply without the fields of `prose`. */
function facts(tree: Tree): Tree {
  if (typeof tree === "string") return tree;
  const isProse = (at: number): boolean => prose.includes(String(tree.items[at - (at % 2)]));
  return { ...tree, items: tree.items.filter((_, at) => !isProse(at)).map(facts) };
}

/** All texts in a reply that have at least three words, without case and punctuation. */
function sentences(tree: Tree): string[] {
  if (typeof tree !== "string") return tree.items.flatMap(sentences);
  // The syntax of a subcommand begins with its name in capitals.
  if (/^\+[A-Z-]{2,}( |$)/.test(tree)) return [];
  const words = tree.toLowerCase().match(/[a-z]+/g) ?? [];
  return words.length < 3 || !tree.includes(" ") || tree.startsWith("$O(") ? [] : [words.join(" ")];
}

test("introspection: no sentence of COMMAND DOCS or HELP is one of Redis", async () => {
  const helps = [...containers.map(({ name }) => name), "debug"].map((name) => [name, "HELP"]);
  const theirs = new Set<string>();
  const own: string[] = [];
  for (const words of [["COMMAND", "DOCS"], ["COMMAND"], ...helps]) {
    const [expected, found] = (await both(...words)).map((reply) =>
      reply.toString().startsWith("-") ? [] : sentences(readTree(reply)),
    );
    for (const sentence of expected) theirs.add(sentence);
    own.push(...found);
  }
  expect(Math.min(theirs.size, own.length)).toBeGreaterThan(400);
  expect(own.filter((sentence) => theirs.has(sentence))).toEqual([]);
});

test.each(["2", "3"])("introspection: COMMAND INFO of every command, RESP%s", async (protocol) => {
  await both("HELLO", protocol);
  for (const name of names) {
    const [expected, found] = await both("COMMAND", "INFO", name);
    expect(facts(readTree(found)), name).toEqual(facts(readTree(expected)));
  }
  for (const { name } of containers) {
    const [expected, found] = (await both("COMMAND", "INFO", name)).map((reply) => {
      const info = items(items(readTree(reply))[0]);
      const subcommands = items(info[9])
        .map((sub) => String(items(sub)[0]).slice(1))
        .filter((sub) => names.includes(sub));
      return { info: info.slice(0, 9), subcommands: subcommands.sort() };
    });
    expect(found, name).toEqual(expected);
  }
});

test.each(["2", "3"])("introspection: COMMAND DOCS of every command, RESP%s", async (protocol) => {
  await both("HELLO", protocol);
  for (const name of names) {
    // It also has an option of Valkey.
    if (name === "zscan") continue;
    const [expected, found] = await both("COMMAND", "DOCS", name);
    expect(facts(readTree(found)), name).toEqual(facts(readTree(expected)));
  }
});

const asked = `get a|get|get a b|MEMORY usage k|memory usage k samples 3|memory usage|memory stats
memory foo k|memory doctor x|OBJECT ENCODING k|object refcount k|object help|object foo k
object encoding|object encoding k x|client list|client foo|config get k|debug object k
sort a store b|sort a by x limit 0 1 get y store b store c|sort a|sort_ro a get b|copy a b db 1
restore a 0 v|bitop and a b c|bitop and a|lcs a b|mset a|mset a b c|mset a b c d|spublish a b
ssubscribe a b|sunsubscribe a b|subscribe a b|publish a b|watch a b|pubsub numsub a|foo x|ping a
set a b|set a b get|SET a b ex 10 GET|set a b keepttl|bitfield a get u8 0|bitfield a set u8 0 1
bitfield a get u8 0 incrby u8 0 1|bitfield a 2|bitfield a get u8|bitfield a overflow sat get u8 0
bitfield_ro a get u8 0|getex a persist|getdel a|del a b|rename a b
exists a b|unlink a b|swapdb 0 1|wait 0 0|flushall sync|eval x|eval x 1 a|eval x 2 a
evalsha x 0 a|eval x y z|fcall f 2 a b c|fcall_ro f 0|cluster keyslot a|select 0
hset h f v|hmget h f g|lpush l a b|lmove a b left right|rpoplpush a b|lmpop 1 a left
lmpop 2 a b left|lmpop 3 a b left|lmpop 4 a b left
lmpop 0 a left|lmpop x a left|lmpop -1 a left|lmpop 1 a
zadd z 1 a|zunion 2 a b|zunion 3 a b|zunion 0 a|zdiff x a|zinter 1 a b weights 1|zintercard 1 a
zunionstore d 2 a b|zunionstore d 3 a b|zdiffstore d x a|zrangestore d a 0 1|zmpop 2 a b min
sadd s a b|smove a b m|sinter a b|sunionstore d a b|sintercard 2 a b|sintercard 2 a b limit 1
sintercard 0 a|sintercard 3 a b|spop a 1|sscan a 0|sort a get x store b limit 0 1
georadius g 1 1 1 m|georadius g 1 1 1 m store d|georadius g 1 1 1 m store d storedist e
georadiusbymember g a 1 m storedist d|geosearchstore d g frommember a byradius 1 m
pfadd h a b|pfcount h|pfcount h i|pfmerge d h i|pfmerge d|pfdebug decode h|pfselftest
msetex 2 a 1 b 2 nx|msetex 2 a 1 b|msetex 0 a 1|delex a|delex a ifeq b|digest a|increx a|get|client
set a b ifeq c|set a b ifdne c get|xackdel s g ids 1 1|xdelex s ids 1 1|xnack s g fail ids 1 1`
  .split(/[|\n]/)
  .map((line) => line.split(" "));

test.each(["2", "3"])("introspection: keys and their access flags, RESP%s", async (protocol) => {
  await both("HELLO", protocol);
  for (const words of asked)
    for (const subcommand of ["GETKEYS", "GETKEYSANDFLAGS"]) {
      const [expected, found] = await both("COMMAND", subcommand, ...words);
      const line = [subcommand, ...words].join(" ");
      expect(found.toString(), line).toBe(expected.toString());
    }
});

test("introspection: ACL DRYRUN", async () => {
  await both("HELLO", "2");
  const lines = `default get a|nobody get a|default foo a|default get|default client list
default client foo|default client|default set a b|default`;
  for (const line of lines.split(/[|\n]/)) {
    const [expected, found] = await both("ACL", "DRYRUN", ...line.split(" "));
    expect(found.toString(), line).toBe(expected.toString());
  }
});
