// Goal: no command needlessly makes the writes of a shared connection wait for each other.
// Method: count the log entries of 20 pipelined pairs of a write and each command, on a leader and
// through a follower. The data commands come from the recorded conversations.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { families, scriptsOf } from "../../state/commands/testing/script.ts";
import { type MemoryClient, ServerGroup } from "./testing/server-group.ts";

type Command = readonly string[];
interface Example {
  readonly before: readonly Command[];
  readonly commands: readonly Command[];
}

const pairs = 20;
/** The first write need not wait for the others, and an empty RPOP may be answered as a read. */
const entriesMax = 3;
const parse = (text: string): Command[] => text.split("; ").map((line) => line.split(" "));

/** The commands that do wait for the earlier writes, by the reason. */
const exceptions = {
  "it blocks its connection in Redis too":
    "blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin wait waitaof migrate",
  "it may wait for a key listing or an index, which it cannot do inside a log entry":
    "keys randomkey scan ft. ts.mget ts.mrange ts.mrevrange ts.queryindex",
  "it must see the earlier writes, and later ones must count as changes": "watch",
  "it is sent once per connection, or changes how replies are sent": `asking auth client hello
    monitor psubscribe punsubscribe quit readonly readwrite reset ssubscribe subscribe sunsubscribe
    unsubscribe`,
  "a follower answers it itself, and a client that pipelines can omit the whole transaction":
    "discard",
  "it is for operators and replicas": `acl bgrewriteaof bgsave cluster command config debug failover
    info lastsave latency lolwut memory module pfselftest psync pubsub replconf replicaof role save
    sentinel shutdown slaveof slowlog sync`,
};
const excepted = Object.values(exceptions).join(" ").split(/\s+/);
const isExcepted = (name: string): boolean =>
  excepted.includes(name) || excepted.includes(name.replace(/\..*/, "."));

const library = `#!lua name=l\nredis.register_function{function_name='f',
  callback=function() return 1 end, flags={'no-writes'}}`;
const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
const others = `ping|echo a|time|select 0|publish c m|spublish c m|unwatch
multi; set a 1; exec|multi; set a 1; publish c m; exec|multi; get a; exec|multi; publish c m; exec
multi; set a 1; time; ping; exec|eval return 0|eval_ro return 0|evalsha ${sha} 0
evalsha_ro ${sha} 0|script exists ${sha}|fcall f 0|fcall_ro f 0|function list
delifeq k v|restore-asking k 0 x|json.forget j|hexpire h 9 fields 1 f|hpexpire h 9000 fields 1 f
hexpireat h 9999999999 fields 1 f|hpexpireat h 9999999999999 fields 1 f|httl h fields 1 f
hpttl h fields 1 f|hexpiretime h fields 1 f|hpexpiretime h fields 1 f|hpersist h fields 1 f
hgetdel h fields 1 f|hgetex h ex 9 fields 1 f|bf.add b x; bf.debug b
ts.create t; ts.create u; ts.createrule t u aggregation avg 9; ts.deleterule t u
ts.add t * 1; ts.madd t * 1; ts.alter t labels a b; ts.del t 0 9|ts.incrby t 1; ts.decrby t 1
ts.add t * 1; ts.get t; ts.info t; ts.range t - +; ts.revrange t - +|ts._append t x`.split(/[|\n]/);

/** The first successful call of each command, with the calls before it. */
function examples(): Map<string, Example> {
  const found = new Map<string, Example>();
  for (const { rows } of families.flatMap(scriptsOf)) {
    const calls = rows.map(({ args }) => args.map((word) => word.toString("latin1")));
    for (const [n, call] of calls.entries()) {
      const name = call[0].toLowerCase();
      if (!found.has(name) && /^[^-]/.test(rows[n].resp2))
        found.set(name, { before: calls.slice(0, n), commands: [call] });
    }
  }
  for (const text of others)
    found.set(text, { before: parse("hset h f v"), commands: parse(text) });
  return found;
}

async function entriesOf(group: ServerGroup, client: MemoryClient, commands: readonly Command[]) {
  const before = group.cluster.group.last;
  const pair = (_: unknown, n: number) => [["set", "written", String(n)], ...commands];
  await Promise.all(client.sendAll(Array.from({ length: pairs }, pair).flat()));
  return group.cluster.group.last - before;
}

const restricted = "acl setuser app on >pw ~* &* +@all -shutdown; auth app pw";

test.each([
  [0, "ping"],
  [1, "ping"],
  [0, `${restricted}; hello 3; client tracking on`],
  [1, `${restricted}; hello 3; client tracking on`],
])("batches: no command ends one without a reason, at node %i after %s", async (node, setup) => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(node, setup);
  await Promise.all(
    client.sendAll([
      ["function", "load", library],
      ["script", "load", "return 1"],
    ]),
  );
  const all = examples();
  const slow: string[] = [];
  for (const [name, { before, commands }] of all) {
    if (isExcepted(name)) continue;
    await Promise.all(client.sendAll([["flushall"], ...before]));
    const entries = await entriesOf(group, client, commands);
    if (entries > entriesMax) slow.push(`${name}: ${entries}`);
  }
  expect(slow).toEqual([]);
  const tried = new Set(
    [...all.values()].flatMap(({ commands }) => commands.map(([name]) => name.toLowerCase())),
  );
  const names = group.servers[0].table.entries.map(({ name }) => name);
  expect(names.filter((name) => !tried.has(name) && !isExcepted(name))).toEqual([]);
  expect(await entriesOf(group, client, parse("keys *"))).toBe(pairs);
});

test.each([0, 1])("batches: nor does client-side caching with OPTIN, at node %i", async (node) => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(node, "hello 3; client tracking on optin");
  const reads = "get a; client caching yes; get b; get c; client caching yes; multi; get d; exec";
  expect(await entriesOf(group, client, parse(`${reads}; get e`))).toBeLessThanOrEqual(entriesMax);
  for (const key of "abcde") {
    await group.connect(0).call(`set ${key} 1`);
    await client.call("get f");
    expect(client.pushes.splice(0), key).toHaveLength("bd".includes(key) ? 1 : 0);
  }
});

test.each(["publish c m", "multi; spublish c m; exec", "multi; set a 1; publish c m; exec"])(
  "batches: the messages of one do not hold up the node, with %s",
  async (text) => {
    const group = await ServerGroup.open();
    const subscribe = text.includes("spublish") ? "ssubscribe c" : "psubscribe *";
    const subscribers = await Promise.all(
      Array.from({ length: 1000 }, () => group.clientWith(0, subscribe)),
    );
    expect(await entriesOf(group, group.connect(1), parse(text))).toBeGreaterThan(entriesMax);
    expect(subscribers.filter(({ pushes }) => pushes.length !== pairs)).toEqual([]);
  },
);

test.each([0, 1])("batches: a refused command uses up CLIENT CACHING, at node %i", async (node) => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(node, "hello 3; client tracking on optout");
  await client.call("set other 1; client caching no; get; get a");
  await group.connect(0).call("set a 1");
  await client.call("get other");
  expect(client.pushes).toHaveLength(1);
});

const getScript = (key: string): string => `eval return(redis.call('get',KEYS[1])) 1 ${key}`;

test.each([0, 1])("batches: nor do the scripts of a tracking client, at node %i", async (node) => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(node, "hello 3; client tracking on optin");
  const cached = (command: string): string => `client caching yes; ${command}`;
  const steps = [getScript("a"), cached(getScript("b")), getScript("c"), "get c"];
  steps.push(cached("pfcount d"), "pfcount e", cached(getScript("f")), getScript("g"));
  expect(await entriesOf(group, client, parse(steps.join("; ")))).toBeLessThanOrEqual(entriesMax);
  for (const key of "abcdefg") {
    await group.connect(0).call(`set ${key} 1`);
    await client.call("get other");
    expect(client.pushes.splice(0), key).toHaveLength("bdf".includes(key) ? 1 : 0);
  }
  await client.call(`set h 1; ${cached(getScript("h"))}; set h 2; get other`);
  expect(client.pushes).toHaveLength(1);
});

test.each([0, 1])(
  "batches: each command sees exactly the earlier ones, at node %i",
  async (node) => {
    const client = (await ServerGroup.open()).connect(node);
    const steps =
      "incr a; multi; get a; echo x; exec; incr a; select 1; incr a; select 99; ping; get a";
    expect(await client.call(steps)).toBe("1 OK QUEUED QUEUED 1 x 2 OK 1 ERR PONG 1");
    expect(await client.call("client info")).toContain(" db=1 ");
  },
);
