// Goal: what a client observes besides the reply of each command is the same as in Redis: which
// commands a pause delays or `maxmemory` refuses, the order of pushes and of MONITOR lines, and the
// statistics.
// Method: run the same conversations with both servers.
// @module-tag redis8

import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { RawClient } from "./client.ts";
import { nodeOfTests, redisOfTests } from "./redis.ts";
import { readTree } from "./wire.ts";

const redis = redisOfTests();
const node = nodeOfTests();

/** Splits a command into words. In a word, `~` stands for a space and `^` for a line break. */
const wordsOf = (line: string): string[] =>
  line.split(" ").map((word) => word.replaceAll("~", " ").replaceAll("^", "\n"));

/** Sends commands that are separated by `|` as a pipeline. */
async function say(client: RawClient, lines: string): Promise<string[]> {
  const replies = lines.split("|").map((line) => client.call(...wordsOf(line)));
  return (await Promise.all(replies)).map(String);
}

const reads = "#!lua~flags=no-writes^return~1";
const writes = "#!lua^return~1";
const library = [
  "#!lua~name=l^local~function~add(name,flags,callback)",
  "redis.register_function{function_name=name,flags=flags,callback=callback}~end",
  "add('reads',{'no-writes'},function()~return~redis.call('get','k')~end)",
  "add('writes',{},function()~return~redis.call('set','k',1)~end)",
  "add('anyway',{'allow-oom'},function()~return~redis.call('set','k',1)~end)",
].join("~");

type Conversation = (admin: RawClient, open: () => Promise<RawClient>) => Promise<unknown>;

/** Expects the same result from both servers, which start with a library and no keys. */
async function compare(conversation: Conversation): Promise<void> {
  const results: unknown[] = [];
  for (const { client, port } of [redis, node]) {
    const opened: RawClient[] = [];
    const open = async (): Promise<RawClient> => {
      const other = await RawClient.open(port);
      opened.push(other);
      return other;
    };
    await say(client, `flushall|function load replace ${library}|config resetstat`);
    try {
      results.push(await conversation(client, open));
    } finally {
      for (const other of opened) other.close();
      await say(client, "client unpause|config set maxmemory 0 maxmemory-policy noeviction");
    }
  }
  expect(results[1]).toEqual(results[0]);
}

async function infoLines(admin: RawClient, pattern: RegExp): Promise<string[]> {
  const [text] = await say(admin, "info everything");
  return text
    .split("\r\n")
    .filter((line) => pattern.test(line))
    .map((line) => line.replace(/usec=\d+,usec_per_call=[\d.]+,|,slowlog.*/g, ""))
    .sort();
}

async function blockedClients(admin: RawClient): Promise<number> {
  return Number(/blocked_clients:(\d+)/.exec((await say(admin, "info clients"))[0])?.[1]);
}

async function scriptCalls(admin: RawClient): Promise<string[]> {
  const loaded = await say(admin, `script load ${reads}|script load ${writes}`);
  return [
    ...[reads, `${reads}~`, writes, "return~1"].map((source) => `eval ${source} 0`),
    ...loaded.map((reply) => `evalsha ${reply.split("\r\n")[1]} 0`),
    ...["reads", "writes", "anyway", "missing"].map((name) => `fcall ${name} 0`),
    ...["eval_ro return~1 0", "fcall_ro reads 0", "script load return~2", "function delete x"],
  ];
}

test("pause: WRITE delays the same commands, alone and in a transaction", () =>
  compare(async (admin, open) => {
    const others = "publish c m|pfcount h|getex k|get k|wait 0 1|sort_ro l|select 1".split("|");
    const calls = [...(await scriptCalls(admin)), ...others];
    const late = await Promise.all(calls.map(open));
    for (const [n, call] of calls.entries())
      if (!call.startsWith("wait")) await say(late[n], `multi|${call}`);
      else await say(late[n], "multi");
    await say(admin, "client pause 600000 write");
    const answered: string[] = [];
    const sent = calls.flatMap((call, n) => [
      open().then((client) => say(client, call).then(() => answered.push(call))),
      say(late[n], "exec").then(() => answered.push(`exec of ${call}`)),
    ]);
    await until(async () => (await blockedClients(admin)) + answered.length === sent.length);
    const result = [...answered].sort();
    await say(admin, "client unpause");
    await Promise.all(sent);
    return result;
  }));

test("pause: no write is applied after the reply of CLIENT PAUSE", async () => {
  const writer = await RawClient.open(node.port);
  for (let round = 0; round < 5; round++) {
    const written = say(writer, Array(200).fill("incr counter").join("|"));
    const [, before] = await say(node.client, "client pause 600000 write|get counter");
    // SCRIPT LOAD follows any pending writes in the log.
    const [, after] = await say(node.client, "script load return|get counter|client unpause");
    expect(after).toBe(before);
    await written;
  }
  writer.close();
});

test("maxmemory: a tiny limit refuses the very first write, and the same scripts", () =>
  compare(async (admin) => {
    const calls = [...(await scriptCalls(admin)), "set k v", "del k", "get k", "publish c m"];
    const replies: string[] = [];
    for (const policy of ["allkeys-lru", "noeviction"]) {
      await say(admin, `config set maxmemory 1000 maxmemory-policy ${policy}`);
      replies.push(...(await say(admin, "set k v")));
    }
    replies.push(...(await infoLines(admin, /^cmdstat_set|^errorstat/)));
    for (const call of calls) replies.push(...(await say(admin, `multi|${call}|exec|${call}`)));
    return replies;
  }));

test("maxmemory: EXEC is refused whole if the limit was reached after the queueing", () =>
  compare(async (admin, open) => {
    const client = await open();
    const replies: string[] = [];
    for (const call of [...(await scriptCalls(admin)), "set k v"]) {
      await say(admin, "config set maxmemory 0|set old 1");
      await say(client, `multi|del old|${call}`);
      await say(admin, "config set maxmemory 1");
      replies.push(...(await say(client, "exec|exists old")));
    }
    return replies;
  }));

test("pushes: a client gets its own messages after the reply, in the order of sending", () =>
  compare(async (admin, open) => {
    const client = await open();
    const received: string[] = [];
    await say(client, "hello 3|subscribe c|psubscribe c*|ssubscribe s|subscribe __keyspace@0__:k");
    await say(admin, "config set notify-keyspace-events KA");
    client.onMessage = (message) => received.push(JSON.stringify(readTree(message)));
    const lines = `publish c 1|spublish s 2|multi|ping|publish c 3|spublish s 4|ping|exec
multi|set k 1|publish c 5|eval return~redis.call('publish','c',6) 0
publish c 7|del k|exec|echo end`;
    for (const line of lines.split(/[|\n]/)) client.post(...wordsOf(line));
    await until(() => received.at(-1) === '"$end"');
    await say(admin, "config set notify-keyspace-events ");
    return received;
  }));

test("monitor: shows commands in the order in which they run", () =>
  compare(async (admin, open) => {
    const monitor = await open();
    const shown: string[] = [];
    monitor.onMessage = (line) => shown.push(String(line).replace(/^\S+ | 127[\d.:]+/g, ""));
    await say(monitor, "monitor");
    const lines = `set k 1|eval return~redis.call('incr','k') 0|get k|set b 1|ping
incr k x|set k 1 ex x|script load return|xgroup create x g $ mkstream
fcall writes 0|fcall reads 0|eval_ro return~redis.call('get','k') 0|eval x 0|blpop q 0.001
eval redis.call('select',2)~redis.call('publish','c','m')~redis.call('get','k') 0
multi|set k 1|fcall writes 0|get k|select 1|del k|exec|select 0|multi|get k|fcall_ro reads 0|exec
multi|set k 2|discard|multi|nothing|set k 3|exec|watch k|set k 4|multi|set k 5|exec|echo end`;
    await say(admin, lines.replaceAll("\n", "|"));
    await until(() => shown.at(-1)?.includes('"end"') === true);
    return [...shown];
  }));

test("statistics: commands count when they run, and each error counts once", () =>
  compare(async (admin) => {
    const lines = `set k 1|multi|get k|discard|multi|nothing|incr k|exec
watch k|set k 2|multi|del k|exec
multi|append k 1|lpush k 1|exec|eval return~redis.call('sadd','k',1) 0|eval redis.call('ping') 0
eval return~{err='short'} 0|eval_ro return~redis.pcall('llen','k') 0`;
    await say(admin, lines.replaceAll("\n", "|"));
    return infoLines(admin, /^cmdstat_(?!info)|^errorstat|^total_error/);
  }));

test("statistics: blocked clients, their keys, and the errors that unblock them", () =>
  compare(async (admin, open) => {
    const popping = await open();
    const reading = await open();
    await say(admin, "xgroup create x g $ mkstream");
    const id = (await say(popping, "client id"))[0].slice(1, -2);
    const replies = [
      say(popping, "blpop a b x2 a 1000"),
      say(reading, "xreadgroup group g c block 0 streams x >"),
    ];
    await until(async () => (await blockedClients(admin)) === 2);
    const pattern = /^total_blocking|^clients_in_timeout|^errorstat|^total_error/;
    const before = await infoLines(admin, pattern);
    await say(admin, `client unblock ${id} error|del x`);
    return [before, await Promise.all(replies), await infoLines(admin, pattern)];
  }));
