// Goal: each command of the library has a reply type, and real replies have that type.
// Method: run the recorded conversations and random commands. Write each new form of a call and
// its reply into a TypeScript file, which the compiler checks.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { noAudit } from "../../src/audit/event.ts";
import { type Reply, Strongroom } from "../../src/index.ts";
import { LibraryClient } from "../../src/library/client.ts";
import { executedByServer } from "../../src/library/server.ts";
import { openTestNode } from "../../src/node/testing/harness.ts";
import { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { ReplyError } from "../../src/resp/values.ts";
import { commands } from "../../src/state/commands/table.ts";
import { families, scriptsOf } from "../../src/state/commands/testing/script.ts";
import { randomCommand } from "../differential/generator.ts";
import { Choices } from "../differential/random.ts";
import { Process, root, temporaryFolder } from "../support/server.ts";

const library = `#!lua name=l
redis.register_function{function_name='f', callback=function() return 1 end, flags={'no-writes'}}`;
const sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";

/** Calls that the other sources lack. */
const more = `flushall;set k v;delifeq k v;hset h f v;httl h fields 1 f;hpttl h fields 1 f
rpush l a b c d e f;blpop l 0;brpop l 0;blmove l m left left 0;brpoplpush l m 0;blmpop 0 1 l left
zadd z 1 a 2 b 3 c;bzpopmin z 0;bzpopmax z 0;bzmpop 0 1 z min;blpop none 0.001;pfselftest
xadd s 1-1 f v;xgroup create s g 0;xreadgroup group g c streams s >;xinfo consumers s g
xreadgroup group g c claim 0 streams s >;xpending s g - + 9;xidmprecord s p i 1-1;xinfo help
pfadd p a;pfdebug getreg p;config set maxmemory-policy allkeys-lfu;object freq h
script load return_1;script exists ${sha};evalsha ${sha} 0;evalsha_ro ${sha} 0;script flush
eval return_{1,'a'} 0;eval_ro return_1 0;fcall f 0;fcall_ro f 0;function list;function stats
function dump;function delete l;function flush;publish c m;spublish c m;pubsub channels
pubsub numsub c;pubsub numpat;pubsub shardchannels;pubsub shardnumsub c;config get maxmemory
config resetstat;info server;ping;echo a;time;json.forget j;ft.create i schema f tag;ft._list
ft.alter i schema add n numeric;ft.aliasadd a i;ft.aliasupdate a i;ft.aliaslist i;ft.aliasdel a
ft.info i;ft.search i *;ft.aggregate i *;ft.aggregate i * withcursor;ft.cursor help;ft.tagvals i f
ft.search i * withscores;ft.search i * nocontent
ft.aggregate i * groupby 0 reduce tolist 1 @f as all
ft.create v schema v vector flat 6 type int8 dim 1 distance_metric l2
ft.hybrid v search * vsim @v $q params 2 q x
ts.create t labels a b;ts.create u;ts.createrule t u aggregation sum 9;ts.get t;ts.add t 1 1
ts.madd t 2 2 none 1 1;ts.incrby t 1;ts.decrby t 1;ts.alter t retention 0;ts.get t;ts.info t
ts.range t - + count 2;ts.revrange t - + count 2 aggregation min,max 9;ts.queryindex a=b
ts.mget withlabels filter a=b;ts.mrange - + count 1 aggregation sum 9 filter a=b;ts.del t 1 1
ts.mrevrange - + count 1 filter a=b groupby a reduce sum;ts.deleterule t u
ts._append u zzzzzzzz12345678
bf.add b x;bf.debug b;bf.info b;ft.explain i *;ft.explaincli i *;ft.dropindex i dd`
  .split(/[;\n]/)
  .map((line) => line.split(" ").map((word) => word.replace("return_", "return ")));

/** The type of a map with one of these entries names its entries. */
const knownEntries = ["total_results", "values", "index_name"];

/** An expression with the type of the reply. Values and repeated elements are left out. */
function literalOf(reply: Reply): string {
  const distinct = (all: Iterable<Reply>) => [...new Set([...all].map(literalOf))];
  if (reply instanceof ReplyError) return "error";
  if (reply instanceof Set) return `new Set([${distinct(reply)}])`;
  if (reply instanceof Map && knownEntries.some((name) => reply.has(name))) {
    const entries = [...reply].map(([name, value]) => `"${name}": ${literalOf(value)}`);
    return `entries(fitted({${entries}}))`;
  }
  if (reply instanceof Map) {
    const type = distinct(reply.values()).length > 1 ? "<string, Reply>" : "";
    const [first] = reply.values();
    const all = type === "" ? distinct(reply.values()) : [literalOf(first)];
    return `new Map${type}([${all.map((value) => `["", ${value}]`)}])`;
  }
  if (Array.isArray(reply)) return `[${reply.length > 4 ? distinct(reply) : reply.map(literalOf)}]`;
  if (typeof reply === "string") return reply === "OK" ? '"OK"' : '""';
  if (typeof reply === "bigint") return "0n";
  return typeof reply === "number" ? "0" : String(reply);
}

/** The words that can change the form of a reply. */
const options =
  /^(with\w+|count|idx|len|justid|store|storedist|help|encoding|freq|idletime|refcount)$/i;

test("reply types: each command has one, and real replies fit it", async () => {
  const { node } = await openTestNode(new MemoryDisk(), { cacheBytes: 64 << 20 });
  const client = new LibraryClient(node, noAudit, { who: "test", from: "library" });
  await using db = new Strongroom(node, client, null);
  const choices = new Choices(1);
  const calls: readonly (readonly (string | Buffer)[])[] = [
    ["function", "load", library],
    ...more,
    ["config", "set", "maxmemory-policy", "noeviction"],
    ...families
      .flatMap(scriptsOf)
      .flatMap(({ rows }) => [["flushall"], ...rows.map(({ args }) => args)]),
    ...Array.from({ length: sized(3000, 100_000) }, () => randomCommand(choices)),
  ];
  const hasSubcommands = (name: string): boolean =>
    /^(config|pubsub)$/.test(name) || commands.some((one) => one.name === name && one.subcommands);
  const lines = new Set<string>();
  const answered = new Set<string>();
  const ran = calls.map(async ([first, ...args]) => {
    const name = `${first}`.toLowerCase();
    const reply = await db.execute(name, ...args).catch(() => undefined);
    if (reply === undefined) return;
    const words = args.map((word, at) => {
      if (at === 1 && name.startsWith("json.")) return JSON.stringify(`${word}`.slice(0, 2));
      return options.test(`${word}`) || (at === 0 && hasSubcommands(name)) ? `"${word}"` : "0";
    });
    answered.add(name);
    // The types of times have no bigint: see replies.ts.
    const literal = literalOf(reply).replace(/(ttl|time)$/.test(name) ? /0n/g : /^$/, "0");
    lines.add(`fits<ReplyOf<"${name}", [${words}]>>(${literal});`);
    lines.add(`fits<ReplyOf<"${name}">>(${literal});`);
  });
  await db.close();
  await Promise.all(ran);
  const names = [...commands.map(({ name }) => name), ...executedByServer];
  expect(names.filter((name) => !answered.has(name))).toEqual([]);

  const all = [
    `import type { Entries, Replies, Reply, ReplyOf } from "${root}/src/library/replies.ts";`,
    // This avoids the compiler's check for entries that the type does not name.
    "declare function fitted<Type extends object>(value: Type): Type;",
    "declare function entries<Known>(known: NoInfer<Known>): Entries<Known>;",
    `declare const error: import("${root}/src/resp/values.ts").ReplyError;`,
    "declare function fits<Type>(value: Type): void;",
    `fits<Record<keyof Replies, 0>>({${names.map((name) => `"${name.toUpperCase()}": 0`)}});`,
    ...lines,
  ];
  const file = join(temporaryFolder(), "replies.mts");
  writeFileSync(file, all.join("\n"));
  const flags = "--noEmit --ignoreConfig --strict --skipLibCheck --allowImportingTsExtensions";
  const target = "--module nodenext --target esnext --types node";
  const argv = [join(root, "node_modules/.bin/tsc"), ...`${flags} ${target}`.split(" "), file];
  const { status, output } = await new Process([process.execPath, ...argv], { folder: root }).ended;
  const wrong = [...output.matchAll(/replies\.mts\((\d+)/g)].map(([, line]) => all[+line - 1]);
  expect(wrong).toEqual([]);
  expect(status, output).toBe(0);
});
